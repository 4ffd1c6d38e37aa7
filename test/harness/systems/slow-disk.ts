/**
 * Slows down file syncs, to imitate a typical cloud disk. Preload this module with `node --import`. It does not affect
 * lmdb's syncs, but those are rare.
 */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

/** The added delay, in ms. */
const SYNC_MS = 3

const { fdatasync, fdatasyncSync } = fs
const never = new Int32Array(new SharedArrayBuffer(4))

fs.fdatasyncSync = (file) => {
  Atomics.wait(never, 0, 0, SYNC_MS)
  fdatasyncSync(file)
}
fs.fdatasync = Object.assign(
  (file: number, done: fs.NoParamCallback) => void setTimeout(() => fdatasync(file, done), SYNC_MS),
  { __promisify__: fdatasync.__promisify__ },
)
syncBuiltinESMExports()
