import { createHash } from 'node:crypto'
import type { Caller } from '../../node/access/index.ts'
import { isOfKind } from '../../node/codec/session-name.ts'
import type { CoreOptions, Message } from '../../node/core/index.ts'
import { DEFAULT_OPTIONS } from '../../node/core/options.ts'
import { Engine } from '../../node/engine/engine.ts'
import type { RetentionOptions } from '../../node/engine/retention.ts'
import { storageOf } from '../../node/engine-storage.ts'
import type { AdminRequest, Executor, ExecutorOptions, Request, Response, TokenRequest } from '../../node/exec/index.ts'
import type { HistoryBounds, RowsRead } from '../../node/history/index.ts'
import type { MemberBody, PeerMessage } from '../../node/peer/index.ts'
import type { EventLoop } from '../../node/shared/event-loop.ts'
import { TICK_MS } from '../../node/shared/tick.ts'
import { type CheckpointerOptions, recover } from '../../node/store/checkpointer.ts'
import { type DurableStore, type DurableStoreOptions, openStore } from '../../node/store/durable-store.ts'
import { RewrittenError, WriteError } from '../../node/store/errors.ts'
import type { StateOverlay } from '../../node/store/state-overlay.ts'
import type { ReadView } from '../../node/store/store.ts'
import { runToCompletion } from '../../node/store/tables.ts'
import { hashRows } from '../../node/store/transfer/snapshot.ts'
import { recordCount } from '../../node/store/wal/frame.ts'
import { type SegmentLogOptions, SegmentLogPlace } from '../../node/store/wal/segments.ts'
import type { WatchCall, WatchDetail, Watches, WatchOptions } from '../../node/watch/index.ts'
import type { ModuleRequest } from '../../proto/wire/modules.ts'
import type { Random } from '../support/random.ts'
import { BusyLeader } from './busy-leader.ts'
import { checkChangedKeys } from './catching-up.ts'
import { deliverChecked } from './delivery.ts'
import { SimDisk } from './disk.ts'
import { Failure } from './failure.ts'
import type { CrashKind } from './files.ts'
import { formatMessage } from './format-message.ts'
import { forwardRequest, isForwardable } from './forwarding.ts'
import { MachineClock } from './machine-clock.ts'
import { MachineDamage } from './machine-damage.ts'
import { observeOrder } from './overtaking.ts'
import { checkPendingSessions } from './pending-sessions.ts'
import { NodePrograms, outcomeOf } from './programs.ts'
import { RestingTicks } from './resting.ts'
import { Shadow } from './shadow.ts'
import type { SlowLink } from './slow-link.ts'
import { isInjected } from './sorted-files.ts'
import { WALL_CLOCK_MS } from './true-clock.ts'
import { Warming } from './warming.ts'
import type { World } from './world.ts'

const SILENT = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined }

export interface MachineOptions {
  readonly core: Partial<CoreOptions>
  readonly executor: Partial<ExecutorOptions>
  readonly watches: Partial<WatchOptions>
  readonly retention: Partial<RetentionOptions>
  readonly history: HistoryBounds
  /**
   * The probability that a process keeps a revision history. A value such as 0.5 simulates a rolling upgrade, in which
   * only some nodes keep a history.
   */
  readonly historyShare: number
  readonly store: CheckpointerOptions & SegmentLogOptions & Pick<DurableStoreOptions, 'offeredBytesMin'>
  /** The encoded size of a snapshot chunk. */
  readonly chunkBytes: number
  /** See `ChunkSizes`. */
  readonly replacedBytes?: number
  /** Ticks between successive chunks when the node compares its data with a peer's. */
  readonly comparisonTicks: number
  /** Speed of the machine's monotonic clock relative to simulated time. */
  readonly clockRate: number
  /** How long parsing a large program typically takes, in ms. The actual time is random, and can be much longer. */
  readonly parseMs: number
  /**
   * The simulated duration of one step of work, in ms. A large value makes the node yield to the event loop more often.
   */
  readonly workStepMs: number
  /** The delay between event loop turns, in ms. Messages can arrive during this delay. */
  readonly turnMs: number
  /** Probability that the parser's thread dies during a job. */
  readonly parserDies: number
  /** Whether requests are forwarded to the leader instead of redirected. */
  readonly isForwarding: boolean
  /** Whether the node defers its ticks while it is idle. */
  readonly isResting: boolean
  /** Whether the store uses the real engine of sorted files. Default false. */
  readonly isSorted?: boolean
  /** Whether that engine caches only a few blocks, so that reads find damage before a merge does. Default false. */
  readonly hasSmallCache?: boolean
}

/** Typical time to read a snapshot chunk, in ms. */
export const SERVE_MS = 0.2

