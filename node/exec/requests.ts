import type { Value } from '../../lang/index.ts'
import type { Position } from '../../lang/source.ts'
import type { RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { REQUEST_ID_SUBJECT } from '../../proto/wire/error-codes.ts'
import { upkeepOf } from '../../proto/wire/upkeep.ts'
import type { Caller, Rights, Token } from '../access/index.ts'
import { failed, type Result, withSubject } from '../codec/result.ts'
import { sessionName } from '../codec/session-name.ts'
import type { Backing } from '../core/index.ts'

export { type ErrorCode, type Failure, failed, type Result } from '../codec/result.ts'

/** A client's request as passed to the executor. */
export interface Request {
  /**
   * The session id, in one of these forms:
   *
   * - `s<number>` for a session that a client opened.
   * - `x<id>` for a single request that is identified by its caller's id.
   * - `l<id>` for a single call to the LattiStore API.
   * - `r<stream>` for a read without a session. The stream id lets us schedule clients fairly.
   * - An empty string for a request that opens a session.
   */
  readonly session: string
  /** The request's sequence number within its session. A retry reuses the same number. */
  readonly number: number
  /** The client no longer needs the result of any request in this session whose sequence number is below `acked`. */
  readonly acked: number
  /** The deadline, in ms on the node's monotonic clock. The request is not executed after this time. */
  readonly deadlineMs: number
  /** The sender of the request. Undefined for in-process requests, which are unrestricted. */
  readonly caller?: Caller | undefined
  /** The promised ballot of the follower that forwarded this request, if any. See `Backing`. */
  readonly backing?: Backing | undefined
  /** Reserves the caller's id for this request. `session` must be `claimedSession(claim)`. */
  readonly claim?: Claim | undefined
  /** Receives the result of each run of a stored program, before it is redacted for the caller. */
  readonly onUnredacted?: (result: Result) => void
  /** Receives the position of the `abort` that stopped a run. */
  readonly onAbort?: (position: Position) => void
  /** Set for a run of a live query, whose result must include its read set. */
  readonly recordsReads?: boolean | undefined
  readonly kind:
    | ProgramCall
    | NamedCall
    | { readonly type: 'rows'; readonly query: RowsQuery }
    | { readonly type: 'open' }
    | { readonly type: 'outcome'; readonly number: number }
}

/** Whether the request renews a lock, an election or an etcd lease. */
export function isRenewal({ kind }: Request): boolean {
  return kind.type === 'program' && upkeepOf(kind.text, (name) => kind.parameters.get(name)) === 'renewal'
}

/** Returns a factor for a limit on pending requests, which leaves room for renewals when other work has reached it. */
export function headroomOf(request: Request): number {
  return isRenewal(request) ? 1.125 : 1
}

export interface ProgramCall {
  readonly type: 'program'
  readonly text: string
  readonly parameters: ReadonlyMap<string, Value>
  /** If true, the result omits the values that the program read. Default: false. */
  readonly omitsReads?: boolean | undefined
  /** See `Program.warns_of_limits` in store.proto. */
  readonly warnsOfLimits?: boolean | undefined
  /** If set, the result lists the writes, and nothing is committed. */
  readonly isDryRun?: true
  /** Set only for a dry run. */
  readonly isProfiled?: true
}

/** A request to run a stored program. */
export interface NamedCall {
  readonly type: 'call'
  /** The qualified program name, for example `bank.transfer`. */
  readonly name: string
  readonly module: string
  readonly parameters: ReadonlyMap<string, Value>
  /**
   * What the client has declared the call to be. Unless it is `readonly`, we record the result for retries. We cannot
   * infer the mode from the program, which a deployment can replace between two attempts.
   */
  readonly mode: 'readonly' | 'write' | 'undeclared'
  /** See `Program.warns_of_limits` in store.proto. */
  readonly warnsOfLimits?: boolean | undefined
  /** If set, the result lists the writes, and nothing is committed. */
  readonly isDryRun?: true
  /** Set only for a dry run. */
  readonly isProfiled?: true
}

/** Whether a client is trying a stored program as a read, which it does until it learns that the program writes. */
export function isTrialRead({ kind, recordsReads }: Request): boolean {
  return kind.type === 'call' && kind.mode === 'readonly' && !recordsReads
}

/**
 * Whether a failure is a step of the protocol that the application never sees:
 * - A trial read is rejected, and the client repeats the call as a write.
 * - A late copy of a request arrives after the client has received the result.
 * - A gateway retires a session, and the client repeats the request in a new one.
 */
export function isProtocolStep(response: Response, isTrial: boolean): boolean {
  if (response.type !== 'failed') return false
  const { code, outcome } = response
  if (code === 'protocol_error') return isTrial
  return code === 'settled' || (code === 'session_expired' && outcome === 'none')
}

/** See `Idempotent` in store.proto. */
export interface Claim {
  readonly id: string
  readonly fingerprint: string
}

/**
 * Returns the session that records the result of a request with a claim. The claim itself is recorded in the session
 * `x<id>`, which may expire first. The fingerprint keeps the id's next user from receiving this result.
 */
export function claimedSession({ id, fingerprint }: Claim): string {
  return sessionName('execute', `${id}.${fingerprint}`)
}

export const ID_REUSED = withSubject(
  failed('invalid_argument', 'a different request has used this id within the last ten minutes'),
  REQUEST_ID_SUBJECT,
)

export type Response =
  | Result
  | { readonly type: 'opened'; readonly session: number }
  /**
   * Tells the client that this node is not the leader. If `proposed` is true, the request was already included in a
   * Paxos proposal, so it may have taken effect.
   */
  | {
      readonly type: 'redirect'
      readonly leader: { readonly id: string; readonly address: string } | null
      readonly proposed: boolean
    }

/**
 * A response that asks the client to retry. The request may already have been executed, in which case the retry returns
 * its recorded result.
 */
export const RETRY_RESPONSE: Response = { type: 'redirect', leader: null, proposed: true }

/** Delivers the response to a request. If the result is already encoded, pass `encoded` to avoid encoding it twice. */
export type Respond = (response: Response, encoded?: Uint8Array) => void

/** An operation on access tokens. */
export type TokenRequest = {
  /** Identifies a change, so that a retry is not applied again. */
  readonly requestId?: number | undefined
} & (
  | { readonly type: 'list' }
  | { readonly type: 'add'; readonly token: Omit<Token, 'createdMs'> }
  /** `expected` keeps the update from overwriting a concurrent change. */
  | { readonly type: 'update'; readonly name: string; readonly rights: Rights; readonly expected: Rights }
  /** An undefined field stays the same. `expiresMs` is 0 for no expiry. */
  | {
      readonly type: 'validity'
      readonly name: string
      readonly suspended?: boolean | undefined
      readonly expiresMs?: number | undefined
    }
  | { readonly type: 'revoke'; readonly name: string }
)
