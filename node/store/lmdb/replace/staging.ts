import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { hasData, prepareDirectory } from '../../directory/directory.ts'
import { lockDirectory } from '../../directory/lock.ts'
import { StoreError } from '../../errors.ts'
import { isSegmentFile } from '../../wal/files.ts'
import { SYNC_MARK_FILE } from '../../wal/sync-mark.ts'
import { checkDirectoryContents } from '../store.ts'
import { Replacement, STAGING_DIRECTORY } from './replacement.ts'

export type Staging = Awaited<ReturnType<typeof beginStaging>>

/**
 * Locks a data directory that has no data, and creates an empty subdirectory in which a restore builds the store. Until `install`
 * or `undo` has finished, the subdirectory prevents a node from starting, which would otherwise serve an empty store.
 */
export async function beginStaging(home: string) {
  prepareDirectory(home)
  const lock = await lockDirectory(home)
  const path = join(home, STAGING_DIRECTORY)
  const wasInterrupted = existsSync(path)
  let replacement: Replacement
  try {
    if (hasData(home)) throw new StoreError('unusable', `a node has stored data in ${home} meanwhile.`)
    if (wasInterrupted) removeLog(home)
    else checkDirectoryContents(home, {})
    replacement = Replacement.begin(home, STAGING_DIRECTORY)
    // This makes the subdirectory durable.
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
    install: async (): Promise<void> => {
      await replacement.finish()
      replacement.install(logFilesIn(path))
    },
    undo: (): void => replacement.discard(),
    /** Frees the space of an unfinished store, and unlocks the directory. */
    close: async (): Promise<void> => {
      try {
        if (hasData(home) || !existsSync(path)) return
        removeLog(home)
        replacement.clear()
      } finally {
        await lock.unlock()
      }
    },
  }
}

function logFilesIn(directory: string): string[] {
  return readdirSync(directory).filter((name) => isSegmentFile(name) || name === SYNC_MARK_FILE)
}

/** Deletes the files that an interrupted `install` has already moved. */
function removeLog(home: string): void {
  for (const name of logFilesIn(home)) rmSync(join(home, name))
}
