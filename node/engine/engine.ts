import type { ParseOutcome } from '../../lang/index.ts'
import { epochIdFrom } from '../../proto/wire/epochs.ts'
import { TOO_OLD } from '../../proto/wire/features.ts'
import type { Caller, Holder } from '../access/index.ts'
import { failed } from '../codec/result.ts'
import type { Backing, Config, Core, Message, NodeId } from '../core/index.ts'
import { Distances, type LatencyReport } from '../distance/index.ts'
import {
  type AdminRequest,
  Executor,
  ForwardedRequests,
  type Leader,
  type Request,
  type Respond,
} from '../exec/index.ts'
import type { FormMessage, MemberBody, PeerMessage, PingMessage, Standing } from '../peer/index.ts'
import { StoreError } from '../store/index.ts'
import type { Watches } from '../watch/index.ts'
import { AccessControl } from './access-control.ts'
import { Addresses } from './addresses.ts'
import { Capacity } from './capacity.ts'
import { Comparison } from './comparison.ts'
import { Continuity } from './continuity.ts'
import { DurableWrites } from './durable-writes.ts'
import { EventLog } from './event-log.ts'
import { Founding } from './founding.ts'
import type { EngineHost, EngineOptions } from './host.ts'
import { KeepAlive } from './keep-alive.ts'
import { Lineage } from './lineage.ts'
import { changeText, decideMemberChange, type MemberRequest, type MemberResponse, removalText } from './members.ts'
import { Newcomers } from './newcomers.ts'
import { PeerStatusExchange } from './peer-status.ts'
import { Proposing } from './proposing.ts'
import { Replica } from './replica.ts'
import { sharedClock, Uptime } from './uptime.ts'
import { Watching } from './watching.ts'

export type { ChunkRequestNotice, EngineHost, EngineOptions } from './host.ts'

/** While the cluster is forming, the node announces itself at this interval, in ticks. */
const ANNOUNCE_TICKS = 10
/** Ticks between checks of this machine's clock. */
const CLOCK_TICKS = 100
/** Ticks between checks that the leader still has exclusive access to its storage. */
const STORAGE_TICKS = 10
/** The interval between comparisons of the members' disks. It is in ms, because a slow disk makes the node drop ticks. */
const DISKS_INTERVAL_MS = 500
/**
 * An idle node sleeps for at most this many ticks, so that a long heartbeat interval does not hold up pings and other
 * periodic work.
 */
const REST_TICKS_MAX = 10

/** The stages of an engine's life. `end`, a failure or a voter's removal leads to `ended`, unless it is `forked`. */
type Life =
  /** `begin` leads to `member` if the store contains a configuration, and otherwise to `forming`. */
  | { readonly type: 'new' }
  /** The node looks for its peers. It becomes a `member` of a new cluster, or finds itself `outside` an existing one. */
  | { readonly type: 'forming'; readonly founding: Founding }
  /** The node redirects clients to the cluster `config`, and becomes a `member` once it is admitted. */
  | { readonly type: 'outside'; readonly founding: Founding; readonly config: Config }
  /** The node takes part in consensus, as a voter or a learner. */
  | { readonly type: 'member'; readonly replica: Replica }
  /** The node was a member until a peer reported another decree for `slot`. It rejects requests. This stage is final. */
  | { readonly type: 'forked'; readonly config: Config; readonly slot: number }
  /** The node redirects requests. `config` is null unless it was a member. This stage is final. */
  | { readonly type: 'ended'; readonly config: Config | null }

/**
 * Contains all of a node's logic, but has no direct access to the clock, disk or network. The engine forms the cluster,
 * drives consensus and runs programs. It is synchronous and deterministic: the same calls always have the same effects.
 * A real node runs it on the event loop, and the simulator runs it in simulated time.
 */
