import type { LoadStatus, RecentEvents } from '../../proto/gen/decree/v1/store.ts'
import type { Gatekeeper } from '../access/index.ts'
import type { Request, Respond } from '../exec/requests.ts'
import type { History } from '../history/index.ts'
import type { WatchService } from '../watch/index.ts'
import { serveRows } from './rows.ts'
import type { NodeStatus } from './status.ts'

/** The members of the cluster, as far as a node knows. */
export interface Membership {
  /** Rises with each change. */
  readonly version: number
  /** `host:port` of each member. */
  readonly addresses: readonly string[]
}

/** Forwards requests to the leader. */
export interface RequestForwarder {
  /** Whether all requests are forwarded instead of redirected. Otherwise only those of clients that ask for it. */
  readonly passesOn: boolean
  /** Like `ApiHandler.submit`, but never redirects the client to the leader. */
  passOn(request: Request, respond: Respond): void
}

/** What the services need from the node. */
export interface ApiHandler {
  /**
   * Calls `respond` exactly once, possibly before `submit` returns. A request that is still queued at its deadline is
   * answered soon after. An executed request is answered when its outcome is decided or this node loses its leadership,
   * even if that is after the deadline.
   */
  submit(request: Request, respond: Respond): void
  /** `hash`: also hash the whole state, which reads every entry. */
  status(hash: boolean): Promise<NodeStatus>
  /** What the node is busy with; undefined: it does not tell. */
  load?(): LoadStatus | undefined
  /** Events name only nodes, so every access token may read them. */
  recentEvents?(): RecentEvents
  /** The node's monotonic clock in ms, which `Request.deadlineMs` refers to. */
  nowMs(): number
  /** The addresses to which callers should report their distances; empty: no reports are needed. */
  readonly measured?: readonly string[]
  /** The members, which clients are told; null or undefined: not known. */
  readonly membership?: Membership | null
  /** Calls `changed` after each change of `membership`. */
  onMembership?(changed: () => void): void
  /** For clients that cannot reach the leader. Undefined: the node cannot forward requests. */
  readonly forwarder?: RequestForwarder | undefined
  /** The clients that watch for changes; undefined: none can. */
  readonly watches?: WatchService | undefined
  /** Answers queries for rows; undefined: the node keeps no history. */
  readonly history?: History | undefined
  /** Knows what the holders of access tokens may do. Null or undefined: everybody may do everything. */
  readonly gatekeeper?: Gatekeeper | null
  /** While true, new requests are refused with the code `closed`. */
  readonly stopping: boolean
}

/** Gives a client's request to the node. `passOn`: the client asks to have it forwarded, if necessary. */
export function submitTo(handler: ApiHandler, request: Request, respond: Respond, passOn = false): void {
  const query = request.kind.type === 'program' ? request.kind.rows : undefined
  if (query === undefined || handler.history === undefined) return toLeader(handler, request, respond, passOn)
  const confirm = (confirmed: Respond): void => toLeader(handler, request, confirmed, passOn)
  serveRows(handler.history, handler.gatekeeper ?? null, request, query, { confirm, respond })
}

function toLeader(handler: ApiHandler, request: Request, respond: Respond, passOn: boolean): void {
  const { forwarder } = handler
  if (forwarder !== undefined && (passOn || forwarder.passesOn)) forwarder.passOn(request, respond)
  else handler.submit(request, respond)
}
