import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { closeSync, createWriteStream, fsyncSync, openSync, realpathSync, renameSync, rmSync, statSync } from 'node:fs'
import { platform } from 'node:os'
import { dirname } from 'node:path'
import type { Writable } from 'node:stream'

/**
 * Writes a file atomically: it has a temporary name in the same directory until it is complete and synced. Replaces any
 * existing file. Only the owner can read the file.
 *
 * `guard` is called with the temporary path and returns a function that releases the guard. Errors from `write` and
 * from the file system propagate.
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
  // `write` may fail first, and its error is more informative.
  closed.catch(() => undefined)
  try {
    const result = await write(to)
    to.end()
    await closed
    renameSync(partial, place)
    syncDirectory(dirname(place))
    return result
  } catch (error) {
    to.destroy()
    if (!to.closed) await new Promise<void>((resolve) => to.once('close', () => resolve()))
    rmSync(partial, { force: true })
    throw error
  } finally {
    release()
  }
}

/** Resolves symbolic links. Rejects devices and pipes, because the rename would replace them. */
export function resolveOutputPath(path: string): string {
  const found = statSync(path, { throwIfNoEntry: false })
  if (found === undefined) return path
  if (!found.isFile()) throw new Error(`it is ${found.isDirectory() ? 'a directory' : 'not a regular file'}`)
  return realpathSync(path)
}

/** Makes a rename durable. Windows cannot open directories, and persists the rename automatically. */
export function syncDirectory(path: string): void {
  if (platform() === 'win32') return
  const fd = openSync(path, 'r')
  try {
    fsyncSync(fd)
  } finally {
    closeSync(fd)
  }
}
