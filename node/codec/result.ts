import type { BinaryWriter } from '@bufbuild/protobuf/wire'
import type { LanguageErrorCode } from '../../lang/errors.ts'
import type { LogLine, Note, Position, Value } from '../../lang/index.ts'
import { AbortedTag, CommittedTag, ResponseTag } from '../../proto/gen/decree/v1/store.tags.ts'
import { Logs, Notes, type Profile, Usage, Response as WireResponse } from '../../proto/gen/decree/v1/store.ts'
import { encoded, encodeToSharedBuffer } from '../../proto/wire/encode.ts'
import type { CallErrorCode } from '../../proto/wire/error-codes.ts'
import { writeEntry, writeValueField } from './value-writer.ts'

/** All error codes that a node responds with. */
export type ErrorCode = LanguageErrorCode | CallErrorCode

export interface Failure {
  readonly type: 'failed'
  readonly code: ErrorCode
  readonly message: string
  /** `none` means that the request had no effect. `unknown` means that it may have taken effect. */
  readonly outcome: 'none' | 'unknown'
  readonly position?: Position
  /** For `overloaded`, the retry delay in ms. Not stored in session records. */
  readonly retryAfterMs?: number
  /**
   * Warnings about the program, if any. They are not stored in session records, because a retry resends the program and
   * the node can recompute them.
   */
  readonly notes?: readonly Note[]
  /** The output of `log`. Not stored in session records. */
  readonly logs?: readonly LogLine[]
  /** For a dry run that has exceeded its budget. */
  readonly profile?: Profile
  /** For `not_allowed`, the key prefixes that the access token may read. Not stored in session records. */
  readonly readable?: readonly string[]
  /**
   * Names the limit that was exceeded or the parameter that was rejected. For a rejected access token, this is
   * `TOKEN_SUBJECT`.
   */
  readonly subject?: string
  /** For `duplicate`, identifies the index whatever its name. */
  readonly indexHash?: string
}

export function failed(code: ErrorCode, message: string, outcome: Failure['outcome'] = 'none'): Failure {
  return { type: 'failed', code, message, outcome }
}

/** Maximum length of `Failure.subject`. It keeps error responses small even if a client sends a huge parameter name. */
const SUBJECT_LENGTH_MAX = 256

/**
 * Sets a failure's `subject`, such as the name of a rejected parameter. Returns the failure unchanged if `subject` is
 * undefined or too long.
 */
export function withSubject(failure: Failure, subject: string | undefined, indexHash?: string): Failure {
  return subject === undefined || subject.length > SUBJECT_LENGTH_MAX
    ? failure
    : { ...failure, subject, ...(indexHash && { indexHash }) }
}

/** The outcome of a request, as sent to clients and recorded in sessions. */
export type Result =
  | {
      readonly type: 'committed'
      readonly revision: number
      /** The entries that the program read, in key order. */
      readonly reads: ReadonlyMap<string, Value>
      readonly value: Value
      /**
       * Whether `reads` and `value` are included. The response to a retry omits them if they were too large to store.
       */
      readonly complete: boolean
      /** True if the read may also reflect writes that are newer than `revision`. This happens only with PostgreSQL. */
      readonly inexact?: boolean
      /** An encoded `ReadSet`, if the request has `recordsReads`. It is not part of the result's encoding. */
      readonly readSet?: Uint8Array
      /** The page that a range read found: its approximate size, and a function that encodes it as `Rows`. */
      readonly rows?: { readonly bytes: number; write(writer: BinaryWriter, revisionMax: number): void }
      readonly notes?: readonly Note[]
      readonly usage?: Usage
      readonly logs?: readonly LogLine[]
    }
  | {
      readonly type: 'aborted'
      readonly readSet?: Uint8Array
      readonly value: Value
      readonly reads: ReadonlyMap<string, Value>
      readonly notes?: readonly Note[]
      readonly usage?: Usage
      readonly logs?: readonly LogLine[]
    }
  | Failure

/**
 * Encodes a result as a `Response` without a request number. The returned bytes may be in a shared buffer; see
 * `encodeToSharedBuffer`. Throws an Error if a value cannot be encoded.
 */
export function encodeFullResult(result: Result): Uint8Array {
  if (result.type === 'committed') return encodeToSharedBuffer((writer) => writeCommitted(writer, result))
  if (result.type === 'aborted') return encodeToSharedBuffer((writer) => writeAborted(writer, result))
  const { code, message, outcome, position, retryAfterMs = 0, notes, readable, subject, indexHash } = result
  const logs = result.logs && { lines: [...result.logs] }
  const about = {
    logs,
    profile: result.profile,
    notes: notes && { notes: [...notes] },
    readable: readable && { prefixes: [...readable] },
  }
  const value = { code, message, unknown: outcome === 'unknown', position, retryAfterMs, subject, indexHash, ...about }
  return encoded(WireResponse, { number: NO_NUMBER, kind: { $case: 'failed', value } })
}

function writeCommitted(
  writer: BinaryWriter,
  { revision, reads, value, complete, notes, inexact, rows, usage, logs }: Committed,
): void {
  writer.uint32(ResponseTag.committed).fork()
  if (revision !== 0) writer.uint32(CommittedTag.revision).uint64(revision)
  writeReads(writer, reads)
  writeValueField(writer, CommittedTag.value, value)
  if (complete) writer.uint32(CommittedTag.complete).bool(true)
  if (notes !== undefined) Notes.encode({ notes: [...notes] }, writer.uint32(CommittedTag.notes).fork()).join()
  if (usage !== undefined) Usage.encode(usage, writer.uint32(CommittedTag.usage).fork()).join()
  if (logs !== undefined) Logs.encode({ lines: [...logs] }, writer.uint32(CommittedTag.logs).fork()).join()
  if (inexact) writer.uint32(CommittedTag.inexact).bool(true)
  if (rows !== undefined) {
    rows.write(writer.uint32(CommittedTag.rows).fork(), revision)
    writer.join()
  }
  writer.join()
}

function writeAborted(writer: BinaryWriter, { value, reads, notes, usage, logs }: Aborted): void {
  writer.uint32(ResponseTag.aborted).fork()
  writeValueField(writer, AbortedTag.value, value)
  writeReads(writer, reads)
  if (notes !== undefined) Notes.encode({ notes: [...notes] }, writer.uint32(AbortedTag.notes).fork()).join()
  if (usage !== undefined) Usage.encode(usage, writer.uint32(AbortedTag.usage).fork()).join()
  if (logs !== undefined) Logs.encode({ lines: [...logs] }, writer.uint32(AbortedTag.logs).fork()).join()
  writer.join()
}

/** Writes the `reads` field, which has the same field number in `Committed` and `Aborted`. */
function writeReads(writer: BinaryWriter, reads: ReadonlyMap<string, Value>): void {
  for (const [key, value] of reads) {
    writer.uint32(CommittedTag.reads).fork()
    writeEntry(writer, key, value)
    writer.join()
  }
}

type Committed = Extract<Result, { type: 'committed' }>
type Aborted = Extract<Result, { type: 'aborted' }>

/**
 * A placeholder request number. Protobuf omits fields whose value is zero, so the response is encoded without a number.
 * The real number is added later.
 */
const NO_NUMBER = 0
