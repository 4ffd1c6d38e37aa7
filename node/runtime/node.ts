import { randomInt, randomUUID } from 'node:crypto'
import type { ProcessStatus } from '../../proto/gen/decree/v1/store.ts'
import { later, setImmediate } from '../../proto/util/timers.ts'
import type { Gatekeeper } from '../access/index.ts'
import {
  type AdminHandler,
  type ApiHandler,
  CallTimes,
  type LoadStatus,
  type Membership,
  type NodeStatus,
  type RequestForwarder,
} from '../api/index.ts'
import { type CompleteRestore, readRestore } from '../codec/lineage.ts'
import type { NodeId } from '../core/index.ts'
import { Engine, type EngineOptions } from '../engine/engine.ts'
import { storageOf } from '../engine-storage.ts'
import type { Request, Respond } from '../exec/index.ts'
import { CallerLoads, failed, loadTimeZones, ZoneRules } from '../exec/index.ts'
import type { Observer } from '../metrics/index.ts'
import { Parser } from '../parser/index.ts'
import type { PeerMessage, PeerTransport, PeerTransportFactory } from '../peer/index.ts'
import { after } from '../shared/event-loop.ts'
import type { Store } from '../store/index.ts'
import { createAdminHandler } from './administration.ts'
import { checkMembership, newIdentity, sha256 } from './identity.ts'
import { LagMonitor, reportsChosen } from './lag.ts'
import { type OnCall, observeCall } from './observed-call.ts'
import { RecentEvents, SAMPLE_MS, sampleOf } from './recent-events.ts'
import { statusOf } from './status.ts'
import { Ticker } from './ticker.ts'

export type { Log } from '../engine/event-log.ts'

export interface NodeOptions extends Omit<EngineOptions, 'id' | 'restored' | 'view' | 'merged' | 'seed' | 'hash'> {
  /** An open store. Stopping the node closes the store. */
  readonly store: Store
  readonly peers: PeerTransportFactory
  /** Whether the node may start at a different address than the one recorded in its store. Default false. */
  readonly mayMove?: boolean
  /** Whether to load `Intl` at startup, so that the first use of a time zone cannot delay a heartbeat. Default: false. */
  readonly preloadsTimeZones?: boolean
  /**
   * Called when the node cannot continue. The handler is responsible for shutting it down. `isRemoved` is true if the
   * node was removed from the cluster.
   */
  readonly onFatal: (why: string, error?: unknown, isRemoved?: boolean) => void
  /** Describes the process for the node's status. Omit it for nodes that share a process. */
  readonly describeProcess?: () => ProcessStatus
  /** Returns `auditLostMs` for the status. */
  readonly auditLostMs?: () => number | undefined
  /** Wall-clock time, ms since 1970. Defaults to the system clock. */
  readonly wallClockMs?: () => number
  /** Collects the node's metrics. If omitted, nothing is measured. */
  readonly observer?: Observer | undefined
  readonly onCall?: OnCall | undefined
  /** While this returns true, only `localAdmin` can run programs. Other clients are asked to retry. */
  readonly isDeploying?: (() => boolean) | undefined
}

const STILL_DEPLOYING = {
  ...failed('overloaded', 'decree-client dev is still deploying its modules'),
  retryAfterMs: 100,
}

/** How long a stopping leader waits for its last decree to be chosen and for a successor to take over. */
const HANDOFF_MS_MAX = 1_000
/** The polling interval while waiting for a handoff. */
const HANDOFF_POLL_MS = 5

/** A running node. Connects the engine to its store, the peer transport and the event loop. */
export class Node implements ApiHandler {
  readonly id: NodeId
  readonly engine: Engine
  readonly administration: AdminHandler
  readonly callers: CallerLoads
  /** Forwards requests to the leader. It must be set before clients are served. */
  forwarder: RequestForwarder | undefined
  readonly #options: NodeOptions
  readonly #store: Store
  readonly #transport: PeerTransport
  readonly #parser: Parser
  readonly #ticker: Ticker
  readonly #calls: CallTimes
  readonly #onMembership: (() => void)[] = []
  readonly #lag = new LagMonitor()
  readonly #recent: RecentEvents
  readonly #zoneRules: ZoneRules
  readonly #wallClockMs: () => number
  #sampledAtMs = 0
  /** Until a leader reports its progress, `knownChosen` reflects only this node's own disk. */
  #hasHeardOfSlots = false
  #hasFailed = false
  #stopping: Promise<void> | null = null

