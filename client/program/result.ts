import { withOptionalFile } from '../../lang/source.ts'
import type { DecreeError, LogLine, Note } from '../errors.ts'
import type { Conclusion, ProgramResult } from '../session/call.ts'
import { decodeValue, type Value } from '../value.ts'
import { notesIn } from './notes.ts'

/**
 * The result of a transaction. Errors, such as a mistake in the program or an unreachable cluster, are thrown as
 * `DecreeError`. A result, including its `reads`, can be serialized with `JSON.stringify`.
 *
 * `Returned` and `Aborted` are the types of `value` after `return` and after `abort`. They are not checked at run time.
 */
export type Result<Returned extends Value = Value, Aborted extends Value = Returned> =
  | {
      readonly status: 'committed'
      /** The commit revision. If the program wrote nothing, this is the revision at which it read the store. */
      readonly revision: bigint
      /**
       * Maps each key that the program read to its value before the transaction. The map is sorted by key, and omits
       * keys that did not exist.
       */
      readonly reads: ReadonlyMap<string, Value>
      /** The value that the program returned. Null if the program returned nothing, or if `complete` is false. */
      readonly value: Returned
      /**
       * False if the transaction committed but its result was lost. This can happen when a request is retried, because
       * the cluster does not always keep large results. `reads` is then empty.
       */
      readonly complete: boolean
      /** Warnings about probable mistakes in the program. Absent if there are none. */
      readonly notes?: readonly Note[]
      /** The output of `log`, if any. */
      readonly logs?: readonly LogLine[]
    }
  | {
      readonly status: 'aborted'
      /** The value that the program passed to `abort`. */
      readonly value: Aborted
      readonly reads: ReadonlyMap<string, Value>
      readonly notes?: readonly Note[]
      /** The output of `log`, if any. */
      readonly logs?: readonly LogLine[]
    }

/** The result of calling a module's program. When `complete` is true, `value` has the program's return type. */
export type CallResult<Returned = Value> = { readonly notes?: readonly Note[]; readonly logs?: readonly LogLine[] } & (
  | { readonly status: 'committed'; readonly revision: bigint; readonly complete: true; readonly value: Returned }
  /**
   * The transaction committed, but its result is unavailable. This can happen after a retry, because the cluster does
   * not always keep large results.
   */
  | { readonly status: 'committed'; readonly revision: bigint; readonly complete: false; readonly value: null }
  /** `value` is untyped because a program's signature does not declare the type of its abort values. */
  | { readonly status: 'aborted'; readonly complete?: undefined; readonly value: Value }
)

/** The outcome of an earlier call, as returned by `Database.outcome`. */
export type Ended<Returned extends Value = Value, Aborted extends Value = Returned> =
  | Result<Returned, Aborted>
  /** The program failed with `error` and had no effect. */
  | { readonly status: 'failed'; readonly error: DecreeError }
  /** The call was not executed, and never will be. */
  | { readonly status: 'not_executed' }

/** Decodes a response. Throws `protocol_error` for a value of unknown type. */
export function decodeResponse(response: ProgramResult): Result {
  const reads = new Map(response.value.reads.map(({ key, value }) => [key, decodeValue(value)]))
  const held = response.$case === 'aborted' || response.value.complete
  const value = held ? decodeValue(response.value.value) : null
  const found = notesIn(response.value)
  const logs = response.value.logs?.lines.map(withOptionalFile)
  const remarks = { ...(found.length > 0 && { notes: found }), ...(logs && { logs }) }
  if (response.$case === 'aborted') return withJson({ status: 'aborted', value, reads, ...remarks })
  const { revision, complete } = response.value
  return withJson({ status: 'committed', revision: BigInt(revision), reads, value, complete, ...remarks })
}

/** Decodes the outcome of an earlier request. Throws `protocol_error` for a value of unknown type. */
export function decodeConclusion(conclusion: Conclusion): Ended {
  if (conclusion.$case === 'failed') return { status: 'failed', error: conclusion.error }
  return conclusion.$case === 'not_executed' ? { status: 'not_executed' } : decodeResponse(conclusion)
}

/**
 * Adds a `toJSON` method to a result. Without it `JSON.stringify` throws on a bigint and writes a Map as `{}`. The
 * method is not enumerable, so it does not appear in comparisons, copies or logs.
 */
export function withJson<T extends object>(response: T): T {
  return Object.defineProperty(response, 'toJSON', { value: toJson, configurable: true, writable: true })
}

function toJson(this: object): unknown {
  return toJsonValue({ ...this })
}

/**
 * Converts a value to JSON types. Bytes become `{"$bytes":"<base64>"}`. Ints outside the safe integer range become
 * decimal strings.
 */
export function toJsonValue(value: unknown): unknown {
  if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? Number(value) : String(value)
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array) return { $bytes: Buffer.from(value).toString('base64') }
  if (Array.isArray(value)) return value.map(toJsonValue)
  const entries = value instanceof Map ? [...(value as ReadonlyMap<string, unknown>)] : Object.entries(value)
  return Object.fromEntries(entries.map(([key, item]) => [key, toJsonValue(item)]))
}
