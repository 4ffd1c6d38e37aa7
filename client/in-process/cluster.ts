import { LocalNode, type NodeStatus } from '../../node/runtime/local.ts'
import type { AdminModules } from '../admin/modules/modules.ts'
import type { ConnectOptions } from '../connect.ts'
import type { Database } from '../database.ts'

/** One node of a cluster inside this process. Its methods may be called at any time and run one after the other. */
export interface ClusterNode {
  /** `host:port`. It identifies the node only; nothing listens there. */
  readonly address: string
  readonly isRunning: boolean
  /** Whether `isolate` has cut the node off from the others. */
  readonly isIsolated: boolean
  /** The node's status, or null if the node does not run. `hash: true` adds a hash of its whole state. */
  status(options?: { readonly hash?: boolean }): Promise<NodeStatus | null>
  /**
   * Stops the node cleanly: it hands over leadership if it leads, and responds to pending requests where it can. Does
   * nothing if the node does not run.
   */
  stop(): Promise<void>
  /**
   * Ends the node as a crash would: its connections break at once. Data in memory is cut back to what was synced; data
   * in a directory or a storage keeps every completed write, because the operating system goes on running. Does nothing if
   * the node does not run. Resolves when the node's timers have ended, within about a second.
   */
  kill(): Promise<void>
  /**
   * Starts the node on its existing data; stops it first if it runs. A node whose data was lost waits for it and logs a
   * warning. To replace it, `remove` the node and `add` another one.
   *
   * Throws `DecreeError` as `startCluster` does, `closed` if the cluster is closed, and `invalid_argument` if the node was
   * removed.
   */
  restart(): Promise<void>
  /** Cuts the node off from all other nodes until `heal`, also across restarts. Clients still reach it. */
  isolate(): void
  /** Reconnects the node with every node that is not isolated. */
  heal(): void
}
/** Only for `instanceof`: `startCluster` and `Cluster.add` make the nodes. */
export const ClusterNode: abstract new (...args: never) => ClusterNode = LocalNode

/** A cluster inside this process, made by `startCluster`. */
export interface Cluster extends AsyncDisposable {
  /** All nodes, running or not, without those that were removed. */
  readonly nodes: readonly ClusterNode[]
  /** Deploys, lists and removes stored modules, as in `decree/admin`. */
  readonly modules: AdminModules
  /**
   * Connects to the cluster. Retries, redirects and exactly-once execution work as with `connect` over the network.
   * Throws `DecreeError`: `unreachable` at the deadline, `cancelled`, `closed`.
   */
  connect(options?: Omit<ConnectOptions, 'servers'>): Promise<Database>
  /**
   * Returns the leader; waits until there is one. Isolated nodes do not count. Throws `DecreeError`: `timeout` after
   * `timeoutMs` (default 5,000), `invalid_argument` if `timeoutMs` is not above 0, `closed`.
   */
  leader(options?: { readonly timeoutMs?: number }): Promise<ClusterNode>
  /**
   * Sets the time of the cluster forward, so that a test need not wait for an expiry. Resolves when the keys that have
   * expired are deleted. Timeouts of calls, elections and the clock of the process go on as before.
   *
   * Throws `DecreeError`: `invalid_argument`; `timeout` if no node can delete keys within ten seconds; `closed`.
   */
  advance(ms: number): Promise<void>
  /**
   * Starts a new node and makes it a member. Resolves when the change is complete. Changes run one after the other.
   *
   * Throws `DecreeError`: `invalid_argument` if the cluster has 9 nodes already or no majority that runs; `timeout` if the
   * change is not complete after `timeoutMs` (default 10,000), and the new node is then stopped; `closed`.
   */
  add(options?: { readonly timeoutMs?: number }): Promise<ClusterNode>
  /**
   * Removes a member, running or not, and stops it. Resolves when the change is complete. The node cannot be started
   * again. Its directory, if it has one, stays and is not used any more.
   *
   * Throws `DecreeError`: `invalid_argument` for the last node, for a node that is not in this cluster, and if the other
   * nodes would have no majority that runs; `timeout` if the change is not complete after `timeoutMs` (default 10,000);
   * `closed`.
   */
  remove(node: ClusterNode, options?: { readonly timeoutMs?: number }): Promise<void>
  /**
   * Closes all connections made by `connect` and stops the nodes, so that the process can exit. May be called
   * repeatedly.
   */
  close(): Promise<void>
}
