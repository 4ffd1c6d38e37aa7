import { connectivityState } from '@grpc/grpc-js'
import { type LoadStatus, StoreClient } from '../../../proto/gen/decree/v1/store.ts'
import { OWN_CONNECTION_OPTIONS } from '../../limits.ts'
import { onAbort } from '../../session/cancellation.ts'
import { within } from '../../session/deadline.ts'
import { type Examination, examinationOf, findingsOf } from '../doctor/examine.ts'
import {
  type ClusterAccess,
  deduplicateNodes,
  fetchStatusWithClient,
  reportedAddresses,
  type ServerStatus,
} from '../fetch-status.ts'
import { activityBetween, type Interval, sumIntervals } from './interval.ts'

/** How long a polling round waits for responses. If a node takes longer, its previous response is used. */
const ROUND_MS = 800

/** A node's state as of its last response. */
export interface NodeSample {
  readonly server: ServerStatus
  /** The node's activity between its last two responses. Null if the activity is unknown. */
  readonly interval: Interval | null
  /** The response before the last one. */
  readonly before?: ServerStatus | undefined
}

interface PolledNode extends NodeSample {
  readonly load: LoadStatus | undefined
  /** When the last request was sent. All times come from `performance.now()`. */
  readonly askedMs: number
  /** When the node stopped responding. Null if it is responding or has never responded. */
  readonly lostMs: number | null
  /** The request in flight. */
  readonly pending: Promise<void> | null
}

/** Returns the cluster's activity, or null if the leader's activity is unknown. */
export function clusterInterval(nodes: readonly NodeSample[]): Interval | null {
  const isUnknown = nodes.some(({ server, interval }) => {
    return server.reached && server.status.role === 'leader' && interval === null
  })
  const intervals = nodes.flatMap(({ interval }) => interval ?? [])
  return isUnknown || intervals.length === 0 ? null : sumIntervals(intervals)
}

/** Returns the findings of `doctor`, except for those about indexes and backups. */
export function findingsAmong(nodes: readonly NodeSample[]): Examination['findings'] {
  const servers = nodes.map(({ server }) => server)
  const before = nodes.map(({ server, before = server }) => before)
  return examinationOf(servers, findingsOf({ servers, before })).findings
}

/** Polls the nodes of a cluster and follows membership changes. */
export class ClusterPoller {
  readonly #access: ClusterAccess
  readonly #timeoutMs: number | undefined
  readonly #nodes = new Map<string, PolledNode>()
  /** The connections to the nodes that have responded. */
  readonly #clients = new Map<string, StoreClient>()
  #onBroken: () => void = () => undefined
  #broken: Promise<void> = new Promise(() => undefined)

  /** `timeoutMs` applies to each request. Aborting `access.signal` closes the connections. */
  constructor(access: ClusterAccess, timeoutMs?: number) {
    this.#access = access
    this.#timeoutMs = timeoutMs
    if (access.signal === undefined) return
    onAbort(access.signal, () => {
      for (const [address, client] of this.#clients) this.#drop(address, client)
    })
  }

  /** Resolves when a connection breaks, e.g. because a node exited. Each polling round creates a new promise. */
  get broken(): Promise<void> {
    return this.#broken
  }

  /** Polls all nodes and waits a limited time for their responses. */
  async round(): Promise<void> {
    this.#broken = new Promise((resolve) => {
      this.#onBroken = resolve
    })
    const members = [...this.#nodes.values()].flatMap(({ server }) =>
      server.reached ? reportedAddresses(server.status) : [],
    )
    const addresses = new Set([...this.#access.servers, ...members])
    for (const address of this.#nodes.keys()) if (!addresses.has(address)) this.#nodes.delete(address)
    for (const [address, client] of this.#clients) if (!addresses.has(address)) this.#drop(address, client)
    const asked = Promise.all([...addresses].map((address) => this.#poll(address)))
    await within(ROUND_MS, asked)
  }

  /** The latest sample for each known node, sorted by address. */
  get nodes(): readonly NodeSample[] {
    const servers = deduplicateNodes([...this.#nodes.values()].map(({ server }) => server))
    return servers
      .flatMap(({ address }) => this.#nodes.get(address) ?? [])
      .map((node) => ({ ...node, server: this.#withoutExitedPeers(node) }))
      .sort((a, b) => (a.server.address < b.server.address ? -1 : 1))
  }

  /**
   * Returns a node's status without the peers that are known to have exited. The node itself may not have noticed yet
   * that they are gone.
   */
  #withoutExitedPeers({ server, askedMs }: PolledNode): ServerStatus {
    if (!server.reached) return server
    const peers = server.status.peers.filter(({ address, silentMs = 0 }) => {
      const { server: peer, lostMs = null } = this.#nodes.get(address) ?? {}
      const hasEnded = peer?.reached === false && peer.isStopped === true
      return !hasEnded || lostMs === null || askedMs - silentMs > lostMs
    })
    return { ...server, status: { ...server.status, peers } }
  }

  /** Polls a node, and then any previously unknown nodes that it reports. */
  #poll(address: string): Promise<void> {
    const last = this.#nodes.get(address)
    const pending = last?.pending ?? this.#fetchStatus(address, last?.load)
    const server = { address, reached: false, why: 'no answer yet' } as const
    const unasked = { server, load: undefined, interval: null, askedMs: 0, lostMs: null }
    this.#nodes.set(address, { ...(last ?? unasked), pending })
    return pending
  }

  async #fetchStatus(address: string, before: LoadStatus | undefined): Promise<void> {
    const askedMs = performance.now()
    const client =
      this.#clients.get(address) ?? new StoreClient(address, this.#access.credentials, OWN_CONNECTION_OPTIONS)
    const server = await fetchStatusWithClient(
      client,
      address,
      { load: true, timeoutMs: this.#timeoutMs },
      this.#access.signal,
    )
    const isOpen = client.getChannel().getConnectivityState(false) === connectivityState.READY
    if (server.reached && isOpen && this.#access.signal?.aborted !== true) this.#keep(address, client)
    else this.#drop(address, client)
    const load = server.reached ? server.status.load : undefined
    const interval = before === undefined || load === undefined ? null : activityBetween(before, load)
    const last = this.#nodes.get(address)
    const lostMs = server.reached ? null : last?.server.reached ? performance.now() : (last?.lostMs ?? null)
    this.#nodes.set(address, { server, before: last?.server, load, interval, pending: null, askedMs, lostMs })
    if (!server.reached) return
    const named = reportedAddresses(server.status).filter((node) => !this.#nodes.has(node))
    await Promise.all(named.map((node) => this.#poll(node)))
  }

  #keep(address: string, client: StoreClient): void {
    if (this.#clients.has(address)) return
    this.#clients.set(address, client)
    client.getChannel().watchConnectivityState(connectivityState.READY, Number.POSITIVE_INFINITY, () => {
      this.#drop(address, client)
      this.#onBroken()
    })
  }

  /** Discards the connection, so that the next request opens a new one instead of waiting for the reconnect backoff. */
  #drop(address: string, client: StoreClient): void {
    if (this.#clients.get(address) === client) this.#clients.delete(address)
    client.close()
  }
}
