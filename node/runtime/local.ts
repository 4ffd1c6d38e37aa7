import { reasonOf } from '../../proto/util/reason.ts'
import { InProcessServer, type NodeReport } from '../api/index.ts'
import { salvageAdvice } from '../backup.ts'
import { connectPeers, type DividedNetwork, type NetworkPeers } from '../peer/index.ts'
import { TICK_MS } from '../shared/tick.ts'
import {
  createMemoryDisk,
  damageIn,
  markDamaged,
  openDiskStore,
  openMemoryStore,
  openStore,
  type Storage,
  type Store,
  StoreError,
} from '../store/index.ts'
import { localForwarder } from './local-forwarder.ts'
import { type Log, Node } from './node.ts'

// Entry point for in-process nodes. This is the only module in `node/` that `client/local.ts` imports.
export { decodeTokenRequest, decodeTokenUpdate, type InProcessServer, type NodeReport } from '../api/index.ts'
export { salvageBackup } from '../backup.ts'
export type { TokenRequest } from '../exec/index.ts'
export { createMemoryNetwork, DividedNetwork, type Network } from '../peer/index.ts'
export { hasData, hasOldData, type Storage, StoreError } from '../store/index.ts'
export { DirectoryRestore } from './directory-restore.ts'
export type { Log } from './node.ts'

/**
 * Where a node keeps its data: a directory path, a custom `Storage`, or null for memory. In-memory data is preserved
 * when the node is stopped or a crash is simulated.
 */
export type DataLocation = string | Storage | null

export interface LocalNodeOptions {
  readonly address: string
  /** Returns the addresses of all nodes of the cluster. */
  readonly addresses: () => readonly string[]
  readonly nodeAt: (address: string) => LocalNode | undefined
  readonly network: DividedNetwork
  readonly place: DataLocation
  /** Leader rotation interval, in ms. 0 disables rotation. */
  readonly rotateMs: number
  /** Whether the node keeps a history of recent changes. */
  readonly history: boolean
  readonly log: Log
  /** Returns the cluster's wall-clock time, in ms since 1970. */
  readonly wallClockMs: () => number
  /** Throws if starting the node is no longer allowed. */
  readonly checkStart: () => void
  /** Converts a startup failure into the error that is reported to the caller. */
  readonly startError: (error: unknown) => Error
}

/**
 * Returns the cluster configuration stored in `place`: the members' addresses, and a version that increases with each
 * change. Returns null if there is no configuration yet. Set `isAlone` for a single-node cluster, so that an error
 * about damaged data suggests the right remedy.
 */
export async function readStoredMembers(
  place: DataLocation,
  isAlone: boolean,
): Promise<{ readonly version: number; readonly addresses: readonly string[] } | null> {
  if (place === null) return null
  const store = await openStoreAt(place, isAlone)
  const { config } = store.restored
  await store.close()
  return config === null ? null : { version: config.version, addresses: config.members.map(({ address }) => address) }
}

/** Opens a node's store. If the data directory is damaged, throws an error that explains how to recover. */
async function openStoreAt(place: string | Storage, isAlone: boolean): Promise<Store> {
  if (typeof place !== 'string') return openStore(place)
  try {
    return await openDiskStore(place)
  } catch (error) {
    const damage = damageIn(error)
    if (damage === null) throw error
    const remedy = isAlone
      ? 'restore a backup into a new directory'
      : 'delete this directory, then remove this node and add another one'
    const salvage = isAlone ? ` ${salvageAdvice(place)}` : ''
    throw new StoreError('corrupt', `${damage.replace(/\.$/, '')}; ${remedy}.${salvage}`, error)
  }
}

/** An in-process node. Its public interface is documented on `ClusterNode` in client/in-process/cluster.ts. */
export class LocalNode {
  /** The node's `host:port`. This is only an identifier: no socket listens on it. */
  readonly address: string
  readonly #options: LocalNodeOptions
  readonly #openStore: () => Promise<Store>
  /** Simulates a crash by discarding the writes that are not yet durable. */
  readonly #crashDisk: () => void
  #run: Run | null = null
  #stopReason = 'it was not started'
  /** Serializes starts and stops. */
  #lastOperation: Promise<void> = Promise.resolve()

  constructor(options: LocalNodeOptions) {
    const { address, addresses, place } = options
    this.address = address
    this.#options = options
    const disk = createMemoryDisk()
    this.#openStore = () => (place === null ? openMemoryStore(disk) : openStoreAt(place, addresses().length === 1))
    this.#crashDisk = () => disk.crash()
  }

  get isRunning(): boolean {
    return this.#run !== null
  }

  get isIsolated(): boolean {
    return this.#options.network.isIsolated(this.address)
  }

  /** The underlying `Node`, or null if it is not running. */
  get running(): Node | null {
    return this.#run?.node ?? null
  }

  /**
   * Whether the node has caught up to `timeMs` and deleted every key that expired by then. The in-process cluster polls
   * this after it moves its clock forward.
   */
  hasSettled(timeMs: number): boolean {
    return this.#run?.hasSettled(timeMs) ?? false
  }

  /** The server for the node's clients, or a string that explains why the node is not running. */
  get server(): InProcessServer | string {
    return this.#run?.server ?? this.#stopReason
  }

