/**
 * Imitates a typical cloud disk by delaying the `fdatasync` calls made through `node:fs`. Preload
 * this module with `node --import`.
 */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

/** The delay added to each file sync, in ms. */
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
