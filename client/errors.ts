import type { Note } from '../lang/diagnostics/notes.ts'
import { LANGUAGE_ERROR_CODES, type LanguageErrorCode } from '../lang/errors.ts'
import type { Profile } from '../lang/runtime/profiler.ts'
import { type LogLine, type Position, withOptionalFile } from '../lang/source.ts'
import { escapeInvisible } from '../lang/tools/visible.ts'
import { brand } from '../proto/util/brand.ts'
import { reasonOf } from '../proto/util/reason.ts'
import { CALL_ERROR_CODES, type CallErrorCode } from '../proto/wire/error-codes.ts'

export type { LogLine, Note, Position }

/**
 * The reason why a call failed. The codes fall into these groups:
 *
 * - Program: `syntax_error`, `unknown_name`, `type_error`, `overflow`, `division_by_zero`, `limit_exceeded`,
 *   `invalid_key`, `missing_parameter`, `unknown_parameter`, `unknown_program`, `unknown_index`, `duplicate`.
 * - Arguments: `invalid_argument`.
 * - Access control: `not_allowed`.
 * - Connection and cluster: `timeout`, `cancelled`, `unreachable`, `overloaded`, `session_expired`, `settled`,
 *   `closed`.
 * - Reads at a revision: `compacted`, `future_revision`.
 * - Conflicts with other callers, from `transact` only: `conflict`.
 * - Incompatible software: `protocol_error`, `version_mismatch`.
 * - A bug or a fault in Decree: `internal`.
 */
export type ErrorCode = LanguageErrorCode | CallErrorCode | 'conflict'

export const ERROR_CODES: readonly ErrorCode[] = [...LANGUAGE_ERROR_CODES, ...CALL_ERROR_CODES, 'conflict']

/**
 * Whether a failed call took effect. `none` means that it did not and never will. `unknown` means that it may have
 * taken effect. A call never takes effect more than once.
 */
export type Outcome = 'none' | 'unknown'

/** What a failed operation of several transactions has changed. */
export interface PartialChange {
  /** The number of entries that were handled. If the error's `outcome` is `unknown`, there may be more. */
  readonly changed: number
  /** The revision to restore in order to undo the operation. Absent for a restore into an empty cluster. */
  readonly revisionBefore?: number | undefined
}

/** The optional properties of a `DecreeError`. */
export interface DecreeErrorDetails {
  /** The outcome of the failed call. Defaults to `none`, which means that the call had no effect. */
  readonly outcome?: Outcome
  readonly program?: string | undefined
  readonly position?: Position | undefined
  readonly requestId?: string | undefined
  readonly retryAfterMs?: number | undefined
  readonly notes?: readonly Note[] | undefined
  readonly logs?: readonly LogLine[] | undefined
  readonly profile?: Profile | undefined
  readonly readable?: readonly string[] | undefined
  readonly subject?: string | undefined
  readonly indexHash?: string | undefined
  readonly partial?: PartialChange | undefined
  readonly cause?: unknown
}

const RETRYABLE: ReadonlySet<ErrorCode> = new Set([
  'timeout',
  'conflict',
  'unreachable',
  'overloaded',
  'session_expired',
])

/** The class of all errors that the library throws. */
export class DecreeError extends Error {
  override readonly name = 'DecreeError'
  readonly code: ErrorCode
  /** Whether the failed call may still have taken effect. */
  readonly outcome: Outcome
  /**
   * Whether the same call may succeed later. A repeated call is a new transaction, so if `outcome` is `unknown`, first
   * use `Database.outcome` to check whether the failed call took effect.
   */
  readonly retryable: boolean
  /**
   * The name of the program that was called, such as `bank.transfer`. Present only if the program belongs to a module.
   */
  declare readonly program?: string
  /** The error's position in the program text, if it has one. */
  readonly position: Position | undefined
  /** The request id to pass to `Database.outcome`. Set if `outcome` is `unknown` and the call was sent. */
  readonly requestId: string | undefined
  /** For an `overloaded` error, how many milliseconds to wait before retrying. Undefined if there is no estimate. */
  readonly retryAfterMs: number | undefined
  /** Warnings about likely mistakes in the program that failed. Absent if there are none. */
  declare readonly notes?: readonly Note[]
  /** What the program printed with `log` before it failed. Absent if it printed nothing. */
  declare readonly logs?: readonly LogLine[]
  /** Present if a dry run with `profile: true` has exceeded its budget. */
  declare readonly profile?: Profile
  /**
   * For a `not_allowed` error, the key prefixes that the access token may read. Absent if the error is not about a key.
   */
  declare readonly readable?: readonly string[]
  /**
   * Identifies what the server rejected. Only these error codes can have a subject:
   *
   * - `limit_exceeded`: the name of the language limit.
   * - `unknown_parameter` and `type_error`: the name of the parameter.
   * - `duplicate`: the name of the unique index, such as `tracker.byEmail`.
   * - `not_allowed`: the string `token`, if the credentials are missing or invalid.
   * - `invalid_argument`: the string `backup entry`, if a restore has found an invalid entry.
   */
  declare readonly subject?: string
  /** For a `duplicate` error, identifies the index's definition. Unlike `subject`, it does not depend on any name. */
  declare readonly indexHash?: string
  /** Present if a migration or restore failed after it had begun to write. `outcome` concerns only its last transaction. */
  declare readonly partial?: PartialChange

