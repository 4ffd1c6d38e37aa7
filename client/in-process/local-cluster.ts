import { setTimeout as pause } from 'node:timers/promises'
import { isDate } from 'node:util/types'
import {
  createMemoryNetwork,
  type DataLocation,
  DividedNetwork,
  LocalNode,
  type Log,
  type Network,
} from '../../node/runtime/local.ts'
import { disableFastApiCalls } from '../../proto/util/platform.ts'
import { tokenFrom } from '../access.ts'
import type { WithSession } from '../admin/background.ts'
import { createMigrator } from '../admin/migration/migrate.ts'
import type { AdminModules } from '../admin/modules/modules.ts'
import { modulesInProcess } from '../admin/modules/transports.ts'
import { checkOptions, describeArgument, invalid } from '../arguments.ts'
import { CONNECT_OPTIONS, type ConnectOptions, connectSession } from '../connect.ts'
import { Database } from '../database.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import type { Dial } from '../session/channel.ts'
import type { Session } from '../session/session.ts'
import { addressOf, numberOf, SINGLE_NODE_ADDRESS } from './addresses.ts'
import { localChannel } from './channel.ts'
import type { Cluster, ClusterNode } from './cluster.ts'
import { startError } from './start-error.ts'
import { tokensInProcess } from './tokens.ts'

/** Maximum number of nodes. */
export const NODES_MAX = 9
/** The polling interval while waiting for a leader. */
const POLL_MS = 5

/** The default timeout for electing the first leader. */
export const START_MS = 10_000
export const SILENT: Log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }
/** The default timeout for a membership change. */
const CHANGE_TIMEOUT_MS = 10_000
/** `advance` may have to wait for an election, and then for the 10 s during which no key expires after an outage. */
const ADVANCE_TIMEOUT_MS = 30_000
/** How far one call to `advance` may move the clock: 3,650 days, just under the maximum TTL of a key. */
const ADVANCE_MS_MAX = 315_360_000_000
const TIME_MS_MAX = Date.parse('9999-12-31T23:59:59.999Z')

interface LocalClusterOptions {
  /** The addresses of the existing nodes, or of a new cluster's initial members. */
  readonly addresses: readonly string[]
  readonly network: Network
  /** Returns the location of a node's data. */
  readonly placeOf: (address: string) => DataLocation
  /** How long a node leads before it hands off leadership, in ms. 0 disables rotation. */
  readonly rotateMs: number
  readonly history: boolean
  readonly log: Log
  /** If set, the clock starts stopped at this time. */
  readonly clock?: Date | number | undefined
  /** The addresses of former nodes. New nodes must not use these addresses, because the old data may still exist. */
  readonly used?: readonly string[]
  /** Whether the storage for this address still holds a former node's data. The `used` list can be incomplete. */
  readonly isUsed?: (address: string) => Promise<boolean>
}

export class LocalCluster implements Cluster {
  readonly #options: LocalClusterOptions
  readonly #network: DividedNetwork
  readonly #nodes = new Map<string, LocalNode>()
  readonly #databases = new Set<Database>()
  /** The highest node number used so far. */
  #lastNodeNumber: number
  /** The latest membership change. The next change waits for this promise, so that changes run one at a time. */
  #pendingChange: Promise<unknown> = Promise.resolve()
  #closing: Promise<void> | null = null
  /** How far the nodes' clocks are ahead of the system clock. */
  #aheadMs = 0
  /** The time on the nodes' clocks, if they have been stopped. */
  #stoppedMs: number | undefined

  /** Starts the nodes and waits until a leader is elected. Throws a `DecreeError` on failure. */
  static async start(options: LocalClusterOptions, timeoutMs: number): Promise<LocalCluster> {
    const cluster = new LocalCluster(options)
    try {
      await Promise.all(cluster.nodes.map((node) => node.restart()))
      await cluster.leader({ timeoutMs })
      // This fails if the stored data is newer.
      if (options.clock !== undefined) await cluster.setClock(options.clock)
      return cluster
    } catch (error) {
      await cluster.close()
      throw error
    }
  }

