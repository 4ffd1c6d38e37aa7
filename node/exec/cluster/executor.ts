import { type CacheStats, type ParseOutcome, ProgramCache } from '../../../lang/index.ts'
import { BEING_DELETED_EXPIRY } from '../../../lang/keys.ts'
import { TimeBudget } from '../../../proto/util/time-budget.ts'
import { FULL_MODULE_PREFIX, SUMMARY_PREFIX } from '../../codec/modules.ts'
import { assert } from '../../core/assert.ts'
import { type ReadView, unlessLost } from '../../store/index.ts'
import { type AdminRequest, administer } from '../admin/administer.ts'
import { checkExpectedWait, type Leader, overloadedFailure } from '../admission/rejections.ts'
import type { Postponement } from '../attempt.ts'
import { execute } from '../execute-request.ts'
import { ruleOutOverdue } from '../expiry/overdue-keys.ts'
import { SessionExpiry } from '../expiry/session-expiry.ts'
import type { Batch, ChangeContext, ExecutionContext, ExecutorHost } from '../host.ts'
import { LeaderState } from '../leader-state.ts'
import { ProgramMonitor } from '../monitoring/program-monitor.ts'
import { DEFAULT_EXECUTOR_OPTIONS, type ExecutorOptions } from '../options.ts'
import type { HeldResponse } from '../pending/layers.ts'
import { Preparation } from '../preparation.ts'
import { Compiler, type Programs } from '../programs/compiler.ts'
import { unrecordedLoss } from '../programs/run-program.ts'
import { StoredPrograms } from '../programs/stored-programs.ts'
import { WarmPrograms } from '../programs/warm-programs.ts'
import { failed, type Request, type Respond } from '../requests.ts'
import type { Work } from '../scheduling/work-queue.ts'
import { isRestoreInProgress } from '../sessions/restore-progress.ts'
import { withScopedSession } from '../sessions/scoped-session.ts'
import { Backlog } from './backlog.ts'
import { DecreeTime } from './decree-time.ts'
import { EpochRecorder } from './epoch-recorder.ts'
import { ReadStreak } from './read-streak.ts'

/** How often a node looks for changed modules. Polling also finds those that arrive in a snapshot. */
const MODULES_INTERVAL_MS = 200
/** Before it looks, the node merges chosen decrees for up to this long per tick. */
const SCAN_MERGE_MS_MAX = 2
/** Bounds the estimate of the time within a turn, in case the work clock runs faster than the monotonic clock. */
const TURN_MS_MAX = 100

/**
 * The executor starts as a `follower`, and `deposed` returns it to that mode from any other. `candidate` makes a
 * follower a candidate. `leading` enters `leading` from any mode.
 */
type Mode =
  /** All requests are redirected. */
  | { readonly type: 'follower'; readonly leader: Leader | null }
  /** Clients' requests wait for the election. Administrative requests are redirected. */
  | { readonly type: 'candidate' }
  /** Requests are executed. Batches and their responses wait until the leader is `established`. */
  | { readonly type: 'leading'; readonly leaderState: LeaderState }

/**
 * Executes client requests on the leader; other nodes redirect them. Each request has a `Respond` callback, which is
 * called exactly once. The executor holds back each response until it is "certain", meaning that a change of leader can
 * no longer invalidate it (rules C and E in docs/internals/protocol.md).
 *
 * The executor is synchronous and deterministic: it gets the current time from its callers and its host. The host must
 * report consensus events in order, and check `hasBatch`, `wantsRound` and `wantsTurn` after each call. It is safe to
 * call `submit` from a `Respond` callback.
 *
 * If a program does not compile or its parameters are invalid, a leader or candidate responds immediately, because the
 * response does not depend on any state.
 *
 * The executor has a time budget for each turn of the event loop. When the budget is spent, requests wait in a queue
 * that shares the time between tokens and sessions. A request that would wait too long is rejected on arrival.
 *
 * Before its execution, a request waits in the `Backlog`, or in `Preparation` for the parser. Afterwards, its response
 * waits in the `LeaderState`.
 */
