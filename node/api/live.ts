import { hash } from 'node:crypto'
import { ReadSet } from '../../proto/gen/decree/v1/peer.ts'
import { WireReader } from '../../proto/wire/reader.ts'
import type { Caller } from '../access/index.ts'
import { asBuffer } from '../codec/records.ts'
import { sessionName } from '../codec/session-name.ts'
import { failed, type Request, type Response } from '../exec/requests.ts'
import { LIMITS } from '../shared/limits.ts'
import type { LiveProgram, RunOutcome } from '../watch/index.ts'
import { readerOf } from './frame-reader.ts'
import type { ApiHandler } from './handler.ts'
import { BadRequest, readBody } from './requests.ts'
import { encodeResponse } from './responses.ts'

/** Executes the runs of live queries. `submit` must forward them to the leader. */
export type LiveRunner = Pick<ApiHandler, 'submit' | 'nowMs'>

/** The leader rejects a write in such a session. A token's runs share it, so they get the turns of one client. */
const SESSION = sessionName('reads', 1)
const NOT_READ_ONLY = failed('invalid_argument', 'a live query must be a program that cannot write')
/** The leader returns no read set to a node that it cannot verify. */
const UNKNOWN_READS: ReadSet = { keys: [], ranges: [], isVolatile: true }
const PARAMETER_BYTES = 100

/** Turns a subscription into ordinary read requests. An invalid program fails in its first run. */
export class SubscribedProgram implements LiveProgram {
  readonly id: string
  readonly token: string
  readonly bytes: number
  readonly #kind: Request['kind'] | BadRequest
  readonly #caller: Caller | undefined
  readonly #runner: LiveRunner

  /** `program` is an encoded `Program` from a client. */
  constructor(program: Uint8Array, caller: Caller | undefined, runner: LiveRunner) {
    this.token = caller?.hash ?? 'in-process'
    this.id = `${this.token} ${hash('sha256', program, 'base64')}`
    this.#kind = readKind(program)
    this.bytes = program.length + ('parameters' in this.#kind ? PARAMETER_BYTES * this.#kind.parameters.size : 0)
    this.#caller = caller
    this.#runner = runner
  }

  run(done: (outcome: RunOutcome) => void): void {
    const kind = this.#kind
    if (kind instanceof BadRequest) return done({ type: 'failed', response: encodeResponse(kind.failure) })
    const deadlineMs = this.#runner.nowMs() + LIMITS.requestTimeoutMs
    this.#runner.submit(
      { session: SESSION, number: 1, acked: 0, deadlineMs, caller: this.#caller, kind, recordsReads: true },
      (response, encoded) => done(outcomeOf(response, encoded)),
    )
  }
}

function readKind(program: Uint8Array): Request['kind'] | BadRequest {
  try {
    // Decode a copy, because an argument could otherwise keep the whole frame in memory.
    const { kind } = readBody('program', readerOf(asBuffer(new Uint8Array(program))), program.length)
    if (!('parameters' in kind) || kind.isDryRun) return new BadRequest(NOT_READ_ONLY.code, NOT_READ_ONLY.message)
    return kind.type === 'call' ? { ...kind, mode: 'readonly' } : { ...kind, omitsReads: true }
  } catch (error) {
    if (error instanceof BadRequest) return error
    throw error
  }
}

function outcomeOf(response: Response, encoded: Uint8Array | undefined): RunOutcome {
  if (response.type === 'redirect' || response.type === 'opened') return { type: 'unreachable' }
  if (response.type === 'failed') {
    const { code, outcome } = response
    if (code === 'closed' || (code === 'timeout' && outcome === 'unknown')) return { type: 'unreachable' }
    if (code === 'overloaded' || code === 'timeout') return { type: 'busy' }
    // The request is well-formed, so this code means that the program needs a session for its writes.
    if (code === 'protocol_error') return { type: 'failed', response: encodeResponse(NOT_READ_ONLY) }
    return { type: 'failed', response: encoded ?? encodeResponse(response) }
  }
  const { type, value, readSet } = response
  // Keep only the status and the value, so that nothing else can make two results differ.
  const bare = { value, reads: new Map(), revision: 0, complete: true }
  return {
    type: 'result',
    response: encodeResponse({ type, ...bare }),
    revision: type === 'committed' ? response.revision : 0,
    readSet: readSet === undefined ? UNKNOWN_READS : ReadSet.decode(new WireReader(readSet)),
  }
}
