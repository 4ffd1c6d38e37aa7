import { LANGUAGE_ERROR_CODES } from '../../../lang/errors.ts'
import type { Value } from '../../../lang/index.ts'
import { withOptionalFile } from '../../../lang/source.ts'
import { type Entry, Response as WireResponse } from '../../../proto/gen/decree/v1/store.ts'
import { CALL_ERROR_CODES } from '../../../proto/wire/error-codes.ts'
import { trustedValue } from '../../codec/encoded-value.ts'
import { type ErrorCode, encodeFullResult, failed, type Result, withSubject } from '../../codec/result.ts'

/**
 * Two encodings of a result, which are usually identical. `whole` is the full result. `kept` is the version recorded in
 * decrees and sessions, and may be truncated.
 */
export interface EncodedResult {
  readonly whole: Uint8Array
  readonly kept: Uint8Array
}

/**
 * Returns two encodings of a result: `whole` is the full result, and `kept` is the copy that the cluster stores for
 * retries. The stored copy never includes notes, logs or usage, and is truncated if it exceeds `bytesMax`:
 *
 * - A committed result keeps only its revision, and is marked `complete: false`.
 * - An aborted result keeps only the fact that it aborted.
 * - A failure keeps the start of its message.
 *
 * `bytesMax` must be at least 256. Throws an Error if a value cannot be encoded.
 */
export function encodeResult(result: Result, bytesMax: number): EncodedResult {
  const whole = encodeFullResult(result)
  const recorded = withoutUsage(withoutNotes(result))
  const kept = recorded === result ? whole : encodeFullResult(recorded)
  return { whole, kept: kept.byteLength <= bytesMax ? kept : encodeFullResult(withoutValues(recorded, bytesMax)) }
}

/** Strips the notes and the output of `log` from a result. Returns the same object if it has neither. */
export function withoutNotes(result: Result): Result {
  if (result.notes === undefined && result.logs === undefined) return result
  const { notes: _, logs: __, ...rest } = result
  return rest
}

/** Strips the usage from a result. Returns the same object if it has none. */
export function withoutUsage(result: Result): Result {
  if (!('usage' in result)) return result
  const { usage: _, ...rest } = result
  return rest
}

/** Whether a recorded result is known to be complete. Returns false if `encodeResult` may have truncated it. */
export function isKnownComplete(kept: Result): boolean {
  switch (kept.type) {
    case 'committed':
      return kept.complete
    case 'aborted':
      return kept.value !== null || kept.reads.size > 0
    case 'failed':
      return false
    default:
      return kept satisfies never
  }
}

/** Decodes either of the encodings that `encodeResult` produces. Throws an Error for any other input. */
export function decodeResult(bytes: Uint8Array): Result {
  return decodeResultKind(WireResponse.decode(bytes).kind)
}

/**
 * Converts the payload of a wire response to a `Result`. Throws an Error unless the response is `committed`, `aborted`
 * or `failed`.
 */
export function decodeResultKind(kind: WireResponse['kind']): Result {
  switch (kind?.$case) {
    case 'committed': {
      const { revision, reads, value, complete } = kind.value
      return { type: 'committed', revision, reads: decodeReads(reads), value: decodeRequiredValue(value), complete }
    }
    case 'aborted':
      return { type: 'aborted', value: decodeRequiredValue(kind.value.value), reads: decodeReads(kind.value.reads) }
    case 'failed': {
      const { code, message, unknown, position, subject, indexHash } = kind.value
      const failure = withSubject(
        failed(isErrorCode(code) ? code : 'internal', message, unknown ? 'unknown' : 'none'),
        subject,
        indexHash,
      )
      return position === undefined ? failure : { ...failure, position: withOptionalFile(position) }
    }
    default:
      throw new Error(`a recorded result has the unexpected kind ${kind?.$case ?? 'none'}`)
  }
}

function withoutValues(result: Result, bytesMax: number): Result {
  switch (result.type) {
    case 'committed':
      return { type: 'committed', revision: result.revision, reads: NO_READS, value: null, complete: false }
    case 'aborted':
      return { type: 'aborted', value: null, reads: NO_READS }
    case 'failed': {
      const { subject, indexHash, ...failure } = result
      return {
        ...failure,
        message: result.message.slice(0, Math.max(0, Math.floor((bytesMax - FAILURE_BYTES) / UNIT_BYTES))),
      }
    }
    default:
      return result satisfies never
  }
}

function decodeReads(entries: readonly Entry[]): ReadonlyMap<string, Value> {
  const reads = new Map<string, Value>()
  for (const { key, value } of entries) reads.set(key, decodeRequiredValue(value))
  return reads
}

function decodeRequiredValue(value: Entry['value']): Value {
  if (value === undefined) throw new Error('a recorded result has no value')
  return trustedValue(value)
}

function isErrorCode(code: string): code is ErrorCode {
  return ERROR_CODES.has(code)
}

const NO_READS: ReadonlyMap<string, Value> = new Map()

/** Upper bound on the encoded size of a failure's code, position and field tags. The message is not included. */
const FAILURE_BYTES = 64

/** Maximum number of UTF-8 bytes per UTF-16 code unit. */
const UNIT_BYTES = 3

const ERROR_CODES: ReadonlySet<string> = new Set<ErrorCode>([...LANGUAGE_ERROR_CODES, ...CALL_ERROR_CODES])
