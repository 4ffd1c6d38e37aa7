import { closeSync, createReadStream, createWriteStream, openSync } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { setTimeout as after } from 'node:timers/promises'
import { isMissing, OWNER_ONLY_FILE, prepareDirectory } from '../directory.ts'
import type { DurableStore } from '../durable-store.ts'
import { lockDirectory } from '../lock.ts'
import { beginCopy, DATA_FILE, finishCopy, installCopy } from './compaction.ts'

/**
 * A data file that this process recreated after the original was deleted. Until the store is reopened, the file does
 * not change, and its descriptor stays open so that the data survives a second deletion.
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
 * Protects a recreated data file until the store is reopened. Call this as soon as the file is in `directory`.
 *
 * If a running node's files are deleted, the node recreates them, but whatever deleted them may do so again. This
 * function holds the new data file open. An open file stays readable after deletion, so `openSaved` can copy it back.
 */
export function keepSaved(directory: string, segment: string, writeLog: () => Promise<void>): void {
  release(directory)
  saved.set(directory, { descriptor: openSync(join(directory, DATA_FILE), 'r'), segment, writeLog })
}

/**
 * Opens a store by calling `open`. If the store's files have gone missing since `keepSaved` was called, restores them
 * and tries again. `failed` receives each error that forces a retry.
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
      // The files were deleted just before they were opened, so the store started empty.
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
    const copy = createWriteStream(join(beginCopy(directory), DATA_FILE), { mode: OWNER_ONLY_FILE })
    await pipeline(createReadStream('', { fd: descriptor, start: 0, autoClose: false }), copy)
    finishCopy(directory)
    installCopy(directory)
  } finally {
    await lock.unlock()
  }
}

function release(directory: string): void {
  const data = saved.get(directory)
  if (data !== undefined) closeSync(data.descriptor)
  saved.delete(directory)
}