  /** Starts a node. Throws an Error if the store belongs to another address or another cluster. */
  static async start(options: NodeOptions): Promise<Node> {
    const { store } = options
    const { config } = store.restored
    let id = store.restored.identity
    if (id === null) {
      id = newIdentity()
      await store.write([{ type: 'identity', id }])
    }
    const self = config?.members.find((member) => member.id === id)
    const isTaken = config?.members.some(({ address }) => address === options.address) === true
    if (self !== undefined && self.address !== options.address && (isTaken || options.mayMove !== true)) {
      throw new Error(`this data belongs to the node at ${self.address}, not to one at ${options.address}.`)
    }
    const wasRestored = () => readRestore(store.view) !== undefined
    if (config !== null && self !== undefined) checkMembership(config, self, options, wasRestored)
    if (options.preloadsTimeZones) loadTimeZones()
    return new Node(options, id)
  }

  private constructor(options: NodeOptions, id: NodeId) {
    const { address, store, log } = options
    this.#options = options
    this.id = id
    this.#store = store
    this.#wallClockMs = options.wallClockMs ?? (() => Date.now())
    this.#recent = new RecentEvents(address, this.#wallClockMs())
    this.callers = new CallerLoads({
      tokens: () => this.engine.tokens,
      warn: (fields, message) => log.warn(fields, message),
      nowMs: () => this.nowMs(),
      wallClockMs: this.#wallClockMs,
    })
    this.#calls = new CallTimes((response, ms, request) => {
      this.callers.responded(request, response)
      options.observer?.recordResponse(response, ms)
    })
    this.#parser = new Parser((error) => log.error({ err: error }, 'the parser thread died'))
    const storage = storageOf(store, {
      isStopping: () => this.stopping,
      fail: (why, error) => this.#fail(why, error),
    })
    const { restored, view, merged } = store
    this.#zoneRules = new ZoneRules(process.versions.tz, (warning) => log.warn({}, warning))
    this.engine = new Engine(
      {
        ...options,
        id,
        restored,
        view,
        merged,
        seed: randomInt(2 ** 32),
        hash: sha256,
        zoneRules: this.#zoneRules.version,
      },
      {
        ...storage,
        write: (writes, durable, isDeferred) => storage.write(writes, this.#observed(durable), isDeferred),
        send: (to, message) => this.#transport.send(to, message),
        soon: (run) => setImmediate(this.#observed(run)),
        later: (ms, run) => later(this.#observed(run), Math.ceil(ms)),
        wake: () => this.#ticker.wake(),
        loadObserver: this.callers,
        nowMs: () => this.nowMs(),
        wallClockMs: this.#wallClockMs,
        uuid: () => randomUUID(),
        parse: (job, done) => this.#parser.parse(job, done),
        reconfigured: () => {
          for (const changed of this.#onMembership) changed()
        },
        fatal: (why, error, isRemoved) => this.#fail(why, error, isRemoved),
      },
    )
    this.administration = createAdminHandler(this.engine, store, log)
    this.#transport = options.peers(address, {
      received: this.#observed((message: PeerMessage) => {
        this.#ticker.catchUp()
        options.observer?.recordMessage(message, this.engine.config)
        this.engine.receive(message)
        if (message.type === 'core') this.#hasHeardOfSlots ||= reportsChosen(message.message.body)
        this.#ticker.rest()
      }),
      unreachable: (peer) => this.engine.unreachable(peer),
      misbehaved: (peer, why) => log.error({ peer }, why),
    })
    this.#ticker = new Ticker({
      tick: this.#observed(() => {
        this.engine.tick()
        this.#sample()
      }),
      restTicks: () => this.engine.restTicks,
    })
    this.engine.begin()
  }

  get stopping(): boolean {
    return this.#stopping !== null
  }

  /** The leader as far as this node knows; may be this node itself. */
  get leader(): { readonly id: NodeId; readonly address: string } | null {
    return this.engine.leader
  }

  /**
   * This node's id and promised ballot, sent with each forwarded request. They show the leader that this node still
   * follows it, which can save a heartbeat round before a read.
   */
  get backing(): Engine['backing'] {
    return this.engine.backing
  }

  get measured(): readonly string[] {
    if (this.#options.isPlacing !== true) return []
    return this.engine.config?.members.map(({ address }) => address) ?? []
  }

  get membership(): Membership | null {
    const { config } = this.engine
    if (config === null) return null
    return { version: config.version, addresses: config.members.map(({ address }) => address) }
  }

  get cluster(): string | undefined {
    return this.engine.config?.cluster
  }

  get latestRestore(): CompleteRestore | undefined {
    return this.engine.lineage.restore
  }

  onMembership(changed: () => void): void {
    this.#onMembership.push(changed)
  }

  get watches(): Engine['watches'] {
    return this.engine.watches
  }

  get history(): Engine['history'] {
    return this.engine.history
  }

  nowMs(): number {
    return performance.now()
  }

  submit(request: Request, respond: Respond): void {
    this.#store.noteRequest()
    const { onCall, isDeploying, localAdmin } = this.#options
    if (isDeploying?.() && 'parameters' in request.kind && request.caller?.hash !== localAdmin)
      return respond(STILL_DEPLOYING)
    const timed = this.#calls.submitted(request, respond)
    if (onCall === undefined) this.engine.submit(request, timed)
    else this.engine.submit(...observeCall(request, timed, onCall))
  }

  load(): LoadStatus {
    return { ...this.#calls.summary, ...this.engine.executor.monitor.status(this.nowMs()), ...this.callers.status }
  }

  get failureTotals(): ReadonlyMap<string, number> {
    return this.engine.executor.monitor.failures.totals
  }

  recentEvents(): Pick<RecentEvents, 'events'> {
    return { events: this.#recent.events }
  }

  /**
   * Watches chosen decrees for the result of a forwarded request, and passes the result to `respond`. This can be
   * faster than waiting for the leader's reply. Returns a function that stops watching. See `ForwardedRequests.expect`.
   */
  watchForwarded(request: Request, respond: Respond): () => void {
    return this.engine.forwarded.expect(request, respond)
  }

  /** The addresses of the peers that must respond before this node can form or join a cluster. */
  get awaited(): readonly string[] {
    return this.engine.awaited
  }

  /** The number of slots that are known to be chosen, but are not yet durably applied on this node. */
  get lagSlots(): number {
    const state = this.engine.core?.state
    return state === undefined ? 0 : Math.max(0, state.knownChosen - state.durableComplete)
  }

  get isCold(): boolean {
    return this.engine.executor.warm.isCold
  }

  get isBehind(): boolean {
    return this.#lag.isBehind
  }

  async status(wantsHash: boolean): Promise<NodeStatus> {
    const own = { id: this.id, address: this.#options.address }
    const status = await statusOf(this.engine, this.#store, own, wantsHash && !this.#hasFailed)
    const { describeProcess, auditLostMs } = this.#options
    return { ...status, ...this.#zoneRules.status, process: describeProcess?.() ?? null, auditLostMs: auditLostMs?.() }
  }

  get gatekeeper(): Gatekeeper {
    return this.engine
  }

  /**
   * Hands off leadership if this node is the leader and another member can take over. Requests that arrive during the
   * handoff are held, and then redirected to the new leader. Clients therefore do not have to search for the leader.
   */
  async handOff(): Promise<void> {
    this.engine.handOff()
    await waitAtMost(HANDOFF_MS_MAX, () => !this.engine.isHandingOver)
  }

  /**
   * Stops the node gracefully. A leader first hands off leadership. The node then answers pending requests where
   * possible, and flushes all writes to disk. Idempotent.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  async #stop(): Promise<void> {
    this.engine.handOff()
    await waitAtMost(HANDOFF_MS_MAX, () => !this.engine.isBusy)
    this.#end()
    await Promise.all([this.#transport.close(), this.#parser.close()])
    if (!this.#hasFailed) await this.#store.close()
    this.#options.log.info({}, 'stopped')
  }

  /** Wraps `act` to update the consensus metrics after each call. */
  #observed<A extends readonly unknown[]>(act: (...args: A) => void): (...args: A) => void {
    const { observer } = this.#options
    if (observer === undefined) return act
    return (...args) => {
      act(...args)
      observer.observe(this.engine.core)
    }
  }

  #sample(): void {
    const { engine } = this
    if (engine.core === null || this.nowMs() - this.#sampledAtMs < SAMPLE_MS) return
    this.#sampledAtMs = this.nowMs()
    this.callers.tick()
    const { phase, leader, durableComplete, knownChosen } = engine.core.state
    const isInformed =
      phase.type === 'leading'
        ? phase.stage === 'established'
        : leader !== null && (this.#hasHeardOfSlots || knownChosen === 0)
    this.#lag.sample(this.#sampledAtMs, durableComplete, isInformed ? knownChosen : null)
    this.#zoneRules.check(Date.now(), engine.peerZoneRules)
    this.#recent.add(sampleOf(engine, this.#options.address, this.lagSlots), this.#wallClockMs() - engine.time.aheadMs)
  }

  #end(): void {
    this.#ticker.end()
    this.engine.end()
  }

  #fail(why: string, error?: unknown, isRemoved = false): void {
    if (this.#hasFailed) return
    this.#hasFailed = true
    this.#end()
    this.#options.onFatal(why, error, isRemoved)
  }
}

/** Waits until the condition holds, but not for longer than `ms`. */
async function waitAtMost(ms: number, holds: () => boolean): Promise<void> {
  let isOver = false
  const cancel = later(() => {
    isOver = true
  }, ms)
  while (!holds() && !isOver) await after(HANDOFF_POLL_MS)
  cancel()
}
