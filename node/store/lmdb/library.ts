// lmdb's native code copies small values into one buffer per thread. If the same native file is loaded again, through a
// hard link or after `require.cache` was cleared, it switches to a new buffer, and the first copy returns stale bytes.
import type { open } from 'lmdb'
import { reasonOf } from '../../../proto/util/reason.ts'
import { StoreError } from '../errors.ts'

/** Different versions have different native files. A test checks that this version equals the one in package.json. */
export const LMDB_VERSION = '3.5.9'

const SHARED = Symbol.for(`decree.lmdb.${LMDB_VERSION}`)

/**
 * Imports lmdb on demand, once for all copies of Decree, and returns its `open` function. Only stores with a data
 * directory need lmdb, and its native code may be missing from an application that is bundled into one file.
 */
export async function loadOpen(directory: string): Promise<typeof open> {
  const shared = globalThis as { [SHARED]?: Promise<{ readonly open: typeof open }> | undefined }
  try {
    // The annotation keeps webpack and Turbopack from bundling lmdb, which would then not find its native code.
    shared[SHARED] ??= import(/* webpackIgnore: true */ 'lmdb')
    return (await shared[SHARED]).open
  } catch (thrown) {
    shared[SHARED] = undefined
    const [reason] = reasonOf(thrown).split('\n')
    const message = `${directory} cannot be used: the package lmdb, which has native code, cannot be loaded (${reason}).`
    throw new StoreError('unusable', message, thrown)
  }
}

/** Reports a fault of the process, which says nothing about the data file. */
export class LoadedTwiceError extends StoreError {}

/** The first attempt may only reveal the buffer, and a value can begin with one of the other two markers. */
const MARKERS = [0xf7, 0xef, 0xe7]

let readBuffer: Uint8Array = new Uint8Array(1)

/**
 * Calls `read`, which must use `getBinaryFast`, and checks that it overwrites a marker in lmdb's buffer. Throws a
 * LoadedTwiceError if another package has loaded lmdb again, so that stale bytes are not mistaken for damage.
 */
export function readFresh(directory: string, read: () => Uint8Array | undefined): Uint8Array | undefined {
  for (const marker of MARKERS) {
    readBuffer[0] = marker
    const value = read()
    // A large value is a read-only view of the file.
    if (value === undefined || value.length === 0 || !('isGlobal' in value)) return value
    if (value === readBuffer && value[0] !== marker) return value
    readBuffer = value
  }
  throw new LoadedTwiceError(
    'unusable',
    `${directory} cannot be read, because this process has loaded the package lmdb twice. The data is intact. Install only one copy of lmdb, do not remove it from require.cache, and restart the process.`,
  )
}
