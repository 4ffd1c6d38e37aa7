import '../proto/transport/load-grpc.ts'

import { join } from 'node:path'
import { createMemoryNetwork, type DataLocation, type Log, type Network, type Storage } from '../node/runtime/local.ts'
import { hostOf } from '../proto/transport/address.ts'
import { disableFastApiCalls } from '../proto/util/platform.ts'
import { checkOptions, describeArgument, invalid } from './arguments.ts'
import { addressesIn, addressOf, SINGLE_NODE_ADDRESS, storedMembers } from './in-process/addresses.ts'
import { type EmbeddedDatabase, openOwned } from './in-process/channel.ts'
import type { Cluster } from './in-process/cluster.ts'
import { LocalCluster, NODES_MAX, SILENT, START_MS, startSingleNode } from './in-process/local-cluster.ts'
import { checkComponent, checkComponents } from './in-process/parts.ts'
import type { NoteWarningsOption } from './program/note-warnings.ts'
import type { CallTimeoutOption } from './session/connection.ts'

export type { Log, Network, NodeReport as NodeStatus, Storage } from '../node/runtime/local.ts'
export type { EmbeddedDatabase } from './in-process/channel.ts'
export { type Cluster, ClusterNode } from './in-process/cluster.ts'
export { readModule } from './program/module-files.ts'

/** Options for `startCluster`. */
export interface ClusterOptions {
  /**
   * Number of nodes in a new cluster, 1 to 9. Default 3. The cluster works while a majority of the nodes are running
   * and can reach each other. This option is ignored when you restart a cluster whose membership has changed: that
   * cluster keeps its current members.
   */
  readonly nodes?: number
  /**
   * Directory for the data, with one subdirectory per node. Missing directories are created. Default: in memory.
   * In-memory data survives node stops and crashes, but is lost when the cluster closes.
   */
  readonly directory?: string
  /**
   * Returns custom storage to use instead of `directory`. This function is called once per node with the node's
   * address, such as `node-1:50051`.
   */
  readonly storage?: (address: string) => Storage
  /** The network between the nodes. Default: in memory. */
  readonly network?: Network
  /**
   * How many milliseconds each leader serves before it hands off to another node. If 0, a node stays the leader until
   * it fails. Default 5,000.
   */
  readonly rotateMs?: number
  /**
   * Whether the nodes keep recent history (up to five minutes or 64 MiB), which the `at` and `previous` options
   * require. Default false.
   */
  readonly history?: boolean
  /**
   * Starts with the clock stopped at this time, in the years 1970 to 9999. It must not be earlier than any stored data.
   * Default: the clock follows `Date.now()`. See `Cluster.stopClock`.
   */
  readonly clock?: Date | number
  /** `startCluster` fails if no leader is elected within this many milliseconds. Default 10,000. */
  readonly timeoutMs?: number
  /** Receives the nodes' log messages. By default they are discarded. */
  readonly log?: Log
}

/** Options for `openLocal`. */
export interface LocalOptions
  extends Pick<ClusterOptions, 'history' | 'log' | 'timeoutMs'>,
    NoteWarningsOption,
    CallTimeoutOption {
  /** Directory for the data; created if missing. Only one process at a time can open it. Default: in memory. */
  readonly directory?: string
  /** Custom storage to use instead of a directory. */
  readonly storage?: Storage
}

const ROTATE_MS = 5_000
const NODE_OPTIONS = { directory: true, storage: true, history: true, timeoutMs: true, log: true } as const

/**
 * Starts a cluster inside this process, for tests. The nodes are real, but communicate in memory instead of through
 * sockets. Resolves once a leader is elected. A running cluster keeps the process alive, so close the cluster when you
 * are done, either with `close` or with `await using`.
 *
 * Throws `DecreeError`:
 * - `invalid_argument` if an option is invalid, or if the directory is unusable or in use.
 * - `version_mismatch` if the data was written by a later release.
 * - `timeout` if no leader is elected in time.
 * - `internal` if the data is corrupt or a disk write fails.
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  checkOptions(options, { ...NODE_OPTIONS, nodes: true, network: true, rotateMs: true, clock: true })
  const { nodes = 3, directory, storage, rotateMs = ROTATE_MS, timeoutMs = START_MS, log = SILENT } = options
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > NODES_MAX) {
    throw invalid(`nodes is ${describeArgument(nodes)}; it must be a whole number from 1 to ${NODES_MAX}`)
  }
  if (!(rotateMs >= 0 && rotateMs < Number.POSITIVE_INFINITY)) {
    throw invalid(`rotateMs is ${rotateMs}; it must be 0 or a time in milliseconds`)
  }
  rejectDirectoryWithStorage(options)
  checkComponents({ network: options.network })
  if (storage !== undefined && typeof storage !== 'function') {
    throw invalid('storage must be a function from an address to a storage')
  }
  disableFastApiCalls()
  const places = new Map<string, DataLocation>()
  const placeOf = (address: string): DataLocation => {
    const place = places.get(address) ?? placeIn(options, address)
    places.set(address, place)
    return place
  }
  const initial = Array.from({ length: nodes }, (_, index) => addressOf(index + 1))
  const used = directory === undefined ? initial : addressesIn(directory)
  const isStored = directory !== undefined || storage !== undefined
  const addresses = isStored ? ((await storedMembers(used, placeOf, storage !== undefined)) ?? initial) : initial
  // A new node must not reuse the address of a removed node, whose data may still exist. With a data directory, `used`
  // already includes those addresses. With custom storage, we have to check each new address for existing data.
  const isUsed = async (address: string) =>
    storage !== undefined && (await storedMembers([address], placeOf, false)) !== null
  const { network = createMemoryNetwork(), history = false, clock } = options
  return LocalCluster.start({ addresses, network, placeOf, rotateMs, history, log, clock, used, isUsed }, timeoutMs)
}

function placeIn({ storage, directory }: ClusterOptions, address: string): DataLocation {
  if (storage === undefined) return directory === undefined ? null : join(directory, hostOf(address))
  const place = storage(address)
  checkComponent('storage', place, `the storage for ${address}`)
  return place
}

/**
 * Opens an embedded database in this process. The database has the same API as a connection to a cluster, but runs a
 * single node and uses no network. The data is kept in memory or stored durably in a directory. Closing the database
 * stops the node.
 *
 * Throws the same `DecreeError` codes as `startCluster`.
 */
export async function openLocal(options: LocalOptions = {}): Promise<EmbeddedDatabase> {
  checkOptions(options, { ...NODE_OPTIONS, noteWarnings: true, callTimeoutMs: true })
  rejectDirectoryWithStorage(options)
  checkComponents({ storage: options.storage })
  const { directory, storage, noteWarnings, callTimeoutMs } = options
  const cluster = await startSingleNode(storage ?? directory ?? null, options)
  const connecting = { servers: SINGLE_NODE_ADDRESS, noteWarnings, callTimeoutMs }
  return openOwned(connecting, cluster.dial, cluster.modules, () => cluster.close())
}

function rejectDirectoryWithStorage({
  directory,
  storage,
}: {
  readonly directory?: string
  readonly storage?: unknown
}): void {
  if (directory === undefined || storage === undefined) return
  throw invalid('directory and storage cannot be used together')
}