export class Engine {
  /** The requests that this node has forwarded to the leader. */
  readonly forwarded: ForwardedRequests
  /** Tracks disk usage, and warns when space runs low. */
  readonly capacity: Capacity
  /** Compares this node's data with that of the other members. */
  readonly comparison: Comparison
  readonly time: Uptime
  readonly lineage: Lineage
  readonly #options: EngineOptions
  readonly #host: EngineHost
  readonly #executor: Executor
  readonly #proposing: Proposing
  readonly #log: EventLog
  readonly #distances: Distances
  readonly #watching: Watching
  readonly #addresses: Addresses
  readonly #newcomers: Newcomers
  readonly #access: AccessControl
  readonly #peerStatus: PeerStatusExchange
  readonly #keepAlive: KeepAlive
  readonly #durable: DurableWrites
  readonly #continuity = new Continuity()
  #life: Life = { type: 'new' }
  #ticks = 0
  #disksCheckedMs = Number.NEGATIVE_INFINITY
  readonly #nowMs = (): number => this.#host.nowMs()

  /** Creates the engine without starting it. Call `begin` to start it. */
  constructor(options: EngineOptions, host: EngineHost) {
    this.#options = options
    this.#host = host
    this.#log = new EventLog(options.log)
    this.#durable = new DurableWrites(options.restored)
    this.lineage = new Lineage(options.view)
    this.#addresses = new Addresses(options.id)
    this.#newcomers = new Newcomers(options, this, this.#addresses, (to, form) => host.send(to, { type: 'form', form }))
    this.#access = new AccessControl(options.view, options.id, options.localAdmin)
    this.capacity = new Capacity(options, (isSettled, done) =>
      host.measure(isSettled, (usage) => {
        if (!this.#hasEnded) this.#guarded(() => done(usage))
      }),
    )
    const ping = (message: PingMessage): void => {
      // If we have lost exclusive access to our storage, do not report our consensus state. The state may be stale,
      // because another process could be using the same data.
      const state = host.holdsStorage() ? (this.core?.state ?? null) : null
      const ping = message.response === null ? message : Object.assign(this.#peerStatus.localStatus(state), message)
      this.#post(message.to, { type: 'ping', ping })
    }
    const wallClockMs = (): number => host.wallClockMs()
    this.#distances = new Distances(options.id, ping, wallClockMs, options.isPlacing ?? false)
    this.time = new Uptime(options.sharesClock ? sharedClock(wallClockMs) : this.#distances.clock, () => host.nowMs())
    const { id, log, merged, seed, comparisonTicks: restTicks } = options
    this.comparison = new Comparison(
      { id, log, merged, seed, restTicks },
      {
        nowMs: () => host.nowMs(),
        wallClockMs,
        storedChunk: (request, done) => host.storedChunk(request, (chunk) => this.#guarded(() => done(chunk))),
        usedBytes: () => this.capacity.usage.usedBytes,
        isMerging: () => options.view.isMerging === true,
        keepAlive: () => this.#keepAlive.check(),
        send: (to, body) => this.#replica?.send(to, body),
      },
    )
    for (const chosen of options.restored.recent) this.#continuity.add(chosen)
    const soon = (run: () => void): void => host.soon(() => this.#guarded(run))
    this.#watching = new Watching(options, () => this.core?.state ?? null, {
      soon,
      nowMs: this.#nowMs,
      workClock: host.workClock,
      epochs: () => this.lineage.epochs,
      clockMs: () => this.time.read(false),
    })
    this.#peerStatus = new PeerStatusExchange(options.id, options.localAdmin, host.nowMs(), {
      access: this.#access,
      capacity: this.capacity,
      comparison: this.comparison,
      time: this.time,
      watching: this.#watching,
      zoneRules: options.zoneRules ?? '',
      syncMs: () => {
        // A node that would hand off immediately must not attract the leadership with its fast disk.
        const isUnfit = this.time.aheadMs !== 0 || !host.holdsStorage()
        return isUnfit && !this.#distances.disks.isOwnSlow ? 0 : (host.syncMs?.() ?? 0)
      },
    })
    this.#keepAlive = new KeepAlive(options.core, this.#nowMs, (message) =>
      this.#post(message.to, { type: 'core', message }),
    )
    const onRespondError = (error: unknown): void => options.log.error({ err: error }, 'answering a request failed')
    this.forwarded = new ForwardedRequests(options.view, onRespondError)
    this.#executor = new Executor(
      options.view,
      {
        // Our own clock may be wrong, so we fall back on it only if no decree provides a timestamp. Even a decree that
        // is accepted but not yet applied rules out the fallback, because the leader will re-propose that decree.
        clockMs: () => this.time.read(options.view.timeMs === 0 && this.core?.state.accepted === null),
        memberBelow: (level) => this.config && this.#peerStatus.findMemberBelow(level, this.config, host.nowMs()),
        observer: host.loadObserver,
        newEpochId: () => epochIdFrom(host.uuid()),
        isLocalAdmin: (caller) => this.#access.localAdmin(caller.hash, this.config) !== null,
        isBackedBy: (backing) => host.holdsStorage() && this.core?.isBackedBy(backing) === true,
        areSyncsCostly: () => host.areSyncsCostly(),
        areMembersFar: () => this.#distances.timing.isOn,
        servedMs: () => this.time.servedMs,
        workClock: host.workClock,
        keepAlive: () => this.#keepAlive.check(),
        logFailures: (fields, message) => options.log.warn(fields, message),
        logRedacted: (failure) => options.log.warn(failure, 'a stored program failed'),
        onRestored: () => this.time.skipGracePeriod(),
        uuid: () => host.uuid(),
        parse: (job) => host.parse(job, (outcome) => this.#onParsed(outcome)),
      },
      { ...options.executor, onRespondError },
      options.programs,
    )
    this.#proposing = new Proposing(this.#executor, this.#distances.timing, {
      nowMs: () => host.nowMs(),
      soon,
      later: (ms, run) => host.later(ms, () => this.#guarded(run)),
      core: () => this.core,
      isWatched: () => this.#watching.isWatched,
      step: (event) => this.#replica?.step(event),
    })
  }

  /** The consensus core. It is null unless the node is a `member`. */
  get core(): Core | null {
    return this.#replica?.core ?? null
  }

  get config(): Config | null {
    const life = this.#life
    if (life.type === 'member') return life.replica.config
    return life.type === 'forked' || life.type === 'ended' ? life.config : null
  }

  get #replica(): Replica | null {
    return this.#life.type === 'member' ? this.#life.replica : null
  }

  get #hasEnded(): boolean {
    return this.#life.type === 'forked' || this.#life.type === 'ended'
  }

  /**
   * The cluster's configuration as seen by a non-member, such as a new node or one that has lost its data. Null if this
   * node is a member or has not contacted the cluster yet.
   */
  get outside(): Config | null {
    return this.#life.type === 'outside' ? this.#life.config : null
  }

  /** The addresses of the peers that must respond before this node can form or join a cluster. */
  get awaited(): readonly string[] {
    return 'founding' in this.#life ? this.#life.founding.awaited : []
  }

  /** The current leader as far as this node knows, or null if unknown. The leader may be this node. */
  get leader(): Leader | null {
    return this.#replica?.leader ?? null
  }

  /** Whether this node cannot supply a full and trustworthy copy of the data. */
  get isDamaged(): boolean {
    return this.#options.merged.lostKeys.size > 0 || this.#life.type === 'forked'
  }

  /** Whether this node is still fetching another member's files, and therefore has no data. */
  get isCopying(): boolean {
    return this.#replica?.fileReceiver.isActive === true
  }

  /** While this node copies files, an estimate of the number of keys that it has copied. Otherwise 0. */
  get copiedKeys(): number {
    return this.#replica?.fileReceiver.keys ?? 0
  }

  /** The watches that clients have opened on this node. */
  get watches(): Watches {
    return this.#watching.watches
  }

  /** The history of recent changes; undefined if the node keeps none. */
  get history(): Watching['history'] {
    return this.#watching.history
  }

  /** The executor's status. */
  get executor(): Pick<
    Executor,
    'revision' | 'programs' | 'monitor' | 'unsentResponses' | 'isAwaitingExpiry' | 'warm'
  > {
    return this.#executor
  }

  /**
   * This node's id and promised ballot, sent with each forwarded request. The ballot shows whether this node still
   * supports the leader, so the leader may be able to serve a read without a heartbeat round (see `Core.isBackedBy`).
   *
   * Null if the consensus core is not running, or if this node has lost exclusive access to its storage.
   */
  get backing(): Backing | null {
    const state = this.#host.holdsStorage() ? this.core?.state : undefined
    return state === undefined ? null : { node: state.id, promised: state.promised }
  }

  /**
   * How far the leader's decree timestamps are ahead of the cluster clock, in ms. A difference of a second or less is
   * reported as 0.
   */
  get timeAheadMs(): number {
    return this.#executor.timeAheadMs(this.time.read(false), this.#host.nowMs())
  }

  /** Returns the results of this node's recent pings to a member. */
  distanceTo(member: NodeId): ReturnType<Distances['peer']> {
    return this.#distances.peer(member, this.#host.nowMs())
  }

  /** The versions of the time zone rules that the members have reported. An unknown version is empty. */
  get peerZoneRules(): readonly (readonly [address: string, version: string])[] {
    return this.config?.members.map(({ id, address }) => [address, this.#peerStatus.zoneRules.get(id) ?? '']) ?? []
  }

  begin(): void {
    const { config } = this.#options.restored
    if (config !== null) this.#join(config)
    else this.#startFormation()
  }

  /**
   * How long the host may sleep, in ticks. A value of 1 means that the host must not delay the next tick. The value can
   * change after any tick or message.
   *
   * The host must still deliver the ticks that it slept through. It must do so before calling `receive`, and whenever
   * the engine calls `wake`.
   */
  get restTicks(): number {
    let ticks = this.watches.size > 0 ? 1 : (this.#replica?.restTicks ?? 1)
    // Guard the call, because `isQuiet` reads the store and can throw if the store is damaged.
    if (ticks > 1) this.#guarded(() => (ticks = this.#executor.isQuiet ? ticks : 1))
    return Math.min(REST_TICKS_MAX, ticks)
  }

  /** Advances the engine by one tick, which represents `TICK_MS` milliseconds. */
  tick(): void {
    this.#ticks += 1
    this.capacity.tick()
    this.#executor.shortage = this.capacity.shortage
    const life = this.#life
    const isAnnouncing = this.#ticks % ANNOUNCE_TICKS === 0
    if (isAnnouncing && 'founding' in life) life.founding.announce()
    if (isAnnouncing && life.type === 'forked') this.#announceFork(life.config)
    if (life.type !== 'member') return
    const { core } = life.replica
    if (isAnnouncing) this.#newcomers.announceMove()
    if (core.role === 'leader') this.time.recordAvailable()
    this.#guarded(() => this.#executor.expire(this.#host.nowMs()))
    if (!this.#hasEnded && !this.isCopying) this.#guarded(() => this.#executor.warmUp(this.#host.nowMs()))
    // Each of these steps can end the engine.
    this.#replica?.step({
      type: 'tick',
      collectMax: this.#watching.collectMax(core.state),
      isPreparing: this.#executor.warm.isPreparing,
      avoided: this.#distances.disks.avoided,
      busyMs: this.#executor.takeBusyMs(),
    })
    if (this.#replica !== null) this.#tickDistances(this.#replica)
    this.#replica?.tickBackground()
  }

  /**
   * Returns what `now()` would return. To skip time, an in-process cluster first calls this method on each node, which
   * also delivers the deferred ticks. It then moves the shared clock, and calls `time.advance` on each node.
   */
  readTime(): number {
    this.#wake()
    return this.#executor.readTime(this.#host.nowMs())
  }

  #tickDistances({ core, config }: Replica): void {
    const to = this.#distances.tick(config, core.role === 'leader', this.#host.nowMs())
    if (to !== null) this.handOff(to)
    this.#checkDisks(config, core.role === 'leader')
    const checksStorage = this.#ticks % STORAGE_TICKS === 0 && core.role === 'leader'
    if (checksStorage && !this.#host.holdsStorage()) this.handOff()
    if (this.#ticks % CLOCK_TICKS > 0) return
    this.#log.onClockChecked(this.time.aheadMs)
    // Hand off leadership if this node's clock is wrong. The node does compensate for the error, but a member with a
    // correct clock makes a better leader.
    if (this.time.aheadMs !== 0 && core.role === 'leader') this.handOff()
  }

  #checkDisks(config: Config, leads: boolean): void {
    const nowMs = this.#host.nowMs()
    if (nowMs - this.#disksCheckedMs < DISKS_INTERVAL_MS) return
    this.#disksCheckedMs = nowMs
    const syncMs = this.#host.syncMs?.() ?? 0
    const to = this.#distances.checkDisks(config, leads, syncMs, nowMs)
    if (to === null || this.isHandingOver) return
    this.handOff(to)
    if (!this.isHandingOver) return
    const fields = { syncMs: Math.round(syncMs), to: this.#addresses.of(to) }
    this.#options.log.warn(fields, 'handing off the leadership, because the disk is slow')
  }

  /** Submits a client's request for execution. `respond` is called once, possibly before this call returns. */
  submit(request: Request, respond: Respond): void {
    if (this.#life.type === 'forked')
      return respond({ ...failed('internal', forkText(this.#life.slot)), outcome: 'unknown' })
    if (request.backing !== undefined && this.#peerStatus.isTooOld(request.backing.node))
      return respond(failed('version_mismatch', `the node that received this request ${TOO_OLD}`))
    this.#wake()
    const response = this.#distances.timing.isOn
      ? this.#distances.timing.trackRequest(request, respond, this.#nowMs)
      : respond
    this.#guarded(() => this.#executor.submit(request, response, this.#host.nowMs()))
    this.#proposing.proposeSoon()
  }

  /** Like `submit`, for an administrative request. */
  administer(request: AdminRequest, respond: Respond): void {
    // This code makes the rejection temporary, so that the client keeps looking for a leader.
    if (this.#life.type === 'forked') return respond(failed('overloaded', `${forkText(this.#life.slot)}.`))
    this.#wake()
    this.#guarded(() => this.#executor.administer(request, respond, this.#host.nowMs()))
    this.#proposing.proposeSoon()
  }

  /**
   * Authenticates a caller. Returns null if its token is invalid or has not reached this node yet. See `Gatekeeper`.
   */
  authenticate(caller: Caller): Holder | null {
    return this.#access.authenticate(caller, this.config, this.#host.wallClockMs())
  }

  /** The access tokens as far as this node has merged them. Null if there are none. */
  get tokens(): AccessControl['tokens'] {
    return this.#access.tokens
  }

  #onParsed(outcome: ParseOutcome | null): void {
    if (this.#hasEnded) return
    this.#guarded(() => this.#executor.parsed(outcome, this.#host.nowMs()))
    this.#proposing.proposeSoon()
  }

  receive(message: PeerMessage): void {
    this.#guarded(() => {
      if (message.type === 'form') return this.#receiveForm(message.form)
      const head = message.type === 'core' ? message.message : message.ping
      this.#checkRelease(head.from, message)
      if (message.standing === undefined || this.#peerStatus.isTooOld(head.from)) return
      this.#checkStanding(head, message.standing)
      if (message.type === 'core') this.#receive(message.message)
      else this.#receivePing(message.ping)
    })
  }

  /**
   * Records the level that a message reveals. This node only pings a peer that is too old, and otherwise behaves as if the
   * network between them had failed, which is always safe.
   */
  #checkRelease(from: NodeId, message: Exclude<PeerMessage, { type: 'form' }>): void {
    // Messages without a standing predate the levels that protect data, so they must not count even before the first pong.
    const level = message.standing === undefined ? 0 : message.type === 'ping' ? message.ping.level : undefined
    const peer = level === undefined ? undefined : this.#addresses.of(from)
    if (level === undefined || peer === undefined) return
    const wasTooOld = this.#peerStatus.isTooOld(from)
    this.#peerStatus.levels.set(from, level)
    if (!wasTooOld && this.#peerStatus.isTooOld(from))
      this.#options.log.error({ peer }, `ignoring a peer that ${TOO_OLD}`)
  }

  /** Stops this node if a peer's message proves that acknowledged state was lost. See `Continuity`. */
  #checkStanding({ cluster, from, to }: Omit<Message, 'body'>, standing: Standing): void {
    const config = this.#replica?.config
    if (cluster !== config?.cluster || to !== this.#options.id || !this.#host.holdsStorage()) return
    const finding = this.#continuity.check(from, standing, this.#durable.progress)
    if (finding === null) return
    const peer = this.#addresses.of(from) ?? from
    if (finding === 'forked') return this.#halt(config, standing.slot, peer)
    const message = `the data of this node is damaged or is an older copy: it lacks votes that ${peer} has seen.`
    throw new StoreError('corrupt', message)
  }

  /**
   * Stops voting and serving, because there are two histories. The process keeps running, so that the other members
   * find out too, and so that the operator can back up each history.
   */
  #halt(config: Config, slot: number, peer: string): void {
    this.#options.log.error({ slot, peer }, 'this node and a peer disagree about a chosen slot; no longer serving')
    this.#stop({ type: 'forked', config, slot }, `${forkText(slot)}.`)
    this.#announceFork(config)
  }

  #announceFork(config: Config): void {
    // Any message will do, because its standing names the slot.
    for (const { id: to } of config.members.filter(({ id }) => id !== this.#options.id)) {
      const message = { cluster: config.cluster, from: this.#options.id, to, body: { type: 'config', config } } as const
      this.#post(to, { type: 'core', message })
    }
  }

  #receive(message: Message<MemberBody>): void {
    const { cluster, from, body } = message
    if (this.config !== null && cluster !== this.config.cluster) return this.#log.onForeignNode(from, cluster)
    this.#log.recordContact(this.#addresses.of(from))
    this.#log.onMessage(message)
    // A heartbeat alone does not prove that the cluster is available. A new leader cannot serve clients until its first
    // proposal is chosen. Until then, its heartbeats carry `chosen: 0`.
    if (body.type === 'heartbeat' && body.chosen > 0) this.time.recordAvailable()
    this.#replica?.receive(message)
  }

  #receivePing(ping: PingMessage): void {
    const { from, cluster, response } = ping
    if (this.config === null || cluster !== this.config.cluster || this.#addresses.of(from) === undefined) return
    if (response !== null) this.#peerStatus.onPong(ping)
    this.#distances.onPing(ping, this.config, this.#host.nowMs())
  }

  #receiveForm(form: FormMessage): void {
    if (form.formed !== null && this.config !== null && form.formed.cluster !== this.config.cluster) {
      this.#log.onForeignNode(form.address, form.formed.cluster)
    }
    if (form.to !== null && form.to !== this.#options.id) return
    if ('founding' in this.#life) return this.#life.founding.receive(form)
    if (this.config !== null) this.#newcomers.receive(form)
  }

  /** Validates a membership change and starts it. */
  changeMembers(request: MemberRequest): MemberResponse {
    this.#wake()
    if (this.core === null)
      return { type: 'refused', why: 'this node does not belong to a cluster yet.', isTemporary: true }
    const response = decideMemberChange(this.core, request, this.#host.wallClockMs())
    if (response.type !== 'accepted' || response.config === null) return response
    this.#options.log.info({ version: response.config.version }, `changing the members: ${changeText(response.config)}`)
    this.#replica?.step({ type: 'reconfigure', config: response.config })
    return response
  }

  /** Called when the connection to a peer is broken and cannot currently be reopened. */
  unreachable(address: string): void {
    this.#wake()
    for (const id of this.#addresses.at(address)) {
      if (this.core !== null) this.#log.onPeerLost(address)
      this.#replica?.step({ type: 'unreachable', node: id })
    }
  }

  /**
   * Hands off leadership. Pass `to` to name a preferred successor. Omit it if any successor will do, for example when
   * this node is about to stop.
   */
  handOff(to?: NodeId): void {
    this.#wake()
    this.#replica?.step(to === undefined ? { type: 'handoff' } : { type: 'handoff', to })
  }

  /** Records the latencies that a client has measured between itself and each node. */
  near(report: LatencyReport): void {
    if (this.config !== null) this.#distances.recordClientLatencies(report, this.config)
  }

  /** Whether this node is the leader and has a decree or a handoff in progress. */
  get isBusy(): boolean {
    const phase = this.core?.state.phase
    if (phase?.type !== 'leading') return false
    return phase.handoff !== null || phase.inFlight !== null || this.#executor.hasBatch
  }

  /** Whether this node has asked another node to take over as leader, and the handoff is still in progress. */
  get isHandingOver(): boolean {
    const phase = this.core?.state.phase
    return phase?.type === 'leading' && phase.handoff !== null
  }

  /** Stops all activity and redirects pending requests. Idempotent. */
  end(): void {
    // The rest of the event that ended the engine may have changed the executor's mode again.
    if (this.#hasEnded) this.#executor.deposed(null)
    else this.#stop({ type: 'ended', config: this.config }, 'this node is stopping.')
  }

  /** Enters a final stage. Watches are rejected with the message `why`. */
  #stop(life: Extract<Life, { type: 'forked' | 'ended' }>, why: string): void {
    this.#replica?.stop()
    this.#life = life
    this.#access.freeze()
    this.#keepAlive.clear()
    this.#executor.deposed(null)
    this.watches.reject(why)
    this.history?.end()
  }

  /**
   * Asks the host to deliver the ticks that it skipped while the node was idle (see `restTicks`). Does nothing while a
   * consensus event is being handled, because ticks must not interrupt an event.
   */
  #wake(): void {
    if (this.#replica?.isStepping !== true) this.#host.wake?.()
  }

  /**
   * Runs `act` and stops the node if it throws. A failed assertion indicates a bug, and continuing in an unexpected
   * state could corrupt data.
   */
  #guarded(act: () => void): void {
    try {
      act()
    } catch (error) {
      this.#fail('an internal error', error)
    }
  }

  #fail(why: string, error?: unknown, isRemoved = false): void {
    if (this.#hasEnded) return
    this.end()
    this.#host.fatal(why, error, isRemoved)
  }

  // --- Joining and leaving the cluster ---

  #startFormation(): void {
    const founding = new Founding(this.#options, {
      send: (to, message) => this.#host.send(to, message),
      write: (write, durable) =>
        this.#host.write([write], () => {
          if (!this.#hasEnded) this.#guarded(durable)
        }),
      formed: (config) => this.#join(config),
      outside: (config, member) => {
        this.#life = { type: 'outside', founding, config }
        // The cluster exists, but we are not part of it and cannot serve clients. Redirect them to the member that sent
        // us `config`. That member can point them to the leader.
        this.#executor.deposed(member)
      },
    })
    this.#life = { type: 'forming', founding }
    founding.begin()
  }

  #join(config: Config): void {
    const { id, restored, log } = this.#options
    const replica = new Replica(config, this.#options, this.#host, {
      executor: this.#executor,
      proposing: this.#proposing,
      forwarded: this.forwarded,
      watching: this.#watching,
      comparison: this.comparison,
      continuity: this.#continuity,
      durable: this.#durable,
      keepAlive: this.#keepAlive,
      addresses: this.#addresses,
      timing: this.#distances.timing,
      time: this.time,
      lineage: this.lineage,
      log: this.#log,
      ticks: () => this.#ticks,
      freeBytes: () => this.capacity.usage.freeBytes,
      guarded: (act) => this.#guarded(act),
      post: (to, message) => this.#post(to, message),
      leave: (next) => this.#leave(next),
    })
    this.#life = { type: 'member', replica }
    this.#host.reconfigured?.()
    const { applied, complete } = restored.marks
    log.debug({ id, cluster: config.cluster, applied, complete, ballot: restored.promised.counter }, 'started')
  }

  /**
   * Handles a configuration that no longer includes this node. A former member stops. A node that had not finished
   * joining the cluster sends a new join request.
   */
  #leave(config: Config): void {
    const { id, joins = false } = this.#options
    const wasMember = config.removed?.some((removal) => removal.id === id) === true
    if (wasMember || !joins) return this.#fail(removalText(config, id), undefined, true)
    this.#newcomers.requestJoinAgain(config)
  }

  /** Sends a message if the receiver's address is known. */
  #post(to: NodeId, message: Exclude<PeerMessage, { type: 'form' }>): void {
    const address = this.#addresses.of(to)
    const asksLevel = message.type === 'ping' && message.ping.response === null
    if (address === undefined || (this.#peerStatus.isTooOld(to) && !asksLevel)) return
    const slot = this.#life.type === 'forked' ? this.#life.slot : (this.core?.state.marks.complete ?? 0)
    const standing = this.#continuity.standingFor(to, this.#durable.progress, slot)
    this.#host.send(address, Object.assign(message, { standing }))
  }
}

function forkText(slot: number): string {
  return `the members disagree about slot ${slot}, so this node has stopped serving`
}