/** One simulated computer. Its server process can be stopped and restarted, and its disk persists across restarts. */
export class Machine {
  readonly name: string
  readonly address: string
  readonly disk: SimDisk
  readonly clock: MachineClock
  readonly damage: MachineDamage
  /** By session, the functions to call whenever the node has run one of its requests. */
  readonly runObservers = new Map<string, () => void>()
  /** Whether the node has been removed from the cluster. It can rejoin only after its data is wiped. */
  isRemoved = false
  /** Whether the node automatically asks to join the cluster when it starts without data. */
  joins = false
  /** The `--node-ips` of the latest process. */
  nodeIps: readonly string[] = []
  /** If set, delays the parts of a data file on their way to this machine. */
  slowLink: SlowLink | null = null
  /** If false, `start` does nothing. */
  mayStart = true
  /** How long this machine takes to read a snapshot chunk that another member has requested. */
  serveMs = SERVE_MS
  readonly #world: World
  readonly #options: MachineOptions
  readonly #random: Random
  readonly #parser: Random
  readonly #backgroundParser: Random
  readonly #uuids: Random
  readonly #histories: Random
  #engine: Engine | null = null
  /** Delivers ticks, and defers them while the node is idle. Null if this machine never defers ticks. */
  #resting: RestingTicks | null = null
  /** The store, or null until it has been opened. */
  #store: DurableStore | null = null
  /** The submitted writes that have not reached the log yet, oldest first. */
  #unwritten: Writes[] = []
  /** Writes that are in the log but have not been synced. A power cut can lose them. */
  readonly #unsynced = new Set<readonly Writes[]>()
  #isStopping = false
  #identity: string | null = null
  /**
   * Identifies the current process, so that callbacks for an earlier one can be dropped. Incremented on every start and
   * exit.
   */
  #generation = 0
  #isRunning = false
  /** The callbacks to run when the paused process resumes. Null if the process is not paused. */
  #pausedActions: (() => void)[] | null = null
  /** How many more events the process handles before it crashes (see `crashSoon`). Infinity if no crash is planned. */
  #actionsLeft = Number.POSITIVE_INFINITY
  #losesPower = false
  /** When the node last finished a full data comparison with its peers. Measured on the node's own clock. */
  #comparedMs = 0
  /** The old process that `takeOver` left running, or null if there is none. */
  #shadow: Shadow | null = null
  /** Number of unanswered requests. */
  #waiting = 0
  readonly #heartbeats = new WeakSet<Message<MemberBody>>()
  #workMs = 0
  readonly #workClock = (): number => {
    this.#workMs += this.#options.workStepMs
    return this.#workMs
  }

  constructor(name: string, world: World, options: MachineOptions, random: Random) {
    this.name = name
    this.address = `${name}:1`
    this.#world = world
    this.#options = options
    this.#random = random
    this.#parser = random.stream('parser')
    this.#backgroundParser = random.stream('background parser')
    this.#uuids = random.stream('uuids')
    this.#histories = random.stream('histories')
    this.clock = new MachineClock(
      () => world.schedule.now,
      () => world.sampleClocks(),
    )
    this.disk = new SimDisk(name, world.schedule, random.stream('disk'), options.store, world.witness)
    this.disk.hasSmallCache = options.hasSmallCache === true
    if (options.isSorted === true) this.disk.useSortedFiles()
    this.damage = new MachineDamage(this, world)
  }

  get isRunning(): boolean {
    return this.#isRunning
  }

  get isPaused(): boolean {
    return this.#pausedActions !== null
  }

  /** Whether the engine has ended, and the process only waits for its last checkpoint. */
  get isStopping(): boolean {
    return this.#isStopping
  }

  get engine(): Engine | null {
    return this.#engine
  }

  get store(): DurableStore | null {
    return this.#store
  }

  get leads(): boolean {
    return this.#engine?.core?.role === 'leader'
  }

  get waiting(): number {
    return this.#waiting
  }

  /** Starts the server process, which recovers its state from the disk. */
  start(): void {
    if (this.#isRunning || this.isRemoved || !this.mayStart) return
    this.#isRunning = true
    this.#generation += 1
    this.#waiting = 0
    this.#note('starts')
    this.#unwritten = []
    this.#unsynced.clear()
    this.#isStopping = false
    if (this.damage.isCorrupt) return this.damage.awaitRebuild(this.#addresses(true))
    const generation = this.#generation
    this.#open(generation).then(
      (store) => this.#ifAlive(generation, () => this.#opened(store)),
      (error: unknown) => this.#ifAlive(generation, () => this.#diskFailed(error)),
    )
  }

  #opened(store: DurableStore): void {
    this.#store = store
    this.damage.onOpened()
    const { identity } = store.restored
    this.#identity = identity
    if (identity !== null) return this.#boot(store, identity)
    const drawn = Array.from({ length: 4 }, () =>
      this.#random
        .below(2 ** 15)
        .toString(16)
        .padStart(4, '0'),
    ).join('')
    const id = drawn.replace(/^./, (first) => (Number.parseInt(first, 16) % 8).toString(16))
    const { write } = this.#storageOf(store, id)
    write([{ type: 'identity', id }], () => this.#boot(store, id))
  }

  /** Kills the process immediately. Unfinished writes may partially survive. */
  crash(kind: CrashKind = this.#random.chance(0.5) ? 'kill' : 'power'): void {
    // Killing a stopped process does nothing. A power cut still matters, because the process may have left unsynced
    // data in the operating system's cache.
    if (!this.#isRunning && kind === 'kill') return
    if (!this.disk.isDeleted) return this.#crash(kind)
    // The node's files have been deleted, so a crash is equivalent to wiping the disk. Allow the crash only if a
    // majority of the nodes would still have their data.
    if (this.#world.mayLoseDisk(this)) this.wipe()
  }

  #crash(kind: CrashKind): void {
    this.#note(`crashes: ${kind}`)
    if (this.#store?.checkpointer.isWriting === true) this.#world.witness.record('crash while a checkpoint was written')
    if (this.#store?.checkpointer.isDeferring === true) this.#world.witness.record('deferred record lost in a crash')
    this.disk.crash(kind)
    if (this.#isRunning) this.#onExit()
  }

  /** Makes the process crash after it has handled `actions` more events, such as messages, ticks and I/O callbacks. */
  crashSoon(actions: number): void {
    this.#actionsLeft = actions
  }

  /** Schedules a power cut to interrupt the next write to the log. */
  cutPowerInWrite(): void {
    this.#losesPower = true
  }

  /** Simulates SIGTERM. The server gets `withinMs` to hand off leadership, and then writes a checkpoint and exits. */
  stop(withinMs: number): void {
    if (this.disk.isDeleted) return
    const generation = this.#generation
    this.#act(() => this.#engine?.handOff())
    this.#note('is asked to stop')
    this.#world.schedule.after(withinMs, () => {
      if (generation !== this.#generation || !this.#isRunning || this.disk.isDeleted) return
      this.#engine?.end()
      if (this.#waiting > 0) {
        throw new Failure('liveness', `${this.name} stopped with ${this.#waiting} requests unanswered`)
      }
      const end = (): void => {
        this.disk.crash('kill')
        this.#onExit()
      }
      this.#isStopping = true
      // A server that has not opened its store yet can exit immediately.
      if (this.#engine === null) end()
      else this.#store?.close().then(() => this.#ifAlive(generation, end))
    })
  }

  /** If this server is the leader, makes it hand off to the given machine. */
  handOffTo(other: Machine): void {
    this.#act(() => {
      const to = other.#identity
      if (to === null || this.#engine === null) return
      this.#engine.handOff(to)
      const phase = this.#engine.core?.state.phase
      if (phase?.type === 'leading' && phase.handoff?.to === to)
        this.#world.witness.record('handoff to a requested member')
    })
  }

  /**
   * Simulates two processes running as the same node. A new process takes over the disk, while the old one keeps
   * running and stays connected to `peers`.
   */
  takeOver(peers: readonly Machine[]): void {
    if (this.#engine === null || this.#shadow !== null || this.#pausedActions !== null || this.disk.isDeleted) return
    if (this.damage.isEndangered) return
    this.#note(`is taken over; the old process still reaches ${peers.map(({ name }) => name).join(' ')}`)
    const engine = this.#engine
    const generation = this.#generation
    this.#world.witness.record(this.leads ? 'leader without its disk' : 'follower without its disk')
    this.disk.takeOver()
    this.#onExit()
    this.#shadow = new Shadow(engine, generation, new Set(peers.map(({ name }) => name)), this.#world.schedule)
    this.start()
  }

  /** Terminates the old process that `takeOver` left running. */
  endShadow(): void {
    this.#shadow?.end()
    this.#shadow = null
  }

  pause(): void {
    if (!this.#isRunning) return
    this.#note('pauses')
    this.#pausedActions ??= []
  }

  resume(): void {
    const held = this.#pausedActions
    if (held === null) return
    this.#note('resumes')
    this.#pausedActions = null
    for (const action of held) this.#act(action)
  }

  /** The node's id; null until it has one. */
  get identity(): string | null {
    return this.#identity
  }

  /** Wipes the disk and kills the process. The next process joins the cluster as a new member. */
  wipe(): void {
    this.#crash('power')
    this.endShadow()
    this.joins = true
    this.isRemoved = false
    this.#world.truth.lostDisk(this.#identity)
    this.disk.wipe()
    this.damage.onWiped()
    this.#note('lost its disk')
  }

  /** Deletes the files of the running process. */
  deleteFiles(): void {
    if (this.#store === null || this.#isStopping || this.damage.isEndangered) return
    this.#note('has its files deleted')
    this.disk.deleteFiles()
  }

  /**
   * Called when the store has recovered from `deleteFiles` by saving its data to new files. The given writes were
   * pending when the save began, and are now durable.
   */
  #onFilesRewritten(writes: readonly Writes[]): void {
    const { truth, witness } = this.#world
    this.#note('has saved its data')
    witness.record('deleted files saved')
    this.#world.checkSoon(() => {
      for (const { id, writes: one, view } of writes) truth.recordDurable(id, one, view)
      if (this.#identity !== null) truth.checkRestored(this.#identity, this.#durable().restored)
    })
  }

  receive(from: string, message: PeerMessage): void {
    if (this.#shadow?.isConnectedTo(from)) return this.#shadow.receive(message)
    this.#act(() => {
      if (this.damage.intercept(from, message) || this.#engine === null) return
      if (this.#world.losesHandOvers && message.type === 'core' && message.message.body.type === 'handoff') return
      const ticker = this.#resting?.ticker
      ticker?.catchUp()
      if (this.#engine === null) return
      this.#note(`hears ${from}: ${formatMessage(message)}`)
      if (message.type === 'core' && this.#store !== null && !this.damage.hasDamagedFile) {
        this.#world.witness.delivered(this.#engine, this.#store.view, message.message, this.#options.core)
      }
      deliverChecked(this.name, this.#engine, message, this.#store?.isBacklogged === true, this.#world)
      ticker?.rest()
    })
  }

  unreachable(address: string): void {
    this.#act(() => this.#engine?.unreachable(address))
  }

  /**
   * Submits a request to the server, or calls `refused` if the server is not listening. `mayForward` allows the server
   * to forward the request to the leader, and is false for requests that were already forwarded.
   */
  submit(
    request: Request,
    timeoutMs: number,
    respond: (response: Response) => void,
    rejected: () => void,
    mayForward = this.#options.isForwarding,
  ): void {
    const checkCount = this.#world.truth.decrees.modules.failureCounts.expect(this.#world, request)
    // After a disk takeover, send half of the requests to the old process. This simulates clients that are still
    // connected to that process.
    const shadow = this.#shadow
    if (shadow !== null && this.#random.chance(0.5)) {
      const check = this.#world.truth.decrees.expectResponse(this.name, request)
      return shadow.submit(request, (response) => {
        if (mayForward && isForwardable(response)) {
          const act = (run: () => void): void => this.#ifRunning(shadow.generation, run)
          return forwardRequest(
            this.#world,
            this.name,
            shadow.engine,
            { request, timeoutMs, respond },
            response.leader.address,
            act,
          )
        }
        this.#world.checkSoon(() => {
          shadow.checkResponse(request, response)
          check(response)
        })
        respond(response)
      })
    }
    if (!this.#isRunning || this.#engine === null) return rejected()
    const generation = this.#generation
    this.#act(() => {
      const engine = this.#engine
      if (engine === null) return
      this.#waiting += 1
      const check = this.#world.truth.decrees.expectResponse(this.name, request)
      let hasResponse = false
      const slot = slotInFlight(engine)
      const noteOrder = observeOrder(this.#world, engine, request)
      engine.submit({ ...request, deadlineMs: this.#nowMs() + timeoutMs }, (response) => {
        if (generation !== this.#generation) return
        noteOrder(response)
        checkCount(engine, response)
        this.#waiting -= 1
        if (mayForward && isForwardable(response)) {
          const act = (run: () => void): void => this.#ifAlive(generation, run)
          const passed = { request, timeoutMs, respond }
          return forwardRequest(this.#world, this.name, engine, passed, response.leader.address, act)
        }
        const isBeforeSlot = slot !== null && slot === slotInFlight(engine) && isOfKind('reads', request.session)
        if (isBeforeSlot && response.type === 'committed')
          this.#world.witness.record('read answered before the slot in flight')
        this.#world.checkSoon(() => {
          if (hasResponse) throw new Failure('invariants', `${this.name} answered one request twice`)
          hasResponse = true
          check(response)
        })
        respond(response)
      })
    })
  }

  /**
   * Opens a stream with a single watch, which sends its responses to `call`. Returns a function that closes the stream,
   * or null if the server is not listening.
   */
  watch(prefix: string, after: number | null, call: WatchCall, detail: WatchDetail): (() => void) | null {
    if (!this.#isRunning || this.#engine === null) return null
    const generation = this.#generation
    let end = (): void => undefined
    this.#act(() => {
      const watches = this.#engine?.watches
      const stream = watches?.accept({
        write: (response, written) => call.write(response, () => this.#ifAlive(generation, written)),
        reject: (why) => call.reject(why),
      })
      if (watches === undefined || stream === undefined) return
      if (typeof stream === 'string') return call.reject(stream)
      watches.begin(stream, 1, prefix, after, detail)
      end = () => watches.end(stream)
    })
    return () => this.#ifAlive(generation, () => end())
  }

  /** Calls `use` in the server's process, if it is listening. `act` runs a function in the same process later. */
  useWatches(use: (watches: Watches, act: (run: () => void) => void) => void): void {
    if (!this.#isRunning) return
    const generation = this.#generation
    this.#act(() => {
      if (this.#engine !== null) use(this.#engine.watches, (run) => this.#ifAlive(generation, run))
    })
  }

  /**
   * Reads rows from the node's revision history. There is no response if the node keeps no history, or if the process
   * exits before the read completes.
   */
  readRows(query: RowsRead['query'], revisionMin: number, timeoutMs: number, respond: RowsRead['respond']): void {
    this.#act(() => this.#engine?.history?.read({ query, revisionMin, deadlineMs: this.#nowMs() + timeoutMs, respond }))
  }

  /** Restores a chunk of a backup, or undoes a restore. A stopped node does not respond. */
  restore(request: AdminRequest, respond: (response: Response) => void): void {
    const generation = this.#generation
    this.#act(() => {
      this.#engine?.administer(request, (response) => {
        if (generation === this.#generation) respond(response)
      })
    })
  }

  /** Lists or changes the access tokens. A stopped node does not respond. */
  changeTokens(request: TokenRequest, caller: Caller, respond: (response: Response) => void): void {
    const generation = this.#generation
    this.#act(() => {
      this.#engine?.administer({ type: 'tokens', request, caller }, (response) => {
        if (generation === this.#generation) respond(response)
      })
    })
  }

  /** Sends a request that manages stored modules. A stopped node does not respond. */
  manageModules(request: ModuleRequest, caller: Caller, respond: (response: Response) => void): void {
    const generation = this.#generation
    this.#act(() => {
      this.#engine?.administer({ type: 'modules', request, caller }, (response) => {
        if (generation === this.#generation) respond(response)
      })
    })
  }

  /** Whether the node has keys that should have expired by the time of the latest decree. */
  get hasOverdueKeys(): boolean {
    const view = this.#store?.view
    if (view === undefined || this.damage.hasDamagedFile) return false
    // Scan the entries instead of the expiry index, because a bug could leave a key out of the index.
    return [...view.scan('lease ', '')].some(([, { expiresMs = 0 }]) => expiresMs <= view.timeMs)
  }

  /** Hash of the durable entries and sessions. */
  hash(): string {
    return Buffer.from(runToCompletion(hashRows(this.#durable().rows))).toString('hex')
  }

  #durable(): StateOverlay {
    const { tables, files } = this.disk.durable()
    return recover(tables, new SegmentLogPlace(files, () => undefined)).overlay
  }

  /** Opens the store for a new process. */
  #open(generation: number): Promise<DurableStore> {
    const loop = this.#loopOf(generation)
    const storage = this.disk.storage({
      act: (run) => this.#ifAlive(generation, run),
      loop,
      wrote: (bytes) => {
        if (this.#losesPower) {
          this.#losesPower = false
          this.#world.schedule.after(0, () => {
            if (generation === this.#generation) this.crash('power')
          })
        }
        const written = this.#unwritten.splice(0, recordCount(bytes))
        this.#unsynced.add(written)
        return () => {
          this.#unsynced.delete(written)
          this.#onDurable(written)
        }
      },
      saving: () => {
        // A backlog of patches would postpone the checkpoint, which would then include later writes too.
        this.#store?.checkpointer.overlay.mergePending()
        const writes = [...[...this.#unsynced].flat(), ...this.#unwritten]
        return () => this.#onFilesRewritten(writes)
      },
      installed: () => {
        this.#note('has installed a data file')
        this.#world.witness.record('data file installed')
        this.#world.checkSoon(() => {
          const { restored, view } = this.#durable()
          this.#world.truth.recordInstalled(this.#identity ?? '', restored, view)
        })
      },
    })
    const options = {
      ...this.#options.store,
      newStoreId: () => Uint8Array.from({ length: 16 }, () => this.#random.below(256)),
      saveAgainMs: SAVE_RETRY_MS,
      onDeleted: (why: unknown) => {
        this.#note(`saves its data${why === null ? '' : ` later: ${why}`}`)
        if (why instanceof Error && isInjected(why.cause))
          this.#world.witness.record('commit failed while deleted files were saved')
      },
    }
    return openStore(storage, options, loop)
  }

  /** The event loop of a server process. */
  #loopOf(generation: number): EventLoop {
    const { schedule } = this.#world
    const later = (ms: number, run: () => void): (() => void) => {
      let isPrevented = false
      schedule.after(ms, () => {
        if (!isPrevented) this.#ifAlive(generation, run)
      })
      return () => {
        isPrevented = true
      }
    }
    const soon = (run: () => void): void =>
      void later(this.#options.turnMs, () => {
        const beforeMs = this.#workMs
        run()
        const isMerging = this.#workMs > beforeMs && this.#store?.view.isMerging === true
        if (isMerging) this.#world.witness.record('patch merged in several turns')
      })
    return { soon, later, nowMs: () => this.#nowMs(), workClock: this.#workClock }
  }

  /** The storage interface for the current process's engine. */
  #storageOf(store: DurableStore, id: string): ReturnType<typeof storageOf> {
    const generation = this.#generation
    const { chunkBytes, replacedBytes } = this.#options
    const owner = {
      isStopping: () => this.#isStopping,
      fail: (_: string, error: unknown) => this.#ifAlive(generation, () => this.#diskFailed(error)),
    }
    const storage = storageOf(store, owner, this.#loopOf(generation), {
      bytes: chunkBytes,
      urgentBytes: chunkBytes,
      replacedBytes,
    })
    const alive =
      <T>(done: (result: T) => void): ((result: T) => void) =>
      (result) =>
        this.#ifAlive(generation, () => done(result))
    return {
      write: (writes, durable, isDeferred) => {
        if (generation === this.#generation) this.#unwritten.push({ id, writes, view: store.view })
        storage.write(writes, () => this.#ifAlive(generation, durable), isDeferred)
        if (this.engine?.core?.state.syncMark === null && !this.damage.hasDamagedFile)
          checkPendingSessions(store, writes, this.#world)
        if (store.checkpointer.overlay.isUnsettled) this.#world.witness.record('patch merge deferred')
        if (store.checkpointer.isResting) this.#world.witness.record('write while a checkpoint rested')
        if (store.checkpointer.overlay.cacheHits > 0) this.#world.witness.record('row read from the cache')
        if (store.checkpointer.isHolding) this.#world.witness.record('writes waited for a checkpoint')
      },
      flush: () => {
        this.#world.witness.record('deferred record flushed')
        storage.flush()
      },
      holdsStorage: storage.holdsStorage,
      isBacklogged: storage.isBacklogged,
      areSyncsCostly: storage.areSyncsCostly,
      syncMs: () => storage.syncMs?.() ?? 0,
      serve: (request, isUrgent, done) => {
        const serve = (): void => {
          if (this.disk.sorted === null) this.disk.readAhead.check(store, request.cursor.slice(1), this.#world)
          // The check reads all rows, which is too slow to repeat for each chunk of sorted files.
          const isCheckDue = this.disk.sorted === null || request.cursor === ''
          if (isCheckDue && !this.damage.hasDamagedFile) checkChangedKeys(store, request.after, this.#world)
          storage.serve(request, isUrgent, alive(done))
        }
        this.#world.schedule.after(this.serveMs, () => this.#ifAlive(generation, serve))
      },
      shorten: (chunk, wholeFrom) => {
        const part = storage.shorten(chunk, wholeFrom)
        if (part !== null) this.#world.witness.record('chunk shortened by its receiver')
        return part
      },
      storedChunk: (request, done) => storage.storedChunk(request, alive(done)),
      files: storage.files,
      measure: (isSettled, done) => storage.measure(isSettled, alive(done)),
    }
  }

  /**
   * Kills the process after a storage error. The only legitimate errors are injected failures and damage, and the
   * `RewrittenError` that follows `deleteFiles`. Any other error fails the run.
   */
  #diskFailed(error: unknown): void {
    if (this.damage.handleError(error)) return
    const isSaved = error instanceof RewrittenError
    if (!isSaved && !(error instanceof WriteError && isInjected(error.cause))) {
      return this.#failRun(`${this.name} cannot use its disk`, error)
    }
    this.#note(error.message)
    this.#crash('kill')
    if (isSaved) this.#world.schedule.after(this.#random.between(1, 100), () => this.start())
  }

  #failRun(what: string, error?: unknown): void {
    const cause = error instanceof Error ? (error.stack ?? error.message) : String(error)
    this.#world.checkSoon(() => {
      throw new Failure('assertion', `${what}: ${cause}`)
    })
  }

  #onDurable(written: readonly Writes[]): void {
    const { truth, witness } = this.#world
    if (this.damage.isLost) return
    const hasFloor = written.some(({ writes }) => writes.some((write) => write.type === 'marks' && write.floor > 0))
    if (hasFloor) witness.record('tombstones dropped')
    this.#world.checkSoon(() => {
      for (const { id, writes, view } of written)
        truth.recordDurable(id, writes, this.damage.hasDamagedFile ? null : view)
      const [first] = written
      if (first === undefined || !this.#random.chance(RECOVERY_CHECK_PROBABILITY)) return
      truth.checkRestored(first.id, this.#durable().restored)
    })
  }

  #boot(store: DurableStore, id: string): void {
    const { core, executor, watches, retention, clockRate, parseMs, parserDies, comparisonTicks } = this.#options
    const { schedule, network } = this.#world
    const { restored, view, merged } = store
    // A store enables its cache only for a data file, which few runs simulate.
    store.checkpointer.overlay.cacheRows(this.#options.store.rowCacheBytes)
    const generation = this.#generation
    this.#identity = id
    this.#world.truth.epochs.started(id, restored.promised)
    if (!this.damage.hasDamagedFile) {
      this.#world.checkSoon(() => this.#world.truth.decrees.checkExpiryIndex(this.name, view))
      checkChangedKeys(store, null, this.#world)
    }
    this.nodeIps = this.#addresses(restored.config === null)
    this.#engine = new Engine(
      {
        id,
        address: this.address,
        addresses: this.nodeIps,
        joins: this.joins,
        receivesFile: true,
        restored,
        view: this.#world.witness.watching(view),
        merged,
        log: SILENT,
        comparisonTicks,
        core,
        executor,
        watches,
        retention,
        history: this.#histories.chance(this.#options.historyShare) ? this.#options.history : undefined,
        programs: new NodePrograms(),
        seed: this.#random.below(2 ** 31),
        hash: (text) => createHash('sha256').update(text).digest('hex'),
      },
      {
        ...this.#storageOf(store, id),
        send: (to, message) => {
          const receiver = this.#world.machineAt(to)
          if (
            this.#shadow !== null &&
            this.#shadow.isConnectedTo(receiver.name) !== (generation === this.#shadow.generation)
          )
            return
          if (message.type === 'core') this.#sent(message.message)
          receiver.damage.onSent(message)
          const send = () => network.send(this.name, receiver.name, () => receiver.receive(this.name, message))
          if (receiver.slowLink === null) send()
          else receiver.slowLink.carry(message, send)
        },
        soon: (run) => {
          busyLeader.check()
          if ((this.#engine?.executor.unsentResponses ?? 0) > 0)
            this.#world.witness.record('answer waited for the next turn')
          schedule.after(this.#options.turnMs, () => this.#ifRunning(generation, run))
        },
        loadObserver: {
          charge: ({ session }) => {
            if (generation === this.#generation) this.runObservers.get(session)?.()
          },
          overloaded: () => undefined,
        },
        workClock: this.#workClock,
        later: (ms, run) => {
          const isResting = (this.#engine?.executor as Executor | undefined)?.restsUntilMs != null
          this.#world.witness.record(isResting ? 'costly request rested' : 'slot waited for callers')
          schedule.after(ms / clockRate, () => this.#ifRunning(generation, run))
        },
        wake: () => {
          if (generation === this.#generation) this.#resting?.ticker.wake()
        },
        nowMs: () => this.#nowMs(),
        wallClockMs: () => Math.floor(WALL_CLOCK_MS + schedule.now + this.clock.aheadMs),
        uuid: () => Array.from({ length: 4 }, () => this.#uuids.below(2 ** 32).toString(16)).join('-'),
        parse: (job, done) => {
          if (job.isBackground) return warming.parse(job, (outcome) => this.#ifRunning(generation, () => done(outcome)))
          const outcome = this.#parser.chance(parserDies) ? null : outcomeOf(job)
          schedule.after(parseMs * 2 * this.#parser.fraction() * 8 ** this.#parser.between(-1, 1), () =>
            this.#ifRunning(generation, () => {
              this.#world.witness.record(outcome === null ? 'parser died' : 'program parsed in the parser thread')
              done(outcome)
            }),
          )
        },
        fatal: (why, error, isRemoved) => {
          // Ignore write errors here. The storage layer also reports them, and `#diskFailed` handles them.
          if (error instanceof WriteError) return
          if (this.damage.handleError(error)) return
          if (isRemoved !== true) return this.#failRun(`${this.name}, which was not removed, stopped: ${why}`, error)
          if (generation !== this.#generation) return this.endShadow()
          this.#note(`exits: ${why}`)
          this.#world.truth.checkRemovedNodeExit(id)
          this.#world.witness.record('removed node exited')
          this.isRemoved = true
          this.#onExit()
        },
      },
    )
    const warming: Warming = new Warming(this.#world, this.name, this.#engine, this.#backgroundParser)
    const busyLeader = new BusyLeader(
      this.#world,
      this.name,
      this.#engine,
      { ...DEFAULT_OPTIONS, ...core }.extensionsMax,
    )
    const server = { name: this.name, clockRate, act: (run: () => void) => this.#ifAlive(generation, run) }
    if (this.#options.isResting) this.#resting = new RestingTicks(this.#world, server, this.#engine)
    this.#engine.begin()
    const tick = (): void => {
      if (generation !== this.#generation || !this.#isRunning) return
      // Ticks that fall due while the process is paused are skipped rather than queued.
      if (this.#pausedActions === null && this.#resting === null) this.#act(() => this.#engine?.tick())
      if (this.leads && this.#pausedActions === null) this.#world.truth.decrees.uptime.recordLeader(schedule.now)
      if (this.#waiting > 0) this.#resting?.checkNotDeferring()
      if (this.#waiting > 0 && this.#engine?.core?.role === 'follower') {
        throw new Failure('liveness', `${this.name} is a follower but has not redirected ${this.#waiting} requests`)
      }
      busyLeader.check()
      if (this.#waiting > 0 && this.#engine?.executor.isAwaitingExpiry === true)
        this.#world.witness.record('requests waited for expiry to catch up')
      this.#checkComparison()
      schedule.after(TICK_MS / clockRate, tick)
    }
    schedule.after((this.#random.fraction() * TICK_MS) / clockRate, tick)
  }

  /**
   * Fails the run if the node has found a difference while comparing its data with its peers in the background.
   * Replicas that have applied the same decrees must have the same data, so any difference is a bug.
   */
  #checkComparison(): void {
    const comparison = this.#engine?.comparison
    if (comparison === undefined) return
    if (comparison.comparedMs > this.#comparedMs) this.#world.witness.record('all data of a node compared')
    this.#comparedMs = comparison.comparedMs
    const [fault] = comparison.faults
    if (fault === undefined) return
    throw new Failure('comparison', `${this.name} and ${fault.other?.address ?? 'nobody'} differ at ${fault.at}`)
  }

  /**
   * Returns the value of `--node-ips`. A new or joining node gets the current members' addresses, because the initial
   * members may all have been replaced.
   */
  #addresses(isNew: boolean): readonly string[] {
    const { addresses, truth } = this.#world
    const present = truth.config?.members.map(({ address }) => address) ?? addresses
    return this.joins || isNew ? [...new Set([...present, this.address])].sort() : addresses
  }

  #sent(message: Message<MemberBody>): void {
    const { body } = message
    if (body.type === 'heartbeat' && this.#heartbeats.has(message)) this.#world.witness.record('heartbeat repeated')
    if (body.type === 'heartbeat') this.#heartbeats.add(message)
    // Followers treat a heartbeat as proof that the cluster is up. The simulator must do the same, so that it agrees
    // with the nodes on when an outage ends.
    if (body.type === 'heartbeat' && body.chosen > 0) {
      this.#world.truth.decrees.uptime.recordLeader(this.#world.schedule.now)
    }
    this.#world.checkSoon(() => this.#world.truth.sent(message))
    this.#world.witness.sent(message, this.#engine?.core?.state)
    this.#resting?.sent(message)
  }

  /**
   * Runs `action` in the server process. If the process is paused, `action` runs when the process resumes. If the
   * process has exited, `action` never runs.
   */
  #act(action: () => void): void {
    if (!this.#isRunning) return
    if (this.#pausedActions !== null) {
      this.#pausedActions.push(action)
      return
    }
    action()
    this.#actionsLeft -= 1
    if (this.#actionsLeft <= 0) this.crash()
  }

  #ifAlive(generation: number, run: () => void): void {
    if (generation === this.#generation) this.#act(run)
  }

  /** Calls `run` if `generation` identifies either the current process or the old one that `takeOver` left running. */
  #ifRunning(generation: number, run: () => void): void {
    if (generation === this.#shadow?.generation) run()
    else this.#ifAlive(generation, run)
  }

  #onExit(): void {
    if (this.#waiting > 0 && this.leads) this.#world.witness.leaderLostWithRequests()
    this.#isRunning = false
    this.#engine = null
    this.#resting?.ticker.end()
    this.#resting = null
    this.#store = null
    this.#pausedActions = null
    this.#actionsLeft = Number.POSITIVE_INFINITY
    this.#losesPower = false
    this.#generation += 1
    this.damage.onExit()
    this.#world.onProcessExit(this)
  }

  #nowMs(): number {
    return this.#world.schedule.now * this.#options.clockRate
  }

  #note(what: string): void {
    this.#world.log.add(this.#world.schedule.now, `${this.name} ${what}`)
  }
}

/** A batch of writes that a node has submitted to its store. */
interface Writes {
  readonly id: string
  readonly writes: Parameters<StateOverlay['apply']>[0]
  readonly view: ReadView
}

/** The delay between attempts to recreate a store's deleted files, in ms. */
const SAVE_RETRY_MS = 200

/** The fraction of log writes after which we check that a restart would restore exactly what was written. */
const RECOVERY_CHECK_PROBABILITY = 0.05

/**
 * Returns the slot that the node is proposing. Returns null if the node is not an established leader, or has no
 * proposal in flight.
 */
function slotInFlight({ core }: Engine): number | null {
  const phase = core?.state.phase
  return phase?.type === 'leading' && phase.stage === 'established' ? (phase.inFlight?.slot ?? null) : null
}
