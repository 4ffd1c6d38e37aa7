import { withoutPosition } from '../../lang/source.ts'
import type { Program as WireProgram } from '../../proto/gen/decree/v1/store.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { DecreeError } from '../errors.ts'
import type { CallOptions, Operation, ProgramResult } from '../session/call.ts'
import type { Session } from '../session/session.ts'
import { asInt, asList } from '../wire/parts.ts'
import { NOTE_WARNINGS } from './note-warnings.ts'
import { mayWrite } from './program.ts'

/** Sends a program to the cluster and returns the raw result. One library call may send several programs. */
export type SendProgram = (program: Operation, options: CallOptions) => Promise<ProgramResult>

/** Like `SendProgram`, but with the timeout and abort signal already supplied by the enclosing library call. */
export type Request = (program: Operation) => Promise<ProgramResult>

/**
 * Returns a function that sends the library's own programs through `session`. The function strips line and column
 * numbers from errors, because they refer to code that the application never sees.
 */
export function createRequester(session: Pick<Session, 'execute'>, noteWarnings = true): SendProgram {
  return async (program, options) => {
    try {
      const response = await session.execute(
        program,
        'text' in program ? mayWrite(program.text) : program.$case !== 'rows',
        options,
      )
      if (noteWarnings && response.value.notes !== undefined) NOTE_WARNINGS.emitIndexGaps(response)
      return response
    } catch (thrown) {
      const error = DecreeError.from(thrown)
      if (error.position === undefined) throw error
      const { code, message, outcome, requestId, readable } = error
      throw new DecreeError(code, withoutPosition(message), { outcome, requestId, readable, cause: error })
    }
  }
}

/**
 * Builds a program request from text and encoded parameters. `omitReads` defaults to true, because the library's own
 * programs rarely need the result's `reads`.
 */
export function programOf(
  text: string,
  parameters: Readonly<Record<string, WireValue>>,
  omitReads = true,
): WireProgram {
  const named = Object.entries(parameters).map(([name, value]) => ({ name, value }))
  return { text, parameters: named, omitReads: omitReads || undefined }
}

/** Unwraps a list returned by one of the library's own programs. */
export function listOf(value: WireValue | undefined): readonly WireValue[] {
  const items = asList(value)
  if (items === undefined) throw unexpectedResponse('a list')
  return items
}

/** Encoded values by key. */
export type Reads = ReadonlyMap<string, WireValue | undefined>

/**
 * Maps each key that a program read to its value. Prefer this function to collecting the values in the program itself,
 * where the enclosing list or map could push a value over the nesting limit.
 */
export function readsOf(response: ProgramResult): Reads {
  return new Map(response.value.reads.map(({ key, value }) => [key, value]))
}

/** Identifies the store state observed by a read. */
export interface State {
  /** The state includes every transaction up to this revision. */
  readonly at: bigint
  /**
   * True if the read reflects exactly revision `at`. False if the read may also have seen later transactions, as can
   * happen on PostgreSQL.
   */
  readonly isExact: boolean
}

/** The state that a read-only program saw. */
export function stateOf(response: ProgramResult): State {
  if (response.$case !== 'committed') throw unexpectedResponse('a read')
  return { at: BigInt(response.value.revision), isExact: response.value.inexact !== true }
}

/** A key's value in its wire encoding, which preserves the distinction between ints and floats. */
export interface StoredValue extends State {
  /** Undefined if the key does not exist. */
  readonly value: WireValue | undefined
  /** The revision of the key's last write; 0 if the key does not exist. */
  readonly revision: bigint
}

const READ = 'get $key; return revision $key;'

/** Reads a key's value and revision. */
export async function readKey(request: Request, key: WireValue): Promise<StoredValue> {
  const response = await request(programOf(READ, { key }, false))
  const revision = asInt(response.value.value)
  if (revision === undefined) throw unexpectedResponse('a read')
  return { value: response.value.reads[0]?.value, revision, ...stateOf(response) }
}

/** Whether an index has rejected one of the written records, whatever else the program wrote. */
export function violatesIndex(error: unknown): error is DecreeError {
  const { code, subject = '' } = DecreeError.from(error)
  return code === 'duplicate' || (code === 'limit_exceeded' && ['indexedBytesMax', 'indexEntriesMax'].includes(subject))
}

/** Returns an error's message without its position, which is meaningless in one of the library's own programs. */
export function reasonWithoutPosition({ message }: DecreeError): string {
  return withoutPosition(message)
}

/** Builds the error for a malformed response to one of the library's own programs. */
export function unexpectedResponse(what: string): DecreeError {
  return new DecreeError('protocol_error', `${what} received an unexpected response`)
}
