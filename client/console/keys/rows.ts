import type { TableRow } from '../../frontends/http/folders.ts'
import { sendPaced } from '../api/pace.ts'
import { readFolder } from '../api/read.ts'
import { CELL_LENGTH, COLUMNS_MAX } from './cells.ts'
import type { Steps } from './live-query.ts'

export const PAGE_ROWS = 50

export interface TablePage {
  readonly rows: readonly TableRow[]
  readonly hasMore: boolean
  /** The number of keys that were read to find the rows. */
  readonly reads: number
}

/** Reads one page of a folder's table, starting after the key `after`. */
export async function* readPage(prefix: string, filter: string, after: string | null): Steps<TablePage> {
  const query = { prefix, filter, after: after ?? '', cellLength: CELL_LENGTH, fieldsMax: COLUMNS_MAX }
  const rows: TableRow[] = []
  // Fetch one extra row to find out whether there is another page.
  const request = () => readFolder('rows', { ...query, limit: PAGE_ROWS + 1 - rows.length })
  for (let reads = 0; ; ) {
    const found = await (reads === 0 ? request() : sendPaced(request))
    rows.push(...found.rows)
    reads += found.reads
    const page = { rows: rows.slice(0, PAGE_ROWS), hasMore: rows.length > PAGE_ROWS, reads }
    if (page.hasMore || found.last === null) return page
    query.after = found.last
    yield page
  }
}
