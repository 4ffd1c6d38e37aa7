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
  // The node throws a plain `Error` if the caller gave it an unsuitable data directory. Any other failure (a system
  // error, a failed write or a bug) has a `code` or uses a subclass of `Error`.
  const isRejection = error.constructor === Error && !('code' in error)
  const code = error instanceof StoreError ? CODES[error.code] : isRejection ? 'invalid_argument' : 'internal'
  return new DecreeError(code, error.message, { cause: error })
}
