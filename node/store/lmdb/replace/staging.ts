import { existsSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { prepareDirectory, syncDirectory } from '../../directory/directory.ts'
import { lockDirectory } from '../../directory/lock.ts'
import { StoreError } from '../../errors.ts'
import { isSegmentFile } from '../../wal/files.ts'
import { SYNC_MARK_FILE } from '../../wal/sync-mark.ts'
import { checkDirectoryContents, hasData, STAGING_DIRECTORY } from '../store.ts'
import { DATA_FILE } from './compaction.ts'

export type Staging = Awaited<ReturnType<typeof beginStaging>>

/**
 * Locks a data directory that has no data, and creates an empty subdirectory in which a restore builds the store. Until `install`
 * or `undo` has finished, the subdirectory prevents a node from starting, which would otherwise serve an empty store.
 */
export async function beginStaging(home: string) {
  prepareDirectory(home)
  const [lock, path] = [await lockDirectory(home), join(home, STAGING_DIRECTORY)]
  const logFilesIn = (directory: string) =>
    readdirSync(directory).filter((name) => isSegmentFile(name) || name === SYNC_MARK_FILE)
  const clear = (): void => {
    if (hasData(home) || !existsSync(path)) return
    for (const name of logFilesIn(home)) rmSync(join(home, name))
    for (const name of readdirSync(path)) rmSync(join(path, name), { recursive: true })
  }
  const remove = (): void => rmSync(path, { recursive: true })
  const wasInterrupted = existsSync(path)
  try {
    if (hasData(home)) throw new StoreError('unusable', `a node has stored data in ${home} meanwhile.`)
    if (wasInterrupted) clear()
    else checkDirectoryContents(home, {})
    prepareDirectory(path)
  } catch (thrown) {
    await lock.unlock()
    throw thrown
  }
  return {
    path,
    /** Whether an earlier restore has left the subdirectory behind. */
    wasInterrupted,
    /** Moves the closed store into the data directory. The data file comes last, and completes the restore. */
    install: (): void => {
      for (const name of [...logFilesIn(path), DATA_FILE]) {
        renameSync(join(path, name), join(home, name))
        syncDirectory(home)
      }
      remove()
    },
    undo: remove,
    /** Frees the space of an unfinished store, and unlocks the directory. */
    close: async (): Promise<void> => {
      try {
        clear()
      } finally {
        await lock.unlock()
      }
    },
  }
}
