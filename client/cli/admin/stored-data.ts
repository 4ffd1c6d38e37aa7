import { filesOf } from '../../admin/backup/series.ts'
import { invalid } from '../../arguments.ts'
import type { LocalData } from '../../in-process/local-data.ts'

/**
 * Opens a data directory that `openLocal` created, and keeps it open while `use` runs. Throws if the directory contains
 * no data.
 */
export async function withStoredData<T>(directory: string, use: (data: LocalData) => Promise<T>): Promise<T> {
  if (filesOf(directory).length === 0) throw invalid(`${directory} contains no data; specify another directory`)
  // Imported lazily, because it loads the server's code, which other commands do not need.
  const { openLocalData } = await import('../../in-process/local-data.ts')
  const data = await openLocalData(directory)
  return use(data).finally(data.close)
}