  constructor(code: ErrorCode, message: string, details: DecreeErrorDetails = {}) {
    // Escape control characters, so that a key or value quoted in the message cannot inject them into a terminal or
    // log.
    super(escapeInvisible(message), details.cause === undefined ? undefined : { cause: details.cause })
    this.code = code
    this.outcome = details.outcome ?? 'none'
    this.retryable = RETRYABLE.has(code)
    this.position = details.position && withOptionalFile(details.position)
    this.requestId = details.requestId
    this.retryAfterMs = details.retryAfterMs
    if (details.program !== undefined) this.program = details.program
    if (details.notes !== undefined && details.notes.length > 0) this.notes = details.notes
    if (details.logs !== undefined) this.logs = details.logs.map(withOptionalFile)
    if (details.profile !== undefined) this.profile = decodeProfile(details.profile)
    if (details.readable !== undefined) this.readable = details.readable
    if (details.partial !== undefined) this.partial = details.partial
    // If the cause has the same code, this error only adds context. In that case, default to the cause's details.
    const original = details.cause instanceof DecreeError && details.cause.code === code ? details.cause : undefined
    const { subject = original?.subject, indexHash = original?.indexHash } = details
    if (indexHash !== undefined) this.indexHash = indexHash
    if (subject !== undefined) this.subject = subject
  }

  /** Returns the error's properties. Without this method, `JSON.stringify` would omit `message`. */
  toJSON(): object {
    return { ...this, message: this.message }
  }

  /**
   * Converts a thrown value to a `DecreeError`, unless it already is one. The new error has the code `internal`, and
   * its `cause` is the thrown value.
   */
  static from(error: unknown): DecreeError {
    if (error instanceof DecreeError) return error
    // Jest gives tests a separate `Error` class, so `instanceof` alone would miss the errors that Node.js creates.
    const message = reasonOf(error)
    return new DecreeError('internal', message, { cause: error, outcome: 'unknown' })
  }
}
brand(DecreeError, 'DecreeError')

/** Returns a copy of the error with a new stack trace, and with `changes` applied. */
export function copyError(error: DecreeError, changes: DecreeErrorDetails = {}): DecreeError {
  return new DecreeError(error.code, error.message, { ...error, cause: error.cause, ...changes })
}

export function decodeProfile({ lines, helpers }: Profile): Profile {
  return { lines: lines.map(withOptionalFile), helpers }
}

/** Parses the error code in a server's response. Unrecognized codes become `internal`. */
export function errorCode(code: string): ErrorCode {
  return ERROR_CODES.find((known) => known === code) ?? 'internal'
}

/** Whether the error is caused by the program or its parameters, in which case a retry would fail the same way. */
export function isProgramError(code: ErrorCode): boolean {
  return code === 'unknown_program' || LANGUAGE_ERROR_CODES.some((known) => known === code)
}

/**
 * Whether the error code means that the program failed to compile. A server that runs a different version of Decree may
 * still accept the program.
 */
export function isCompileError(code: ErrorCode): boolean {
  return code === 'syntax_error' || code === 'unknown_name'
}

/** Creates the error for a value whose type the client does not recognize. */
export function missingKind(): DecreeError {
  return new DecreeError('protocol_error', 'the server sent a value of an unknown type', { outcome: 'unknown' })
}