export class Executor {
  readonly #view: ReadView
  readonly #host: ExecutorHost
  readonly #options: ExecutorOptions
  readonly #budget: TimeBudget
  /** A separate time budget for deleting expired keys, so that client requests cannot starve expiry. */
  readonly #expiryBudget: TimeBudget
  readonly #streak: ReadStreak
  readonly #backlog: Backlog
  readonly #preparation: Preparation
  readonly #context: ExecutionContext & { shortage: string | null }
  #mode: Mode = { type: 'follower', leader: null }
  /** The latest monotonic time passed to any call. */
  #nowMs = Number.NEGATIVE_INFINITY
  /** When the latest request finished. `#nowMs` does not advance during a turn. */
  #workedUntilMs = Number.NEGATIVE_INFINITY
  #turnAtMs = Number.NEGATIVE_INFINITY
  #busyMs = 0
  /** The cost of the request that is being executed. */
  #cost = 0
  #modulesDueMs = Number.NEGATIVE_INFINITY
  #isDraining = false
  #isWatched = false
  readonly #expiry = new SessionExpiry()
  readonly #time = new DecreeTime()
  readonly #epochs: EpochRecorder
  readonly monitor: ProgramMonitor
  readonly warm: WarmPrograms

  /** `view` reads this node's store. `programs` is the compiler, which defaults to a new `ProgramCache`. */
  constructor(view: ReadView, host: ExecutorHost, options: Partial<ExecutorOptions> = {}, programs?: Programs) {
    this.#view = view
    this.#host = host
    this.#options = { ...DEFAULT_EXECUTOR_OPTIONS, ...options }
    this.#budget = new TimeBudget(this.#options.turnMsMax, host.workClock)
    this.#expiryBudget = new TimeBudget(this.#options.turnMsMax, host.workClock)
    this.#streak = new ReadStreak(this.#options.readStreakMsMax)
    this.#backlog = new Backlog(this.#options)
    this.#epochs = new EpochRecorder(host)
    const { programCacheBytes, storedCacheBytes } = this.#options
    this.warm = new WarmPrograms(new Compiler(programs ?? new ProgramCache(0)), storedCacheBytes, host.workClock)
    const compiler = new Compiler(programs ?? new ProgramCache(programCacheBytes), this.warm)
    this.monitor = new ProgramMonitor(host.logFailures, () => this.#nowMs)
    this.#preparation = new Preparation(compiler, this.#backlog.capacity, {
      failures: this.monitor.failures,
      warm: this.warm,
      respond: (respond, response) => this.#respond({ respond, response }),
      reject: (respond) => this.#rejectOverloaded(respond),
      parse: (job) => host.parse(job),
    })
    this.#context = {
      monitor: this.monitor,
      options: this.#options,
      stored: new StoredPrograms(compiler, storedCacheBytes),
      logRedacted: (failure) => host.logRedacted?.(failure),
      respond: (respond, response) => this.#respond({ respond, response }),
      respondToRead: (respond, response) => {
        this.#respond({ respond, response })
        const leaderState = this.#leaderState
        leaderState?.waitEstimator.responded(1, leaderState.pending + this.#backlog.ready.quanta, this.#nowMs)
      },
      charge: (request, cost, program) => {
        this.#cost += cost
        host.observer?.charge(request, cost, program)
      },
      timeMs: (lastMs) => this.#timeMs(lastMs),
      mayExpire: () => !this.#isRenewing,
      uuid: () => host.uuid(),
      storesOwners: true,
      isLocalAdmin: (caller) => host.isLocalAdmin?.(caller) === true,
      isBackedBy: (backing) => host.isBackedBy?.(backing) === true,
      areSyncsCostly: () => host.areSyncsCostly?.() === true,
      shortage: null,
      keepAlive: () => host.keepAlive?.(),
    }
  }

  /** Statistics of the program cache. */
  get programs(): CacheStats {
    return this.#preparation.programs
  }

  /**
   * The revision of the latest transaction that this node knows to be chosen. The store may not have merged that
   * transaction yet.
   */
  get revision(): number {
    return this.#leaderState?.layers.chosenRevision ?? this.#view.revision
  }

  /** Returns the current decree time. `nowMs` is the monotonic time. */
  readTime(nowMs: number): number {
    return this.#time.next(this.#view.timeMs, this.#host.clockMs(), nowMs)
  }

  /** Returns how far decree timestamps run ahead of the members' clocks. See `DecreeTime.aheadMs`. */
  timeAheadMs(clockMs: number | null, nowMs: number): number {
    return this.#time.aheadMs(clockMs, nowMs)
  }

  /** While set, writes that need more storage are rejected with this message. Set it to null to accept them again. */
  set shortage(why: string | null) {
    this.#context.shortage = why
  }

  /** Whether any node in the cluster has clients that watch for changes. */
  set isWatched(isWatched: boolean) {
    this.#isWatched = isWatched
    if (this.#leaderState !== null) this.#leaderState.layers.isWatched = isWatched
  }

  /** Accepts a client's request. `nowMs` is the monotonic time in ms, on the same clock as the request's deadline. */
  submit(submitted: Request, respond: Respond, nowMs: number): void {
    this.#nowMs = Math.max(this.#nowMs, nowMs)
    const request = withScopedSession(submitted)
    const mode = this.#mode
    // Followers redirect without compiling. Otherwise every node that the client tried would compile the same program.
    if (mode.type === 'follower') return this.#redirect(respond, mode.leader)
    if (mode.type === 'leading') {
      const rejection = checkExpectedWait(
        mode.leaderState,
        this.#backlog.ready,
        request,
        this.#options.waitMsMax,
        this.#nowMs,
      )
      if (rejection !== null) {
        this.#host.observer?.overloaded(1)
        return this.#respond({ respond, response: rejection })
      }
    }
    const budget = this.#budget
    if (budget.isSpent) {
      // This turn's time budget is spent, so put off compiling the program. Other kinds of requests are cheap enough to
      // prepare now.
      const work =
        request.kind.type === 'program'
          ? { request, respond, program: null }
          : this.#preparation.prepare(request, respond)
      return work === null ? undefined : this.#enqueue(work)
    }
    budget.resume()
    const work = this.#preparation.prepare(request, respond)
    if (work === null) return this.#charge(null)
    const isNext =
      mode.type === 'leading' &&
      this.#backlog.ready.mayStart(request, this.#nowMs) &&
      this.#canExecute(mode.leaderState)
    const mayRun = isNext && !this.#streak.mustYield(work, this.#nowMs)
    const why = mayRun ? this.#execute(mode.leaderState, work) : ({ type: 'later' } as const)
    if (why !== null) this.#enqueue(work, why)
    this.#charge(mayRun ? work : null, why === null)
  }

  /** Runs an administrative request, or redirects it. */
  administer(request: AdminRequest, respond: Respond, nowMs: number): void {
    this.#nowMs = Math.max(this.#nowMs, nowMs)
    const mode = this.#mode
    if (mode.type !== 'leading') return this.#redirect(respond, mode.type === 'follower' ? mode.leader : null)
    unlessLost(
      () => administer(mode.leaderState, request, respond, this.#changeContext(mode.leaderState)),
      (error) => this.#respond({ respond, response: unrecordedLoss(error, this.#view) }),
    )
  }

  /**
   * Processes queued work until the time budget is spent. Call this at the end of each event loop turn in which
   * requests were submitted or `wantsTurn` is true. `nowMs` is the monotonic time.
   *
   * Returns false if a slow request overran the budget. The host should then wait until the next turn to propose the
   * batch (see `isTurnLong`).
   */
  turn(nowMs: number): boolean {
    // An application's test can stop the clock with fake timers, and a rest would then last forever.
    if (nowMs === this.#turnAtMs) this.#backlog.ready.endRest()
    this.#turnAtMs = nowMs
    this.#nowMs = Math.max(this.#nowMs, nowMs)
    if (this.#leaderState !== null) this.#drain(this.#leaderState)
    this.#streak.renew()
    const { isTurnLong } = this
    if (isTurnLong) this.#budget.forgiveOverdraft()
    else this.#budget.renew()
    return !isTurnLong
  }

  /**
   * Whether a slow request has overrun the time budget for this event loop turn. If so, the host should wait until the
   * next turn to propose the batch, so that heartbeats can go out first.
   */
  get isTurnLong(): boolean {
    return this.#budget.isOverdrawn
  }

  /** Whether there are responses to send or requests to execute in the next event loop turn. */
  get wantsTurn(): boolean {
    const leaderState = this.#leaderState
    return (
      leaderState !== null &&
      (leaderState.hasResponses || (this.#backlog.ready.hasNext(this.#nowMs) && this.#hasCapacity(leaderState)))
    )
  }

  /** If queued requests are resting (see `Rest`), the time at which the host must call `turn`. Otherwise null. */
  get restsUntilMs(): number | null {
    const { length, restsUntilMs } = this.#backlog.ready
    return length > 0 && restsUntilMs > this.#nowMs ? restsUntilMs : null
  }

  /** Whether requests must wait until more expired keys have been deleted. See `KeyExpiry`. */
  get isAwaitingExpiry(): boolean {
    const leaderState = this.#leaderState
    return leaderState?.keyExpiry.isOwedTooMuch(leaderState.layers, this.#options) === true
  }

  /** The number of responses that are safe to send, but did not fit into this turn's time budget. */
  get unsentResponses(): number {
    return this.#leaderState?.certain.length ?? 0
  }

  /**
   * Called when the parser has finished the job submitted through `ExecutorHost.parse`. `outcome` is null if the parser
   * died. `nowMs` is the monotonic time.
   */
  parsed(outcome: ParseOutcome | null, nowMs: number): void {
    this.#nowMs = Math.max(this.#nowMs, nowMs)
    for (const work of this.#preparation.parsed(outcome)) this.#backlog.ready.push(work)
    if (outcome !== null && this.#leaderState !== null) this.#drain(this.#leaderState)
  }

  /** Compiles stored programs in the background, in every mode. Call this on every tick. */
  warmUp(nowMs: number): void {
    const view = this.#view
    const warm = this.warm
    const orNull = <T>(read: () => T) => unlessLost(read, () => null)
    const hasModules = view.features.has('modules')
    // A scan would merge the store's whole backlog in one step.
    const canScan = () => view.mergePending?.(new TimeBudget(SCAN_MERGE_MS_MAX, this.#host.workClock).renew()) ?? true
    if (nowMs >= this.#modulesDueMs && (!hasModules || canScan())) {
      this.#modulesDueMs = nowMs + MODULES_INTERVAL_MS
      warm.update(hasModules ? orNull(() => [...view.scan(SUMMARY_PREFIX, '')]) : [], nowMs)
    }
    const [name] = warm.unread
    if (name !== undefined) warm.load(name, orNull(() => view.get(FULL_MODULE_PREFIX + name))?.value ?? null)
    this.#host.keepAlive?.()
    this.#preparation.warmUp()
  }

  /** Called when this node becomes a candidate. Requests wait until the election is decided. */
  candidate(): void {
    // This method can also be called just after the node has won the election. In that case, stay in `leading` mode so
    // that pending requests are not lost.
    if (this.#mode.type === 'follower') this.#mode = { type: 'candidate' }
  }

  /**
   * Called when this node has won an election and has merged all slots before `slot`. `reproposed` is the body of the
   * decree that the node re-proposes for `slot`, or null if there is none. `nowMs` is the monotonic time. `isHandoff`
   * is true if the previous leader has asked this node to take over.
   *
   * New requests see the changes made by the re-proposed decree, but get no response until `established` is called.
   */
  leading(slot: number, reproposed: Uint8Array | null, nowMs: number, isHandoff = false): void {
    this.#nowMs = Math.max(this.#nowMs, nowMs)
    this.#epochs.leading(isHandoff)
    if (this.#mode.type === 'leading') this.#dropLeaderState(this.#mode.leaderState, null)
    const leaderState = new LeaderState(this.#view, slot, reproposed, this.#nowMs)
    leaderState.layers.isWatched = this.#isWatched
    this.#mode = { type: 'leading', leaderState }
    this.#backlog.unblock()
    this.#drain(leaderState)
  }

  /**
   * Called when it is safe for the new leader to start sending responses. If the leader re-proposed a decree, the host
   * must not call this method until that decree has been chosen in the current ballot.
   */
  established(): void {
    const leaderState = this.#leaderState
    if (leaderState === null || leaderState.established) return
    leaderState.established = true
    leaderState.choose()
    for (const response of leaderState.held.splice(0)) leaderState.certain.push(response)
    this.#drain(leaderState)
  }

  /** Whether the host should call `takeBatch`. Even if this is true, `takeBatch` may find nothing to propose. */
  get hasBatch(): boolean {
    const leaderState = this.#leaderState
    if (leaderState?.established !== true || leaderState.layers.flight !== null) return false
    return leaderState.layers.building.count > 0 || this.#expiry.isDue || leaderState.keyExpiry.isDue
  }

  /** Returns the time spent on requests since the previous call. Each request counts as at least 1 ms. */
  takeBusyMs(): number {
    const busyMs = this.#busyMs
    this.#busyMs = 0
    return busyMs
  }

  /**
   * Seals and returns the current batch. Returns null if the batch is empty or another batch is in flight. The host
   * must propose the returned batch immediately and call `proposed`.
   *
   * Batch timestamps never decrease, even if the wall clock goes backwards.
   *
   * Set `isNeeded` to get a batch even if it is empty, e.g. to advance a membership change.
   *
   * Set `isLearnedByAll` if the votes for this batch will be sent to every member. A follower may then report the
   * commit to a client before the leader knows the outcome, so reads on the leader must wait until the batch is chosen.
   */
  takeBatch(isNeeded = false, isLearnedByAll = false): Batch | null {
    const leaderState = this.#leaderState
    if (leaderState?.established !== true || leaderState.layers.flight !== null) return null
    const { building } = leaderState.layers
    building.timeMs = this.#timeMs(building.timeMs)
    this.#expiry.drop(leaderState.layers, this.#options, leaderState.restore)
    if (leaderState.keyExpiry.delete(leaderState.layers, this.#options, this.#expiryBudget)) this.#backlog.unblock()
    if (!isNeeded && building.count === 0 && building.sessions.size === 0) return null
    this.#epochs.record(leaderState.layers)
    this.#backlog.retryInNewBatch()
    return leaderState.seal(isLearnedByAll)
  }

  /**
   * Called when the sealed batch has been proposed for `slot`. Leaves queued requests for the next call to `turn`,
   * because executing them now would delay the `accept` message.
   */
  proposed(slot: number): void {
    const leaderState = this.#leaderState
    if (leaderState === null) return
    const { flight } = leaderState.layers
    const values = { slot, inFlight: flight?.slot, chosen: leaderState.chosenSlot }
    assert(flight !== null && (flight.slot ?? slot) === slot, 'the proposal is the sealed batch', values)
    assert(slot > leaderState.chosenSlot, 'a proposal follows the chosen slots', values)
    flight.slot = slot
  }

  /**
   * Called when this leader's proposal for `slot` is chosen. Responds to the requests in that slot, and to the reads
   * that were waiting for the slot to be chosen.
   */
  chosen(slot: number): void {
    const leaderState = this.#leaderState
    if (leaderState === null || slot <= leaderState.chosenSlot) return
    const { flight } = leaderState.layers
    assert(flight?.slot === slot, 'the chosen slot is the one in flight', { slot, inFlight: flight?.slot })
    // If the term is not established yet, our only proposal is the decree inherited from an earlier leader. Now that it
    // is chosen, we can start responding to clients.
    if (!leaderState.established) return this.established()
    leaderState.choose()
    this.#epochs.chosen()
    this.#drain(leaderState)
  }

  /**
   * Called when the store has merged every slot up to `appliedSlot`. Drops the in-memory copies of those slots'
   * changes.
   */
  merged(appliedSlot: number): void {
    this.#leaderState?.layers.merged(appliedSlot)
  }

  /**
   * Called when another node becomes the leader, or the leader is unknown. Responds to the requests whose decrees are
   * known to be chosen, and redirects the rest.
   */
  deposed(leader: Leader | null): void {
    const mode = this.#mode
    this.#mode = { type: 'follower', leader }
    if (mode.type === 'leading') this.#dropLeaderState(mode.leaderState, leader)
    const waiting = [...this.#backlog.takeAll(), ...this.#preparation.takeAll()]
    for (const { respond } of waiting) this.#redirect(respond, leader)
  }

  /**
   * Called when a round of heartbeats starts. To answer a read, we need proof that we were still the leader when the
   * read arrived. Acknowledgements from a majority provide that proof for every read that arrived before the round
   * started.
   */
  roundStarted(round: number): void {
    this.#leaderState?.reads.roundStarted(round)
  }

  /** Called when a majority has acknowledged a heartbeat round. Releases the reads that were waiting for it. */
  confirmed(round: number): void {
    const leaderState = this.#leaderState
    if (leaderState === null) return
    leaderState.reads.roundConfirmed(round)
    this.#drain(leaderState)
  }

  /** Whether a new heartbeat round should start now to confirm waiting reads. */
  get wantsRound(): boolean {
    const leaderState = this.#leaderState
    if (leaderState?.established !== true) return false
    return leaderState.wantsRound || (leaderState.reads.hasReadAwaitingRound && this.#context.areSyncsCostly())
  }

  /**
   * Sends a `timeout` error for each waiting request whose deadline has passed. Also checks for expired sessions and
   * keys. Call this method about every 10 ms.
   */
  expire(nowMs: number): void {
    this.#nowMs = Math.max(this.#nowMs, nowMs)
    if (!this.#backlog.capacity.isUnused) this.#expireWaiting()
    this.monitor.failures.flush()
    const leaderState = this.#leaderState
    if (leaderState === null) return this.#time.observe(this.#view.timeMs, this.#nowMs)
    this.#budget.resume()
    if (!leaderState.established || !this.#mergeWithinBudget()) return
    const timeMs = this.#timeMs(leaderState.layers.building.timeMs)
    this.#expiry.findIdle(this.#view, timeMs, this.#options)
    const isRestoring = leaderState.restore !== null && isRestoreInProgress(leaderState.restore)
    // Deletions that have already started (`markedOwners`) are not paused.
    const dueMs = this.#isRenewing ? (leaderState.layers.markedOwners.size > 0 ? BEING_DELETED_EXPIRY : null) : timeMs
    unlessLost(
      () => {
        leaderState.keyExpiry.findExpired(this.#view, isRestoring ? null : dueMs)
        ruleOutOverdue(leaderState.layers, timeMs)
      },
      () => undefined,
    )
  }

  /** Clients cannot renew their keys during an outage, so expiry is paused for a while after the cluster recovers. */
  get #isRenewing(): boolean {
    return this.#host.servedMs() < this.#options.renewalMs
  }

  /**
   * Whether the executor has no time-sensitive work, in which case calls to `expire` may be delayed by up to 100 ms.
   */
  get isQuiet(): boolean {
    if (!this.#backlog.capacity.isUnused || this.warm.isPreparing) return false
    const leaderState = this.#leaderState
    return (
      leaderState === null || (leaderState.pending === 0 && !this.hasBatch && leaderState.keyExpiry.isQuiet(this.#view))
    )
  }

  #expireWaiting(): void {
    const response = failed('timeout', 'the deadline passed before the request was executed')
    const { blocked, ready } = this.#backlog.takeExpired(this.#nowMs)
    if (this.#leaderState?.established) this.#host.observer?.overloaded(ready.length)
    for (const { respond } of [...blocked, ...ready]) this.#respond({ respond, response })
    for (const { respond } of this.#preparation.takeExpired(this.#nowMs)) this.#respond({ respond, response })
  }

  #timeMs(lastMs: number): number {
    return this.#time.next(lastMs, this.#host.clockMs(), this.#nowMs)
  }

  #changeContext({ layers }: LeaderState): ChangeContext {
    const { options, shortage, storesOwners, isLocalAdmin, keepAlive } = this.#context
    const timeMs = (): number => this.#timeMs(layers.building.timeMs)
    const onRestored = () => this.#host.onRestored?.()
    const stage: ChangeContext['stage'] = (module) => this.warm.stage(module, this.#nowMs)
    return {
      batchBytesMax: options.batchBytesMax,
      shortage,
      storesOwners,
      memberBelow: this.#host.memberBelow,
      isLocalAdmin,
      timeMs,
      stage,
      keepAlive,
      onRestored,
    }
  }

  get #leaderState(): LeaderState | null {
    return this.#mode.type === 'leading' ? this.#mode.leaderState : null
  }

  #enqueue(work: Work, why: Postponement = { type: 'later' }): void {
    if (!this.#backlog.add(work, why)) this.#rejectOverloaded(work.respond)
  }

  /** Rejects a request because too many are waiting. */
  #rejectOverloaded(respond: Respond): void {
    if (this.#leaderState?.established) this.#host.observer?.overloaded(1)
    const waitMs = this.#leaderState?.waitEstimator.expectedMs(this.#backlog.ready.quanta) ?? 0
    this.#respond({ respond, response: overloadedFailure('too many requests are waiting on this node', waitMs) })
  }

  #canExecute(leaderState: LeaderState): boolean {
    return (
      !this.#budget.isSpent && !leaderState.hasResponses && this.#hasCapacity(leaderState) && this.#mergeWithinBudget()
    )
  }

  #hasCapacity({ reads, full, layers: { building } }: LeaderState): boolean {
    const { readsMax, readsBytesMax, batchRowsMax, nearBatchBytes } = this.#options
    if (building.bytes >= nearBatchBytes && this.#host.areMembersFar?.() !== true) return false
    if (this.isAwaitingExpiry) return false
    if (full || building.count + building.entries.size >= batchRowsMax) return false
    return reads.size < readsMax && reads.bytes < readsBytesMax
  }

  /**
   * Merges chosen decrees into the store, as far as this turn's budget allows. Returns true if no backlog remains.
   *
   * The store normally merges lazily. Without this step, a program's scan could force it to merge the whole backlog in
   * one go and block the event loop.
   */
  #mergeWithinBudget(): boolean {
    return this.#view.mergePending?.(this.#budget) ?? true
  }

  /** Returns null if the request was executed or handed to the parser. Otherwise the caller must add it to the backlog. */
  #execute(leaderState: LeaderState, work: Work): Postponement | null {
    const attempt = execute(leaderState, work, this.#nowMs, this.#context)
    leaderState.full = attempt.type === 'full'
    if (attempt.type === 'parse') this.#preparation.park(work, attempt.program.text, attempt.program.job)
    return attempt.type === 'done' || attempt.type === 'parse' ? null : attempt
  }

  /** Sends the responses that are ready, then executes queued requests. Stops when the time budget is spent. */
  #drain(leaderState: LeaderState): void {
    // A response callback may re-enter this method. In that case, leave the work to the outer call.
    if (this.#isDraining) return
    this.#isDraining = true
    this.#budget.resume()
    try {
      this.#sendResponses(leaderState)
      while (this.#leaderState === leaderState && this.#backlog.ready.length > 0 && this.#canExecute(leaderState)) {
        const waiting = this.#backlog.ready.removeFirst(this.#nowMs)
        if (waiting === undefined) break
        const work = this.#preparation.resume(waiting, this.#nowMs)
        if (work && this.#streak.mustYield(work, this.#nowMs)) {
          this.#backlog.ready.putBack({ ...work, bytes: waiting.bytes, parsed: null })
          return this.#charge(null)
        }
        const why = work && this.#execute(leaderState, work)
        if (work && why) this.#backlog.putBack({ ...work, bytes: waiting.bytes, parsed: null }, why)
        this.#charge(work, why === null)
      }
    } finally {
      this.#isDraining = false
    }
  }

  /** Charges the step that just finished. `executed` is null if the step only prepared or rejected a request. */
  #charge(executed: Work | null, isDone = false): void {
    this.#budget.charge()
    const cost = this.#cost
    this.#cost = 0
    if (executed === null) return
    const { stepMs } = this.#budget
    if (isDone) {
      const startMs = Math.min(Math.max(this.#nowMs, this.#workedUntilMs), this.#nowMs + TURN_MS_MAX)
      this.#workedUntilMs = startMs + stepMs
      const quanta = this.#backlog.ready.executed(executed.request, cost, startMs, stepMs)
      this.#backlog.ready.charge(quanta)
      this.#leaderState?.waitEstimator.executed(quanta)
    }
    this.#streak.charge(executed, stepMs, this.#nowMs)
    this.#busyMs += Math.max(1, stepMs)
  }

  #sendResponses(leaderState: LeaderState): void {
    let count = 0
    while (!this.#budget.isSpent) {
      const response = leaderState.nextResponse()
      if (response === undefined) break
      this.#respond(response)
      count += 1
      this.#budget.charge()
    }
    leaderState.waitEstimator.responded(count, leaderState.pending + this.#backlog.ready.quanta, this.#nowMs)
  }

  #dropLeaderState(leaderState: LeaderState, leader: Leader | null): void {
    const { certain, proposed, others } = leaderState.end()
    for (const response of certain) this.#respond(response)
    for (const { respond } of proposed) this.#redirect(respond, leader, true)
    for (const { respond } of others) this.#redirect(respond, leader)
  }

  /**
   * Redirects a request to `leader`. `proposed` means that the request was part of a proposed decree and may have been
   * executed.
   */
  #redirect(respond: Respond, leader: Leader | null, proposed = false): void {
    this.#respond({ respond, response: { type: 'redirect', leader, proposed } })
  }

  #respond({ respond, response, encoded }: HeldResponse): void {
    try {
      respond(response, encoded)
    } catch (error) {
      this.#options.onRespondError(error)
    }
  }
}