  async status(options: { readonly hash?: boolean } = {}): Promise<NodeReport | null> {
    const run = this.#run
    if (run === null) return null
    const status = run.node.status(options.hash ?? false).catch((error: unknown) => {
      if (this.#run !== run) return null
      throw error
    })
    // Stop waiting if the node stops, because `status` may never settle after a simulated disk crash.
    return Promise.race([status, run.ended])
  }

  stop(): Promise<void> {
    return this.#serialize(async () => this.#detachRun('it was stopped')?.stop())
  }

  kill(): Promise<void> {
    return this.#serialize(async () => {
      const run = this.#detachRun('it was killed')
      if (run === null) return
      this.#crashDisk()
      await run.crash('the node was killed')
    })
  }

  restart(): Promise<void> {
    return this.#start(false)
  }

  /** Starts a node that has no data yet and joins it to the cluster. */
  join(): Promise<void> {
    return this.#start(true)
  }

  isolate(): void {
    this.#options.network.isolate(this.address)
  }

  heal(): void {
    this.#options.network.heal(this.address)
  }

  async #start(joins: boolean): Promise<void> {
    this.#options.checkStart()
    try {
      await this.#serialize(async () => {
        await this.#detachRun('it was stopped')?.stop()
        this.#run = await this.#startRun(await this.#openStore(), joins)
      })
    } catch (error) {
      throw this.#options.startError(error)
    }
  }

  async #startRun(store: Store, joins: boolean): Promise<Run> {
    const { address, addresses, network, rotateMs, history, log, wallClockMs } = this.#options
    let connected: NetworkPeers | null = null
    let run: Run | null = null
    try {
      connected = await connectPeers(network, address)
      const node = await Node.start({
        address,
        addresses: addresses(),
        preloadsTimeZones: addresses().length > 1,
        joins,
        store,
        peers: connected.peers,
        log,
        wallClockMs,
        sharesClock: true,
        core: { rotateTicks: Math.ceil(rotateMs / TICK_MS), extensionsMax: 0 },
        history: history ? {} : undefined,
        onFatal: (why, error, isRemoved) => {
          if (isRemoved) this.#onRemoved(() => run)
          else this.#onFailed(() => run, why, error)
        },
      })
      run = createRun(node, store, connected, (peer) => this.#reach(peer))
      return run
    } catch (error) {
      await connected?.close()
      await store.close()
      throw error
    }
  }

  #reach(address: string): Node | null {
    const peer = this.#options.nodeAt(address)
    return peer === undefined || peer.isIsolated || this.isIsolated ? null : peer.running
  }

  #serialize(act: () => Promise<void>): Promise<void> {
    const done = this.#lastOperation.then(act)
    this.#lastOperation = done.catch(() => {})
    return done
  }

  /**
   * Marks the node as stopped, with `why` as the reason. Returns the running instance for the caller to shut down, or
   * null if there is none.
   */
  #detachRun(why: string): Run | null {
    const run = this.#run
    if (run === null) return null
    this.#run = null
    this.#stopReason = why
    return run
  }

  /**
   * Called when the node is removed from the cluster. The node stops, and its clients move to the remaining members.
   */
  #onRemoved(run: () => Run | null): void {
    const { log } = this.#options
    log.info({}, `${this.address} was removed from the cluster`)
    const stopped = this.#serialize(async () => {
      if (run() === this.#run) await this.#detachRun('it was removed from the cluster')?.stop()
    })
    stopped.catch((err: unknown) => log.error({ err }, 'a removed node cannot be stopped'))
  }

  /** Called when the node has failed. Reports the reason to its clients and releases its resources. */
  #onFailed(run: () => Run | null, why: string, error: unknown): void {
    const { log, place } = this.#options
    log.error({ err: error }, why)
    const damage = damageIn(error)
    const cause = error === undefined ? why : `${why}: ${reasonOf(error)}`
    const released = this.#serialize(async () => {
      if (damage !== null && typeof place === 'string') markDamaged(place, damage)
      if (run() === this.#run) await this.#detachRun(cause)?.crash(cause)
    })
    released.catch((err: unknown) => log.error({ err }, 'could not release the resources of a failed node'))
  }
}

/** One run of a node, from start to stop or crash. */
type Run = ReturnType<typeof createRun>

function createRun(node: Node, store: Store, peers: NetworkPeers, reach: (address: string) => Node | null) {
  const server = new InProcessServer(node, localForwarder(node, reach))
  let end: () => void = () => {}
  /** Resolves when the node has stopped or crashed. */
  const ended = new Promise<null>((resolve) => {
    end = () => resolve(null)
  })
  return {
    node,
    server,
    ended,
    hasSettled: (timeMs: number): boolean => {
      if (node.lagSlots > 0 && store.view.timeMs < timeMs) return false
      for (const _ of store.view.expiring(timeMs)) return false
      return true
    },
    /**
     * Stops the node gracefully. Before a client's session closes, the node answers or redirects all of that client's
     * pending requests.
     */
    stop: async (): Promise<void> => {
      server.close()
      // Close the store explicitly, because `node.stop` leaves it open if the node has failed.
      await node.stop().finally(() => store.close())
      end()
      await server.over()
    },
    /** Disconnects the node immediately, and resolves when all its resources are released. */
    crash: async (why: string): Promise<void> => {
      end()
      const disconnected = peers.close()
      server.break(why)
      await Promise.all([disconnected, node.stop()]).finally(() => store.close())
    },
  }
}
