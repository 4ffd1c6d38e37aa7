import type { Aborted, Committed, Failed, Program, Request, RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { DRY_RUN_PREFIX, PROFILE_PREFIX } from '../../proto/wire/modules.ts'
import { upkeepOf } from '../../proto/wire/upkeep.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { DecreeError, type ErrorCode, isCompileError, isProgramError, type Outcome } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { notesIn } from '../program/notes.ts'
import { asString } from '../wire/parts.ts'
import type { Stream } from './stream.ts'

export type RequestKind = NonNullable<Request['kind']>

/** What `Session.execute` sends: a program or call, a range read, or a program or call with the caller's id. */
export type Operation = Program | Extract<RequestKind, { $case: 'rows' | 'idempotent' }>

/** The result of a program, as encoded on the wire. */
export type ProgramResult =
  | { readonly $case: 'committed'; readonly value: Committed }
  | { readonly $case: 'aborted'; readonly value: Aborted }

/** How a request ended, according to the cluster. */
export type Conclusion =
  | ProgramResult
  /** The program failed and had no effect. */
  | { readonly $case: 'failed'; readonly error: DecreeError }
  /** The request had no effect: it was not executed, and never will be. */
  | { readonly $case: 'not_executed' }

/** Per-call options. */
export interface CallOptions {
  /** Milliseconds until the call fails with `timeout`. Default: the connection's `callTimeoutMs`, or 5,000. */
  readonly timeoutMs?: number | undefined
  /** Cancels the call, which then fails with `cancelled`. */
  readonly signal?: AbortSignal | undefined
}

/** The parameters for starting a call. */
export interface CallStart {
  readonly kind: RequestKind
  /** Estimated size of the encoded request. */
  readonly bytes: number
  /** False if the program cannot write, in which case it may safely run any number of times. */
  readonly mayWrite: boolean
  /** The session that the call must be sent in; undefined if any session will do. */
  readonly session?: number | undefined
  readonly resolve: (response: Conclusion) => void
  readonly reject: (error: DecreeError) => void
}

/** Tracks a call across all of its retries, each of which sends another copy of the same request. */
export class SessionCall implements CallStart {
  readonly kind: RequestKind
  readonly bytes: number
  readonly mayWrite: boolean
  /** Whether the call overtakes other calls in the `Window`. */
  readonly isUpkeep: boolean
  readonly resolve: (response: Conclusion) => void
  readonly reject: (error: DecreeError) => void
  /** When the call times out. Like all timestamps in this class, it uses the `performance.now()` clock. */
  readonly deadlineMs: number
  /** How long the call may take, including all retries. */
  readonly allowedMs: number
  /** Removes the listener on the caller's signal. Called when the call is settled. */
  readonly release: (() => void) | undefined
  /**
   * The call's sequence number, or 0 until `Calls` assigns one. Servers use the number to detect duplicates, so all
   * retries of a call carry the same number, and no two calls share one.
   */
  number = 0
  /**
   * The session in which the request is sent. Servers detect duplicates only within a session, so this must not change
   * once the request may have been executed.
   */
  session: number | undefined
  /** The number of attempts that a server may have executed. If it is 0, the call has had no effect. */
  attemptsInDoubt = 0
  /** The time at which the request was sent. A retry resets it, unless an earlier attempt is still in flight. */
  sentAtMs = 0
  /** The number of redirects and retries. */
  tries = 0
  /** Whether the call counts towards the limit on in-flight calls. See `Window`. */
  isAdmitted = false
  /** The streams on which the call is awaiting a response. There is rarely more than one. */
  readonly askedOn: Stream[] = []
  /** The servers that have rejected this client. Allocated lazily, because there are usually none. */
  #rejectedBy: Set<Stream> | undefined
  /** The timer for a retry delay requested by a server. */
  pause: NodeJS.Timeout | undefined

  /** Creates a call whose deadline is `allowedMs` from now. */
  constructor(start: CallStart, allowedMs: number, release?: () => void) {
    this.kind = start.kind
    this.bytes = start.bytes
    this.mayWrite = start.mayWrite
    this.isUpkeep = isUpkeep(start)
    this.resolve = start.resolve
    this.reject = start.reject
    this.allowedMs = allowedMs
    this.deadlineMs = performance.now() + allowedMs
    this.release = release
    this.session = start.session
  }

  /** Whether any copy of the request is awaiting a response. */
  get isInFlight(): boolean {
    return this.askedOn.length > 0
  }

  /** Records that the call no longer awaits a response on `stream`. Returns false if it was not awaiting one. */
  stopWaitingOn(stream: Stream): boolean {
    const index = this.askedOn.indexOf(stream)
    if (index >= 0) this.askedOn.splice(index, 1)
    return index >= 0
  }

  /**
   * Records that one attempt was definitely not executed. Once no attempt is in doubt, the call can switch sessions
   * without the risk of running twice.
   */
  forgetCopy(): void {
    this.attemptsInDoubt = Math.max(0, this.attemptsInDoubt - 1)
    if (this.attemptsInDoubt === 0 && this.kind.$case !== 'outcome') this.session = undefined
  }

  /**
   * Records that the server on `stream` rejected this client. Returns true once every server in `servers` has rejected
   * the client.
   */
  recordRejection(stream: Stream, servers: readonly Stream[]): boolean {
    this.#rejectedBy ??= new Set()
    this.#rejectedBy.add(stream)
    return servers.every((server) => this.#rejectedBy?.has(server))
  }
}

/** Whether the request is small, and renews or releases a lock, an election or a lease. */
export function isUpkeep({ kind, bytes }: CallStart): boolean {
  const program = kind.$case === 'program' ? kind.value : kind.$case === 'idempotent' ? kind.value.program : undefined
  if (program === undefined || bytes > LIMITS.largeBytes) return false
  const parameter = (wanted: string) => asString(program.parameters.find(({ name }) => name === wanted)?.value)
  return upkeepOf(program.text, parameter) !== undefined
}

/**
 * Returns the outcome to report if the call fails now: `none` if it cannot have had any effect, otherwise `unknown`. A
 * failed outcome query always reports `unknown`, because the original request may have taken effect.
 */
export function outcomeOf(call: SessionCall): Outcome {
  if (call.kind.$case === 'outcome') return 'unknown'
  return call.mayWrite && call.attemptsInDoubt > 0 ? 'unknown' : 'none'
}

/** Builds the error for a failed call. The message states whether the call may have taken effect. */
export function failureOf(call: SessionCall, code: ErrorCode, why: string, cause?: unknown): DecreeError {
  const outcome = outcomeOf(call)
  // Another client may have sent a request with the same id, so we cannot say that it had no effect.
  if (call.kind.$case === 'idempotent') return new DecreeError(code, why, { outcome, cause })
  const clause = why.replace(/\.$/, '')
  if (outcome === 'none') return new DecreeError(code, `${clause}; it had no effect`, { outcome, cause })
  const requestId = requestIdOf(call)
  const effect =
    call.kind.$case === 'outcome'
      ? `the outcome of request ${requestId} is unknown`
      : `it may have taken effect (request ${requestId})`
  return new DecreeError(code, `${clause}; ${effect}`, { outcome, requestId, cause })
}

/** Builds the error for a call that timed out. The message includes each server's last error. */
export function timeoutOf(call: SessionCall, servers: readonly Stream[]): DecreeError {
  const errors = servers.flatMap(({ lastError }) => (lastError === undefined ? [] : [lastError.message]))
  const noted = errors.length === 0 ? '' : ` (${errors.join('; ')})`
  return failureOf(call, 'timeout', `no answer within the deadline${noted}`)
}

/**
 * Builds the error for a request that a proxy rejected as too large. An earlier attempt may have been executed, so we
 * cannot use the code `limit_exceeded`, which guarantees that the call had no effect. We use `protocol_error` instead.
 */
export function tooLargeForProxy(call: SessionCall, cause: DecreeError): DecreeError {
  const why = `a request of about ${call.bytes} bytes is too large for the proxy: ${cause.message}`
  return failureOf(call, 'protocol_error', why, cause)
}

/** Checks that a call can start. Throws if `signal` is already aborted or the request is too large. */
export function checkStart(bytes: number, signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw new DecreeError('cancelled', 'the call was cancelled', { cause: signal.reason })
  if (bytes <= LIMITS.requestBytesMax) return
  const message = `program and parameters take ${bytes} bytes; at most ${LIMITS.requestBytesMax} can be sent`
  throw new DecreeError('limit_exceeded', message)
}

/**
 * Returns the call's request id, in the form `session/number`. For an outcome query, returns the queried request's id.
 */
export function requestIdOf({ kind, session = 0, number }: SessionCall): string {
  return `${session}/${kind.$case === 'outcome' ? kind.value.number : number}`
}

/** Estimates the encoded size of a request, erring on the high side. */
export function programBytes(operation: Operation): number {
  if ('$case' in operation) {
    if (operation.$case === 'rows') return rangesBytes(operation.value)
    const { program, id, fingerprint } = operation.value
    return Buffer.byteLength(id + fingerprint) + (program === undefined ? 0 : programBytes(program))
  }
  let bytes = 32 + Buffer.byteLength(operation.text)
  for (const { name, value } of operation.parameters) bytes += 16 + name.length + valueBytes(value)
  return bytes
}

function rangesBytes({ ranges }: RowsQuery): number {
  return ranges.reduce((sum, { prefix, from, to }) => sum + 16 + Buffer.byteLength(prefix + from + to), 32)
}

/** Returns an upper bound on a value's size in a protobuf message, including its field tag and length prefix. */
export function valueBytes(value: WireValue | undefined): number {
  return 6 + (value?.length ?? 0)
}

/**
 * Whether a failed request should be retried: the cause was transient, such as overload, and either the server did not
 * execute the request or the request has an id.
 */
export function isRetryableRejection({ kind }: SessionCall, code: ErrorCode, { unknown }: Failed): boolean {
  if (unknown && kind.$case !== 'idempotent') return false
  return code === 'overloaded' || code === 'unreachable' || code === 'closed' || code === 'timeout'
}

/**
 * Converts a failure response to the call's error. `isRecord` is true if the cluster has recorded the error as the
 * request's final result, so that any retry would receive the same error.
 */
export function convertFailure(
  call: SessionCall,
  code: ErrorCode,
  { message, position, unknown, notes, logs, profile, readable, indexHash, subject }: Failed,
): { readonly error: DecreeError; readonly isRecord: boolean } {
  if (code === 'syntax_error' && isProfileUnknown(call, message))
    return {
      error: new DecreeError('version_mismatch', 'a profile needs Decree 0.10.0; upgrade the nodes'),
      isRecord: true,
    }
  // The cluster records a run-time error as the request's final result, so such an error proves that no earlier attempt
  // committed.
  //
  // A compile error proves nothing. During a rolling upgrade, an upgraded leader may commit a program that uses new
  // syntax. The retry may then reach an older leader that cannot parse the program.
  const isRecord =
    !unknown &&
    (call.kind.$case === 'outcome'
      ? code !== 'protocol_error' && code !== 'internal'
      : isProgramError(code) && !isCompileError(code))
  const outcome = isRecord ? 'none' : outcomeOf(call)
  const requestId = outcome === 'unknown' ? requestIdOf(call) : undefined
  return {
    error: new DecreeError(code, message, {
      outcome,
      requestId,
      position,
      notes: notesIn({ notes }),
      logs: logs?.lines,
      profile,
      readable: readable?.prefixes,
      subject,
      indexHash,
    }),
    isRecord,
  }
}

/** The program that every client runs first. Its result is ignored, but the response identifies the leader. */
export const GREETING_TEXT = 'return "hello";'

/**
 * The request that a client sends when it connects, in order to find the leader before the application's first call.
 */
export const GREETING: CallStart = {
  kind: { $case: 'program', value: { text: GREETING_TEXT, parameters: [] } },
  bytes: 64,
  mayWrite: false,
  resolve: () => {},
  reject: () => {},
}

/** A leader of 0.9.0 takes the prefix for a part of the program, and quotes it in the excerpt. */
function isProfileUnknown({ kind }: SessionCall, message: string): boolean {
  if (kind.$case !== 'program' || !kind.value.text.startsWith(DRY_RUN_PREFIX + PROFILE_PREFIX)) return false
  return message.includes(`\n${PROFILE_PREFIX.trimEnd()}`)
}