  private constructor(options: LocalClusterOptions) {
    const { addresses, network, used = [] } = options
    this.#options = options
    this.#stoppedMs = options.clock === undefined ? undefined : checkTime(options.clock)
    this.#network = new DividedNetwork(network)
    this.#lastNodeNumber = Math.max(...[...used, ...addresses].map(numberOf))
    for (const address of addresses) this.#createNode(address)
  }

  get nodes(): readonly LocalNode[] {
    return [...this.#nodes.values()]
  }

  async connect(options: Omit<ConnectOptions, 'servers'> = {}): Promise<Database> {
    checkOptions(options, CONNECT_OPTIONS)
    if (this.#closing !== null) throw closedError()
    const servers = [...this.#nodes.keys()]
    const token = typeof options.token === 'function' ? await tokenFrom(options.token) : options.token
    const session = await connectSession({ ...options, servers }, undefined, this.#dialWith(token))
    const database = this.#track(session, options)
    // The cluster may have been closed while we were connecting.
    if (this.#closing !== null) await database.close()
    return database
  }

  async leader(options: { readonly timeoutMs?: number } = {}): Promise<LocalNode> {
    checkOptions(options, { timeoutMs: true })
    return this.#waitForLeader(deadlineOf(options, LIMITS.timeoutMs))
  }

  async #waitForLeader({ timeoutMs, endMs }: OperationDeadline): Promise<LocalNode> {
    for (;;) {
      if (this.#closing !== null) throw closedError()
      const candidates = await Promise.all(this.nodes.map(async (node) => ({ node, status: await node.status() })))
      const leading = candidates.filter(({ node, status }) => status?.role === 'leader' && !node.isIsolated)
      // If two nodes claim to lead, the one with the higher ballot was elected later.
      const [first] = leading.sort((a, b) => (b.status?.ballot ?? 0) - (a.status?.ballot ?? 0))
      if (first !== undefined) return first.node
      if (performance.now() > endMs) throw new DecreeError('timeout', `there is no leader after ${timeoutMs} ms`)
      await pause(POLL_MS)
    }
  }

  /**
   * Polls the leader until `isDone` returns true. Throws a `timeout` error if the deadline passes first. `state` is the
   * start of the error message, for example "the membership change is not complete".
   */
  async #pollUntil(
    end: OperationDeadline,
    state: string,
    isDone: (leader: LocalNode) => boolean | Promise<boolean>,
  ): Promise<void> {
    while (!(await isDone(await this.#waitForLeader(end)))) {
      if (performance.now() > end.endMs) throw new DecreeError('timeout', `${state} after ${end.timeoutMs} ms`)
      await pause(POLL_MS)
    }
  }

  async advance(ms: number): Promise<void> {
    if (!Number.isSafeInteger(ms) || ms < 0 || ms > ADVANCE_MS_MAX) {
      const given = `advance was called with ${describeArgument(ms)}`
      throw invalid(`${given}; it takes whole milliseconds, from 0 to ${ADVANCE_MS_MAX}`)
    }
    await this.#moveClock(this.#readClock() + ms)
  }

  stopClock(): number {
    const timeMs = this.#readClock()
    this.#skipTo(timeMs)
    this.#stoppedMs = timeMs
    return timeMs
  }

  async setClock(time: Date | number): Promise<void> {
    const timeMs = checkTime(time)
    const currentMs = this.#readClock()
    if (timeMs < currentMs) {
      const current = new Date(currentMs).toISOString()
      throw invalid(`the clock cannot go back from ${current}; start a new cluster with the option clock`)
    }
    // A running clock may have passed `timeMs` by now.
    this.#stoppedMs ??= Math.min(this.#timeMs(), currentMs)
    await this.#moveClock(timeMs)
  }

  /** Returns the cluster's time. The nodes can be ahead of their clock, if their data is newer or `Date` has gone back. */
  #readClock(): number {
    if (this.#closing !== null) throw closedError()
    return Math.max(...this.nodes.map(({ running }) => running?.engine.readTime() ?? 0), this.#timeMs())
  }

  #skipTo(timeMs: number): void {
    const ms = Math.max(0, timeMs - this.#timeMs())
    if (this.#stoppedMs === undefined) this.#aheadMs += ms
    else this.#stoppedMs += ms
    for (const { running } of this.nodes) running?.engine.time.advance(ms)
  }

  async #moveClock(timeMs: number): Promise<void> {
    this.#skipTo(timeMs)
    const state = 'some expired keys have not been deleted'
    await this.#pollUntil(deadlineOf({}, ADVANCE_TIMEOUT_MS), state, (leader) => leader.hasSettled(timeMs))
  }

  async add(options: { readonly timeoutMs?: number } = {}): Promise<LocalNode> {
    checkOptions(options, { timeoutMs: true })
    return this.#enqueueChange(async () => {
      if (this.#nodes.size >= NODES_MAX) {
        throw invalid(`the cluster already has ${NODES_MAX} nodes, which is the maximum`)
      }
      checkMajority(this.nodes, 'the cluster has no majority')
      const end = deadlineOf(options, CHANGE_TIMEOUT_MS)
      await this.#waitForLeader(end)
      const address = await this.#newAddress()
      const node = this.#createNode(address)
      try {
        await node.join()
        await this.#waitForMembership(end, address, true)
        return node
      } catch (error) {
        // Cancel the membership change, so that the cluster does not keep waiting for the new node.
        for (const { running } of this.nodes) running?.administration.changeMembers({ type: 'remove', address })
        await this.#discardNode(node)
        throw error
      }
    })
  }

  async remove(node: ClusterNode, options: { readonly timeoutMs?: number } = {}): Promise<void> {
    checkOptions(options, { timeoutMs: true })
    return this.#enqueueChange(async () => {
      if (!(node instanceof LocalNode) || this.#nodes.get(node.address) !== node) {
        const name = node instanceof LocalNode ? node.address : 'the argument of remove'
        throw invalid(`${name} is not a node of this cluster`)
      }
      const { address } = node
      if (this.#nodes.size === 1) {
        throw invalid(`${address} is the only node; add another one first`)
      }
      const others = this.nodes.filter((other) => other !== node)
      checkMajority(others, `without ${address}, the cluster would have no majority`)
      const end = deadlineOf(options, CHANGE_TIMEOUT_MS)
      await this.#pollUntil(end, `${address} has not been removed`, ({ running }) => {
        const response = running?.administration.changeMembers({ type: 'remove', address })
        if (response?.temporary === false && response.why !== '') throw invalid(response.why)
        return response?.why === ''
      })
      await this.#waitForMembership(end, address, false)
      await this.#discardNode(node)
    })
  }

  /**
   * Waits until the node at `address` has joined the cluster (if `isMember` is true) or left it. The change counts as
   * complete once the new set of members has decided at least one slot.
   */
  #waitForMembership(end: OperationDeadline, address: string, isMember: boolean): Promise<void> {
    return this.#pollUntil(end, 'the membership change is not complete', async (leader) => {
      const status = await leader.status()
      const isIncluded = status?.members.some((member) => member.address === address)
      return status?.change === null && status.areMembersSettled && isIncluded === isMember
    })
  }

  /** Returns an unused node address. Addresses are never reused, because a former node's data may still exist. */
  async #newAddress(): Promise<string> {
    for (;;) {
      this.#lastNodeNumber += 1
      const address = addressOf(this.#lastNodeNumber)
      if ((await this.#options.isUsed?.(address)) !== true) return address
    }
  }

  #enqueueChange<T>(change: () => Promise<T>): Promise<T> {
    const done = this.#pendingChange.then(() => {
      if (this.#closing !== null) throw closedError()
      return change()
    })
    this.#pendingChange = done.catch(() => {})
    return done
  }

  #createNode(address: string): LocalNode {
    const { placeOf, rotateMs, history, log } = this.#options
    const node: LocalNode = new LocalNode({
      address,
      addresses: () => [...this.#nodes.keys()],
      nodeAt: (peer) => this.#nodes.get(peer),
      network: this.#network,
      place: placeOf(address),
      rotateMs,
      history,
      log,
      wallClockMs: this.#timeMs,
      checkStart: () => {
        if (this.#closing !== null) throw closedError()
        if (this.#nodes.get(address) === node) return
        throw invalid(`${address} was removed from the cluster; add a new node instead`)
      },
      startError,
    })
    this.#nodes.set(address, node)
    return node
  }

  async #discardNode(node: LocalNode): Promise<void> {
    this.#nodes.delete(node.address)
    await node.stop()
    node.heal()
  }

  /** The nodes' clock, in ms since 1970. */
  readonly #timeMs = (): number => this.#stoppedMs ?? Date.now() + this.#aheadMs

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    // Wait for any membership change in progress. It stops as soon as it notices that the cluster is closing.
    await this.#pendingChange
    // The caller may delete the data directories next. So wait for all connections and nodes, even if one fails to
    // close.
    const databases = await Promise.allSettled([...this.#databases].map((database) => database.close()))
    const nodes = await Promise.allSettled(this.nodes.map((node) => node.stop()))
    const failure = [...databases, ...nodes].find((end) => end.status === 'rejected')
    if (failure !== undefined) throw failure.reason
  }

  readonly #withSession: WithSession = async (options, act) => {
    if (this.#closing !== null) throw closedError()
    const session = await connectSession({ ...options, servers: [...this.#nodes.keys()] }, undefined, this.dial)
    const database = this.#track(session)
    return act(session).finally(() => database.close())
  }

  readonly modules: AdminModules = modulesInProcess(async (request, timeoutMs) => {
    const { address, running } = await this.leader({ timeoutMs })
    if (running !== null) return running.administration.manageModules(request)
    return { leader: '', why: `${address} has stopped`, temporary: true, modules: [] }
  }, this.#withSession)

  readonly tokens = tokensInProcess((timeoutMs) => this.leader({ timeoutMs }), this.modules)

  readonly migrate = createMigrator(this.#withSession, this.modules)

  readonly dial: Dial = this.#dialWith(undefined)

  #dialWith(token: string | undefined): Dial {
    return Object.assign(
      (address: string) => localChannel(address, () => this.#nodes.get(address)?.server ?? 'it was removed', token),
      { timeMs: () => this.#timeMs() },
    )
  }

  /** Wraps a session in a database that is closed together with the cluster. */
  #track(session: Session, options?: Omit<ConnectOptions, 'servers'>): Database {
    const database: Database = new Database(session, async () => void this.#databases.delete(database), options)
    this.#databases.add(database)
    return database
  }
}

interface SingleNodeOptions extends Partial<Pick<LocalClusterOptions, 'history' | 'log'>> {
  readonly timeoutMs?: number
}

/** Starts a single-node cluster, with leader rotation disabled. Throws a `DecreeError` on failure. */
export function startSingleNode(
  place: DataLocation,
  { timeoutMs = START_MS, history = false, log = SILENT }: SingleNodeOptions = {},
): Promise<LocalCluster> {
  disableFastApiCalls()
  const options = {
    addresses: [SINGLE_NODE_ADDRESS],
    network: createMemoryNetwork(),
    placeOf: () => place,
    rotateMs: 0,
    history,
    log,
  }
  return LocalCluster.start(options, timeoutMs)
}

/**
 * Throws unless a majority of `nodes` is available. We cannot rely on the leader to check, because it may not have
 * noticed yet that a node is down.
 */
function checkMajority(nodes: readonly ClusterNode[], problem: string): void {
  const down = nodes.filter((node) => !node.isRunning || node.isIsolated)
  if (down.length * 2 < nodes.length) return
  const names = down.map(({ address }) => address).join(', ')
  throw invalid(`${problem}, because these nodes are down or isolated: ${names}`)
}

function checkTime(time: Date | number): number {
  const timeMs = isDate(time) ? time.getTime() : time
  if (Number.isInteger(timeMs) && timeMs > 0 && timeMs <= TIME_MS_MAX) return timeMs
  const given = `the clock cannot be set to ${describeArgument(time)}`
  throw invalid(`${given}; it takes a Date or whole milliseconds, after 1970 began and before the year 10000`)
}

function closedError(): DecreeError {
  return new DecreeError('closed', 'the cluster is closed')
}

/** An operation's deadline and timeout. */
type OperationDeadline = ReturnType<typeof deadlineOf>

function deadlineOf({ timeoutMs }: { readonly timeoutMs?: number }, defaultMs: number) {
  return { timeoutMs: timeoutMs ?? defaultMs, endMs: performance.now() + (timeoutMs ?? defaultMs) }
}
