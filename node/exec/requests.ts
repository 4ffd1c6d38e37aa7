import type { Value } from '../../lang/index.ts'
import type { RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import type { Caller, Token } from '../access/index.ts'
import type { Result } from '../codec/result.ts'
import type { Backing } from '../core/index.ts'

export { type ErrorCode, type Failure, failed, type Result } from '../codec/result.ts'

/** A client's request as passed to the executor. */
export interface Request {
  /**
   * The session id: `s<revision>` for a client's session, `l<id>` or `x<id>` for a one-request session, and empty for
   * `open`. Requests without a session use `r<lane>`, where the lane is a number that identifies their stream. Such
   * requests are scheduled like a session, but may only read.
   */
  readonly session: string
  /** The request's sequence number within its session. A retry reuses the same number. */
  readonly number: number
  /** The client has acknowledged all of this session's requests with sequence numbers below this value. */
  readonly acked: number
  /** The deadline, in ms on the node's monotonic clock. The request is not executed after this time. */
  readonly deadlineMs: number
  /** The sender of the request. Undefined for in-process requests, which are unrestricted. */
  readonly caller?: Caller | undefined
  /**
   * For a forwarded request, the ballot that the forwarding node had promised when it forwarded the request, which
   * helps the leader confirm that it still leads.
   */
  readonly backing?: Backing | undefined
  readonly kind: ProgramCall | { readonly type: 'open' } | { readonly type: 'outcome'; readonly number: number }
}

export interface ProgramCall {
  readonly type: 'program'
  readonly text: string
  readonly parameters: ReadonlyMap<string, Value>
  /** Whether the result leaves `reads` empty. Default: false. */
  readonly omitsReads?: boolean
  /**
   * Whether the program manages etcd leases, and asks to have its access checked by `TokenGuard.forLeases`. Default:
   * false.
   */
  readonly managesLeases?: boolean
  /** This query is answered by the node that received the request. The executor ignores it. */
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
   * This node is not the leader. `proposed` means that the request was in a proposed decree and may have been executed.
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
export const ASK_AGAIN: Response = { type: 'redirect', leader: null, proposed: true }

/** Receives the response to a request. `encoded` is the output of `encodeResult`, if it is already available. */
export type Respond = (response: Response, encoded?: Uint8Array) => void

/** An operation on access tokens. */
export type TokenRequest =
  | { readonly type: 'list' }
  | { readonly type: 'add'; readonly token: Omit<Token, 'createdMs'> }
  | { readonly type: 'revoke'; readonly name: string }
