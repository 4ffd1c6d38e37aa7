import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { closeSync, createWriteStream, fsyncSync, openSync, realpathSync, statSync } from 'node:fs'
import { open, rename, rm } from 'node:fs/promises'
import { platform } from 'node:os'
import { dirname } from 'node:path'
import type { Writable } from 'node:stream'

/**
 * Writes a file atomically, replacing any existing file. The data goes to a temporary file in the same directory, and
 * that file is renamed once it is complete and synced. Only the owner can read the result. Errors from `write` and from
 * the file system propagate.
 *
 * `guard` is called with the temporary path, so that the caller can register cleanup, such as a signal handler. `guard`
 * must return a function that unregisters the cleanup.
 */
export async function writeWholeFile<T>(
  path: string,
  write: (to: Writable) => Promise<T>,
  guard: (partial: string) => () => void = () => () => {},
): Promise<T> {
  const place = resolveOutputPath(path)
  const partial = `${place}.partial-${randomBytes(4).toString('hex')}`
  const release = guard(partial)
  // `flush` syncs the file before it is closed.
  const to = createWriteStream(partial, { flags: 'wx', mode: 0o600, flush: true })
  const closed = once(to, 'close')
  // Avoid an unhandled rejection if `write` fails before `closed` is awaited. The error from `write` is more
  // informative.
  closed.catch(() => undefined)
  try {
    const result = await write(to)
    to.end()
    await closed
    await rename(partial, place)
    await syncDirectoryAsync(dirname(place))
    return result
  } catch (error) {
    to.destroy()
    if (!to.closed) await new Promise<void>((resolve) => to.once('close', () => resolve()))
    await rm(partial, { force: true })
    throw error
  } finally {
    release()
  }
}

/**
 * Resolves symbolic links in the output path. Throws if the path is a device or pipe, because an atomic write would
 * replace the device or pipe with a regular file.
 */
export function resolveOutputPath(path: string): string {
  const found = statSync(path, { throwIfNoEntry: false })
  if (found === undefined) return path
  if (!found.isFile()) throw new Error(`it is ${found.isDirectory() ? 'a directory' : 'not a regular file'}`)
  return realpathSync(path)
}

/**
 * Syncs a directory to make a rename durable. Does nothing on Windows, which cannot open directories and persists
 * renames automatically.
 */
export function syncDirectory(path: string): void {
  if (platform() === 'win32') return
  const fd = openSync(path, 'r')
  try {
    fsyncSync(fd)
  } finally {
    closeSync(fd)
  }
}

/** Like `syncDirectory`, but does not block the process. */
export async function syncDirectoryAsync(path: string): Promise<void> {
  if (platform() === 'win32') return
  const directory = await open(path, 'r')
  await directory.sync().finally(() => directory.close())
}

/** Handles the rejection of a file operation. Rethrows the error unless the file does not exist. */
export function undefinedIfMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error
}
