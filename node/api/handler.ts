import type { LoadStatus, RecentEvents } from '../../proto/gen/decree/v1/store.ts'
import type { ClusterIdentity } from '../../proto/wire/replaced.ts'
import type { ClientObserver, Gatekeeper } from '../access/index.ts'
import type { Request, Respond } from '../exec/requests.ts'
import type { History } from '../history/index.ts'
import type { WatchService } from '../watch/index.ts'
import { needsHistory, serveRows } from './rows.ts'
import type { NodeStatus } from './status.ts'

/** A node's view of the cluster membership. */
export interface Membership {
  /** Increases with each membership change. */
  readonly version: number
  /** `host:port` of each member. */
  readonly addresses: readonly string[]
}

/** Forwards requests to the leader. */
export interface RequestForwarder {
  /**
   * Whether to forward every request to the leader. If false, clients are redirected unless they ask for forwarding.
   */
  readonly forwardsRequests: boolean
  /** Like `ApiHandler.submit`, but never redirects the client to the leader. */
  forward(request: Request, respond: Respond): void
}

/** The interface through which the API services access the node. Its `ClusterIdentity` is read for every frame. */
export interface ApiHandler extends ClusterIdentity {
  /**
   * Submits a request for execution. Calls `respond` exactly once, possibly before `submit` returns.
   *
   * If the request is still queued at its deadline, it fails with `timeout` shortly afterwards. Once the request has
   * been executed, the deadline no longer applies: the node responds when the outcome is decided or when it loses
   * leadership.
   */
  submit(request: Request, respond: Respond): void
  /** Returns the node's status. Set `hash` to include a hash of the whole state, at the cost of reading every entry. */
  status(hash: boolean): Promise<NodeStatus>
  readonly callers?: ClientObserver
  /** The node's current load; undefined if it is not reported. */
  load?(): LoadStatus | undefined
  /**
   * Returns recent cluster events for operators. The events contain only information about nodes, so any access token
   * may read them.
   */
  recentEvents?(): RecentEvents
  /** Returns the node's monotonic time in ms. `Request.deadlineMs` uses the same clock. */
  nowMs(): number
  /**
   * The addresses of the members whose latency clients should measure and report. The cluster uses the reports to move
   * leadership close to its clients. Empty if that feature is off.
   */
  readonly measured?: readonly string[]
  /** The membership to report to clients; null or undefined if unknown. */
  readonly membership?: Membership | null
  /** Calls `changed` after each change of `membership`. */
  onMembership?(changed: () => void): void
  /** Forwards requests for clients that cannot reach the leader. Undefined if the node does not support forwarding. */
  readonly forwarder?: RequestForwarder | undefined
  /** Serves watches; undefined if the node does not support them. */
  readonly watches?: WatchService | undefined
  /** Serves reads of key ranges at a given revision (`RowsQuery`). Undefined if the node keeps no history. */
  readonly history?: History | undefined
  /** Resolves access tokens to rights. If null or undefined, access is unrestricted. */
  readonly gatekeeper?: Gatekeeper | null
  /** While true, new requests are rejected with the code `closed`. */
  readonly stopping: boolean
}

const EMPTY_PROGRAM = { type: 'program', text: '', parameters: new Map() } as const

/** Submits a client's request to the node. `passOn` is true if the client asked for forwarding to the leader. */
export function submitTo(handler: ApiHandler, request: Request, respond: Respond, passOn = false): void {
  const { kind } = request
  // Prefer the executor, because the history makes reads wait while this node is catching up.
  if (kind.type !== 'rows' || !(needsHistory(kind.query) || (kind.query.local && handler.history !== undefined)))
    return submitOrForward(handler, request, respond, passOn)
  const askRevision = (confirmed: Respond): void =>
    submitOrForward(handler, { ...request, kind: EMPTY_PROGRAM }, confirmed, passOn)
  // A response without rows tells the client that this node has no history.
  if (handler.history === undefined) return askRevision(respond)
  const confirm = (confirmed: Respond): void => {
    if (kind.query.revision > 0) return askRevision(confirmed)
    // The leader first deletes any overdue keys in the ranges.
    const query = { ...kind.query, needsHistory: true, limit: 0, count: false }
    submitOrForward(handler, { ...request, kind: { type: 'rows', query } }, confirmed, passOn)
  }
  serveRows(handler.history, handler.gatekeeper ?? null, request, kind.query, { confirm, respond })
}

function submitOrForward(handler: ApiHandler, request: Request, respond: Respond, passOn: boolean): void {
  const { forwarder } = handler
  if (forwarder !== undefined && (passOn || forwarder.forwardsRequests)) forwarder.forward(request, respond)
  else handler.submit(request, respond)
}
