import { closeSync, createReadStream, createWriteStream, openSync } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { setTimeout as after } from 'node:timers/promises'
import { DATA_FILE, isMissing, OWNER_ONLY_FILE, prepareDirectory } from '../../directory/directory.ts'
import { lockDirectory } from '../../directory/lock.ts'
import type { DurableStore } from '../../durable-store.ts'
import { Replacement } from './replacement.ts'

/**
 * A replacement for a deleted data file. The open descriptor keeps the data readable even if the replacement is deleted
 * too. The file is not modified until the store is reopened.
 */
interface SavedDataFile {
  readonly descriptor: number
  /** The path of the log's only segment. */
  readonly segment: string
  /** Recreates the empty write-ahead log. */
  readonly writeLog: () => Promise<void>
}

/** How long `openSaved` waits after an error before it tries to restore the files again, in ms. */
const RETRY_DELAY_MS = 1_000

const saved = new Map<string, SavedDataFile>()

/**
 * Holds the data file open until the store reopens, so that `openSaved` can recover the data if the file is deleted.
 * Call this immediately after writing a replacement data file to `directory`.
 */
export function keepSaved(directory: string, segment: string, writeLog: () => Promise<void>): void {
  release(directory)
  saved.set(directory, { descriptor: openSync(join(directory, DATA_FILE), 'r'), segment, writeLog })
}

/**
 * Opens the store, first restoring any deleted files from the data that `keepSaved` preserved. Retries if the files
 * disappear again, and reports each error to the `failed` callback.
 */
export async function openSaved(
  directory: string,
  open: () => Promise<DurableStore>,
  failed: (why: unknown) => void = () => undefined,
): Promise<DurableStore> {
  const data = saved.get(directory)
  if (data === undefined) return open()
  let isReplaced = false
  const isLost = (): boolean => isReplaced || isMissing(join(directory, DATA_FILE)) || isMissing(data.segment)
  for (;;) {
    try {
      if (isLost()) await restoreFiles(directory, data)
      isReplaced = false
      const store = await open()
      if (store.restored.identity !== null) {
        release(directory)
        return store
      }
      // The files vanished after our check, so `open` created an empty store. Restore the files and try again.
      isReplaced = true
      await store.close()
    } catch (thrown) {
      if (!isLost()) throw thrown
      failed(thrown)
      await after(RETRY_DELAY_MS)
    }
  }
}

async function restoreFiles(directory: string, { descriptor, writeLog }: SavedDataFile): Promise<void> {
  prepareDirectory(directory)
  const lock = await lockDirectory(directory)
  try {
    await writeLog()
    const replacement = Replacement.begin(directory)
    const copy = createWriteStream(replacement.file, { mode: OWNER_ONLY_FILE })
    await pipeline(createReadStream('', { fd: descriptor, start: 0, autoClose: false }), copy)
    await replacement.finish()
    replacement.install()
  } finally {
    await lock.unlock()
  }
}

function release(directory: string): void {
  const data = saved.get(directory)
  if (data !== undefined) closeSync(data.descriptor)
  saved.delete(directory)
}
