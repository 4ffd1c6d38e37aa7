import type { Value } from '../../lang/index.ts'
import type { RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import type { Caller, Token } from '../access/index.ts'
import type { Result } from '../codec/result.ts'
import type { Backing } from '../core/index.ts'

export { type ErrorCode, type Failure, failed, type Result } from '../codec/result.ts'

/** A client's request as passed to the executor. */
export interface Request {
  /**
   * The session id, in one of these forms:
   *
   * - `s<number>` for a session that a client opened.
   * - `x<id>` for a single `Execute` call.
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
  readonly kind: ProgramCall | { readonly type: 'open' } | { readonly type: 'outcome'; readonly number: number }
}

export interface ProgramCall {
  readonly type: 'program'
  readonly text: string
  readonly parameters: ReadonlyMap<string, Value>
  /** If true, the result omits the values that the program read. Default: false. */
  readonly omitsReads?: boolean
  /**
   * Whether the program is allowed to manage the keys that store etcd leases. See `TokenGuard.forLeases`. Default:
   * false.
   */
  readonly managesLeases?: boolean
  /**
   * If set, the request reads these key ranges instead of running a program. The executor ignores this field, because
   * the ranges are read locally by the node that the client contacted.
   */
  readonly rows?: RowsQuery
}

export function programCall(
  text: string,
  parameters: ProgramCall['parameters'],
  omitsReads: boolean,
  managesLeases: boolean,
): ProgramCall {
  if (managesLeases) return { type: 'program', text, parameters, omitsReads, managesLeases }
  return omitsReads ? { type: 'program', text, parameters, omitsReads } : { type: 'program', text, parameters }
}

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
export type TokenRequest =
  | { readonly type: 'list' }
  | { readonly type: 'add'; readonly token: Omit<Token, 'createdMs'> }
  | { readonly type: 'revoke'; readonly name: string }
