import { LocalNode, type NodeReport } from '../../node/runtime/local.ts'
import { brand } from '../../proto/util/brand.ts'
import type { AdminTokens } from '../admin/administer.ts'
import type { Migrator } from '../admin/migration/migrate.ts'
import type { AdminModules } from '../admin/modules/modules.ts'
import type { ConnectOptions } from '../connect.ts'
import type { Database } from '../database.ts'

/** A node of an in-process cluster. Its methods may be called at any time. Overlapping calls run one after another. */
export interface ClusterNode {
  /** The node's `host:port` address. It is only an identifier, and no socket listens on it. */
  readonly address: string
  readonly isRunning: boolean
  /** Whether `isolate` has cut the node off from the others. */
  readonly isIsolated: boolean
  /**
   * Resolves with the node's status, or with null if the node is not running. With `hash: true`, the status includes a
   * hash of the node's entire state.
   */
  status(options?: { readonly hash?: boolean }): Promise<NodeReport | null>
  /**
   * Stops the node cleanly. A leader first hands off leadership, and pending requests are answered where possible. Does
   * nothing if the node is not running.
   */
  stop(): Promise<void>
  /**
   * Simulates a crash: the node's connections break immediately. Does nothing if the node is not running. Resolves when
   * the node's timers have finished, within about a second.
   *
   * In-memory storage loses its unsynced writes, like a disk in a power failure. If the node uses a directory or custom
   * storage, every completed write survives, because the operating system keeps running.
   */
  kill(): Promise<void>
  /**
   * Stops the node if it is running, then starts it with its existing data. If the data is missing, the node logs a
   * warning and stays idle until it is restarted with the data in place. If the data is permanently lost, replace the
   * node by calling `remove` and then `add`.
   *
   * Throws the same `DecreeError`s as `startCluster`. Also throws `closed` if the cluster is closed, and
   * `invalid_argument` if the node was removed.
   */
  restart(): Promise<void>
  /** Partitions the node from all other nodes until `heal`, even across restarts. Clients can still reach it. */
  isolate(): void
  /** Reconnects the node with every node that is not isolated. */
  heal(): void
}
/** Exported only for `instanceof` checks. Nodes are created by `startCluster` and `Cluster.add`. */
export const ClusterNode: abstract new (...args: never) => ClusterNode = LocalNode
brand(ClusterNode, 'ClusterNode')

/** An in-process cluster, created by `startCluster`. */
export interface Cluster extends AsyncDisposable, Migrator {
  /** All nodes that have not been removed, whether running or stopped. */
  readonly nodes: readonly ClusterNode[]
  /** Deploys, lists and removes stored modules. The methods are the same as those in `decree/admin`. */
  readonly modules: AdminModules
  /** Manages access tokens. They restrict only the connections that pass a `token` to `connect`. */
  readonly tokens: AdminTokens
  /**
   * Connects to the cluster. Retries, redirects and exactly-once execution work as with `connect` over the network.
   *
   * Throws `DecreeError`: `unreachable` if no node responds in time, `cancelled` if the signal is aborted, or `closed`
   * if the cluster is closed.
   */
  connect(options?: Omit<ConnectOptions, 'servers'>): Promise<Database>
  /**
   * Waits until the cluster has a leader that is not isolated, and returns that node.
   *
   * Throws `DecreeError`:
   *
   * - `invalid_argument` if `timeoutMs` is not positive.
   * - `timeout` if there is no such leader after `timeoutMs` (default 5,000).
   * - `closed` if the cluster is closed.
   */
  leader(options?: { readonly timeoutMs?: number }): Promise<ClusterNode>
  /**
   * Advances the cluster's clock, so that a test need not wait for keys to expire. Resolves when the expired keys have
   * been deleted. Call timeouts, elections and the process's clock are unaffected.
   *
   * Throws `DecreeError`:
   *
   * - `invalid_argument` if `ms` is negative, is not an integer, or exceeds ten years.
   * - `timeout` if the expired keys are not deleted within 30 seconds.
   * - `closed` if the cluster is closed.
   */
  advance(ms: number): Promise<void>
  /**
   * Stops the cluster's clock, and returns its time in ms since 1970. Only `advance` and `setClock` move it afterwards.
   * Throws `DecreeError` with the code `closed` if the cluster is closed.
   */
  stopClock(): number
  /**
   * Like `advance`, but moves the clock to `time` and stops it there. Throws `invalid_argument` if `time` is earlier than
   * the clock, or after the year 9999. To start in the past, pass the option `clock` to `startCluster`.
   */
  setClock(time: Date | number): Promise<void>
  /**
   * Starts a new node and makes it a member. Resolves when the change is complete. Membership changes run one at a
   * time.
   *
   * Throws `DecreeError`:
   *
   * - `invalid_argument` if the cluster already has 9 nodes, or if too few nodes are running to form a majority.
   * - `timeout` if the change is not complete after `timeoutMs` (default 10,000). The new node is then stopped.
   * - `closed` if the cluster is closed.
   */
  add(options?: { readonly timeoutMs?: number }): Promise<ClusterNode>
  /**
   * Removes a member, and stops it if it is running. Resolves when the change is complete. The node cannot be
   * restarted. Its directory, if any, is kept but no longer used.
   *
   * Throws `DecreeError`:
   *
   * - `invalid_argument` if `node` is the only member or is not in this cluster, or if too few of the remaining nodes
   *   are running to form a majority.
   * - `timeout` if the change is not complete after `timeoutMs` (default 10,000).
   * - `closed` if the cluster is closed.
   */
  remove(node: ClusterNode, options?: { readonly timeoutMs?: number }): Promise<void>
  /**
   * Closes all connections made by `connect` and stops the nodes, so that the process can exit. May be called
   * repeatedly.
   */
  close(): Promise<void>
}
