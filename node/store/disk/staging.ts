import { existsSync, readdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { DATA_FILE, prepareDirectory, syncDirectory } from '../directory/directory.ts'
import { lockDirectory } from '../directory/lock.ts'
import { StoreError } from '../errors.ts'
import { isEngineFile } from '../sorted/list.ts'
import {
  checkDirectoryContents,
  hasData,
  isLogFile,
  NEW_STUB_FILE,
  removeFiles,
  STAGING_DIRECTORY,
} from './contents.ts'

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
  const remove = (): void => removeFiles(home, (name) => name === STAGING_DIRECTORY)
  /** Also deletes the files that an interrupted `install` has already moved. */
  const clear = (): void => {
    removeFiles(home, (name) => isStoreFile(name) || name === NEW_STUB_FILE)
    removeFiles(path, () => true)
  }
  try {
    if (hasData(home)) throw new StoreError('unusable', `a node has stored data in ${home} meanwhile.`)
    if (!wasInterrupted) checkDirectoryContents(home)
    if (!wasInterrupted && readdirSync(home).some(isStoreFile) && !existsSync(join(home, NEW_STUB_FILE)))
      throw new StoreError('unusable', `${home} contains the remains of a store; choose an empty or a new directory.`)
    prepareDirectory(path)
    clear()
  } catch (thrown) {
    await lock.unlock()
    throw thrown
  }
  return {
    path,
    /** Whether an earlier restore has left the subdirectory behind. */
    wasInterrupted,
    /** Moves the closed store into the data directory. The stub comes last, and completes the restore. */
    install: (): void => {
      for (const names of [readdirSync(path).filter(isStoreFile), [DATA_FILE]]) {
        for (const name of names) renameSync(join(path, name), join(home, name))
        syncDirectory(home)
      }
      remove()
    },
    undo: remove,
    /** Frees the space of an unfinished store, and unlocks the directory. */
    close: async (): Promise<void> => {
      try {
        if (!hasData(home) && existsSync(path)) clear()
      } finally {
        await lock.unlock()
      }
    },
  }
}

function isStoreFile(name: string): boolean {
  return isLogFile(name) || isEngineFile(name)
}
