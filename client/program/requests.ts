import type { Program as WireProgram } from '../../proto/gen/decree/v1/store.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { DecreeError } from '../errors.ts'
import type { CallOptions, ProgramResult } from '../session/call.ts'
import type { Session } from '../session/session.ts'
import { asInt, asList } from '../wire/parts.ts'
import { mayWrite } from './program.ts'

/** Sends one request of a multi-request call. */
export type Ask = (program: WireProgram, options: CallOptions) => Promise<ProgramResult>

/** Like `Ask`, but uses the call's remaining time as the timeout. */
export type Request = (program: WireProgram) => Promise<ProgramResult>

/** Sends requests through the session. Removes positions from errors, since the caller did not write the program. */
export function createRequester(session: Pick<Session, 'execute'>): Ask {
  return async (program, options) => {
    try {
      return await session.execute(program, mayWrite(program.text), options)
    } catch (thrown) {
      const error = DecreeError.from(thrown)
      if (error.position === undefined) throw error
      const { code, position, outcome, requestId, readable } = error
      const message = error.message.replace(` (line ${position.line}, column ${position.column})`, '')
      throw new DecreeError(code, message, { outcome, requestId, readable, cause: error })
    }
  }
}

/** Makes a program from encoded parameters. The library's own programs rarely need the result's `reads`. */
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
 * Returns the encoded values in a result's `reads`, by key. Maximally nested values can only be returned this way,
 * because wrapping them in a list or map would exceed the nesting limit.
 */
export function readsOf(answer: ProgramResult): Reads {
  return new Map(answer.value.reads.map(({ key, value }) => [key, value]))
}

/** The state of the store that a read saw. */
export interface State {
  /** The state includes every transaction up to this revision. */
  readonly at: bigint
  /** Whether the state includes no later transaction. Equal revisions imply equal states only if both are exact. */
  readonly isExact: boolean
}

/** The state that a read-only program saw. */
export function stateOf(answer: ProgramResult): State {
  if (answer.$case !== 'committed') throw unexpectedResponse('a read')
  return { at: BigInt(answer.value.revision), isExact: answer.value.inexact !== true }
}

/** A key's value as encoded on the wire, where ints and floats differ. */
export interface StoredValue extends State {
  /** Undefined if the key does not exist. */
  readonly value: WireValue | undefined
  /** The revision of the key's last write; 0 if the key does not exist. */
  readonly revision: bigint
}

const READ = 'get $key; return revision $key;'

/** Reads a key with its revision. */
export async function readKey(request: Request, key: WireValue): Promise<StoredValue> {
  const answer = await request(programOf(READ, { key }, false))
  const revision = asInt(answer.value.value)
  if (revision === undefined) throw unexpectedResponse('a read')
  return { value: answer.value.reads[0]?.value, revision, ...stateOf(answer) }
}

/**
 * Awaits a library program that uses keywords unknown to older servers, and converts their `syntax_error` to
 * `version_mismatch`. `feature` names the feature that requires those keywords.
 */
export async function requireFeature<T>(feature: string, call: Promise<T>): Promise<T> {
  try {
    return await call
  } catch (error) {
    if (!(error instanceof DecreeError) || error.code !== 'syntax_error') throw error
    const message = `the servers are too old for ${feature}; upgrade them`
    throw new DecreeError('version_mismatch', message, {
      outcome: error.outcome,
      requestId: error.requestId,
      cause: error,
    })
  }
}

/** The error for a response that the library's own program cannot produce. */
export function unexpectedResponse(what: string): DecreeError {
  return new DecreeError('protocol_error', `${what} received an unexpected response`)
}
