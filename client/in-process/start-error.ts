import { StoreError } from '../../node/runtime/local.ts'
import { DecreeError, type ErrorCode } from '../errors.ts'

const CODES: Readonly<Record<StoreError['code'], ErrorCode>> = {
  locked: 'invalid_argument',
  unusable: 'invalid_argument',
  newer_format: 'version_mismatch',
  corrupt: 'internal',
}

/** Converts a node's startup error to a `DecreeError`. */
export function startError(error: unknown): DecreeError {
  if (!(error instanceof Error)) return DecreeError.from(error)
  // A node throws a plain `Error` when it is given an unusable directory, so report a plain `Error` as an invalid
  // argument. System errors, failed writes and bugs all have an error code or a more specific class.
  const isRefusal = error.constructor === Error && !('code' in error)
  const code = error instanceof StoreError ? CODES[error.code] : isRefusal ? 'invalid_argument' : 'internal'
  return new DecreeError(code, error.message, { cause: error })
}
