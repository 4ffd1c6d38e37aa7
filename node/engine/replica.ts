import { type Config, Core, type Effects, type Event, type Message, type NodeId, type Notice } from '../core/index.ts'
import type { Distances } from '../distance/index.ts'
import type { Executor, ForwardedRequests, Leader } from '../exec/index.ts'
import type { MemberBody, PeerMessage } from '../peer/index.ts'
import { revisionOf } from '../watch/index.ts'
import type { Addresses } from './addresses.ts'
import type { Comparison } from './comparison.ts'
import type { Continuity } from './continuity.ts'
import { DEFERRED_TICKS_MAX, type DurableWrites, isDeferrable } from './durable-writes.ts'
import type { EventLog } from './event-log.ts'
import { FileReceiver } from './file-receiver.ts'
import { FileSource } from './file-source.ts'
import type { ChunkRequestNotice, EngineHost, EngineOptions } from './host.ts'
import type { KeepAlive } from './keep-alive.ts'
import type { Lineage } from './lineage.ts'
import type { Proposing } from './proposing.ts'
import { rowCopies } from './row-copies.ts'
import type { Uptime } from './uptime.ts'
import type { Watching } from './watching.ts'

type SyncChunk = Extract<MemberBody, { type: 'syncChunk' }>

/** The parts of the engine that a replica uses. They also exist while the node is not a member. */
export interface EngineParts {
  readonly executor: Executor
  readonly proposing: Proposing
  readonly forwarded: ForwardedRequests
  readonly watching: Watching
  readonly comparison: Comparison
  readonly continuity: Continuity
  readonly durable: DurableWrites
  readonly keepAlive: KeepAlive
  readonly addresses: Addresses
  readonly timing: Distances['timing']
  readonly time: Uptime
  readonly lineage: Lineage
  readonly log: EventLog
  ticks(): number
  freeBytes(): number
  /** Runs `act`, and stops the node if it throws. */
  guarded(act: () => void): void
  post(to: NodeId, message: Exclude<PeerMessage, { type: 'form' }>): void
  /** Called with a configuration that no longer includes this node. */
  leave(config: Config): void
}

/** Runs the consensus core of a member: passes events to the core, and carries out their effects. */
export class Replica {
  readonly core: Core
  readonly fileReceiver: FileReceiver
  /** The core's latest request for rows during a file copy. If no file arrives, sending it saves the core a timeout. */
  #withheld: Message | null = null
  readonly #fileSource: FileSource
  readonly #options: EngineOptions
  readonly #host: EngineHost
  readonly #parts: EngineParts
  readonly #events: Event[] = []
  /** The latest chunk that was read for each node. A new request ends the node's previous series. */
  readonly #serving = new Map<NodeId, ChunkRequestNotice>()
  #config: Config
  /** The tick at which the deferred merge must be persisted, or null if there is none. See `isDeferrable`. */
  #flushAtTick: number | null = null
  /** The counter of the ballot with which this node has tried to take over at the leader's request. */
  #handoffBallot = 0
  #isStepping = false
  #isStopped = false

  constructor(config: Config, options: EngineOptions, host: EngineHost, parts: EngineParts) {
    this.#options = options
    this.#host = host
    this.#parts = parts
    this.#config = config
    parts.addresses.update(config)
    this.core = new Core(options.id, { ...options.restored, config }, options.core, options.seed)
    logLostKeys(options)
    const { files } = host
    const send = this.send.bind(this)
    this.fileReceiver = new FileReceiver(options, this.core.state, files, send)
    this.#fileSource = new FileSource(options, { files, send, uuid: () => host.uuid(), freeBytes: parts.freeBytes })
  }

  get config(): Config {
    return this.#config
  }

  get leader(): Leader | null {
    return this.#leader(this.core.state.leader)
  }

  /** Whether an event is being handled. */
  get isStepping(): boolean {
    return this.#isStepping
  }

  /** See `Engine.restTicks`. */
  get restTicks(): number {
    if (this.#isStepping || this.fileReceiver.isActive || this.#withheld !== null) return 1
    if (this.#flushAtTick === null) return this.core.restTicks(0)
    return Math.min(this.core.restTicks(1), Math.max(1, this.#flushAtTick - this.#parts.ticks()))
  }

  /** Ignores all further events, including the completion of writes and reads that are in progress. */
  stop(): void {
    this.#isStopped = true
    this.fileReceiver.stop()
    this.#fileSource.stop()
  }

  /** Advances the work that follows the core's state. Call this after the core's own tick. */
  tickBackground(): void {
    const { log, comparison, watching, executor, guarded } = this.#parts
    log.tick(this.core.state)
    guarded(() => {
      comparison.tick(this.core.state)
      this.fileReceiver.tick(this.core.state)
      if (this.#withheld !== null && !this.fileReceiver.isActive) {
        this.#parts.post(this.#withheld.to, { type: 'core', message: this.#withheld })
        this.#withheld = null
      }
      this.#fileSource.tick(this.core.state.tick)
      watching.tick(this.core)
    })
    executor.isWatched = watching.isWatched
  }

  receive({ cluster, from, to, body }: Message<MemberBody>): void {
    if (this.#host.isBacklogged() && this.#couldFillMemory(body)) return
    const isForThisNode = to === this.#options.id
    if (body.type === 'repairRequest' || body.type === 'repairCopies') {
      if (isForThisNode && body.type === 'repairRequest')
        this.send(from, rowCopies(body, this.core.state, this.#options))
    } else if (body.type === 'compareRequest' || body.type === 'compareChunk') {
      if (isForThisNode) this.#parts.comparison.receive(from, body, this.core.state)
    } else if (body.type === 'fileRequest') {
      if (isForThisNode) this.#fileSource.receive(from, body, this.core.state)
    } else if (body.type === 'filePart' || body.type === 'fileDeclined') {
      if (isForThisNode) this.fileReceiver.receive(from, body)
    } else if (!this.fileReceiver.isActive || body.type === 'heartbeat' || body.type === 'config') {
      const message = { cluster, from, to, body: body.type === 'syncChunk' ? this.#shorten(body) : body }
      if (body.type === 'handoff') this.#handoffBallot = body.ballot.counter + 1
      this.step({ type: 'message', message })
    }
  }

  /**
   * Whether to drop a message while writes are piling up. The other members can keep committing without this node, which
   * would then run out of memory. It catches up later.
   */
  #couldFillMemory({ type }: MemberBody): boolean {
    // A series has a limited size, and the next one waits for the disk. Dropping its last chunk would cost a timeout.
    if (type === 'syncChunk') return (this.core.state.sync?.token ?? 0) === 0
    return type === 'accept' || type === 'chosen' || type === 'syncEnd'
  }

  /** Cuts off the part of a chunk that would take too long to merge. The core then requests that part again. */
  #shorten(body: SyncChunk): SyncChunk {
    const { sync, marks } = this.core.state
    // A new node has nothing to replace.
    if (sync?.nonce !== body.nonce || (marks.complete === 0 && !sync.whole)) return body
    const part = this.#host.shorten(body, sync.whole ? (body.behind ?? sync.cursor) : null)
    return part === null ? body : { ...body, ...part, continues: false }
  }

  /** Passes an event to the consensus core. If another event is still being handled, the new one waits in a queue. */
  step(event: Event): void {
    if (this.#isStopped) return
    this.#events.push(event)
    if (this.#isStepping) return
    this.#isStepping = true
    this.#parts.guarded(() => {
      for (let next = this.#events.shift(); next !== undefined && !this.#isStopped; next = this.#events.shift()) {
        this.#perform(this.core.step(next))
        if (this.#events.length === 0) this.#parts.proposing.propose()
      }
    })
    this.#isStepping = false
  }

  /** Carries out the effects in the order that `Effects` requires. */
  #perform({ persist, send, notices }: Effects): void {
    const config = this.core.state.config
    if (config !== this.#config) this.#onConfigChanged(config)
    if (persist !== null) {
      const { token, writes } = persist
      const durable = (): void => {
        this.#parts.guarded(() => this.#parts.durable.add(token, writes))
        this.step({ type: 'persisted', token })
      }
      const isDeferred = isDeferrable(writes, this.core.state.accepted?.slot)
      this.#flushAtTick = isDeferred ? this.#parts.ticks() + DEFERRED_TICKS_MAX : null
      this.#host.write(writes, durable, isDeferred)
      this.#parts.executor.merged(this.core.state.marks.applied)
      this.#parts.watching.wrote(writes)
      for (const write of writes) if (write.type === 'merge') this.#parts.continuity.add(write)
    }
    this.#flushIfDue()
    if (notices.some(({ type }) => type === 'round')) this.#parts.keepAlive.clear()
    for (const message of send) {
      this.#parts.durable.assertCovers(message.body)
      if (message.body.type === 'syncRequest') this.#withheld = this.fileReceiver.isActive ? message : null
      if (message === this.#withheld) continue
      if (message.body.type === 'heartbeatAck' && !this.#host.holdsStorage()) continue
      this.#parts.log.onMessage(message)
      this.#parts.keepAlive.sent(message)
      this.#parts.post(message.to, { type: 'core', message })
    }
    for (const notice of notices) this.#onNotice(notice)
    this.#parts.keepAlive.check()
  }

  /** Persists the deferred merge if no write has followed it in time, or if a message is waiting for it. */
  #flushIfDue(): void {
    if (this.#flushAtTick === null) return
    const isAwaited = this.core.awaitsLatestWrite
    if (!isAwaited && this.#parts.ticks() < this.#flushAtTick) return
    this.#flushAtTick = null
    this.#host.flush()
  }

  #onConfigChanged(config: Config): void {
    const before = this.#config
    this.#config = config
    this.#parts.addresses.update(config)
    // The leader may have moved to another address.
    if (this.core.role === 'follower') this.#parts.executor.deposed(this.#leader(this.core.state.leader))
    const members = config.members.map(({ address }) => address)
    if (members.join() !== before.members.map(({ address }) => address).join()) {
      this.#options.log.info({ members }, 'the members have changed')
      this.#host.reconfigured?.()
    }
  }

  #onNotice(notice: Notice): void {
    const { executor, timing, log, time, forwarded, lineage } = this.#parts
    switch (notice.type) {
      case 'role':
        if (notice.role === 'candidate') executor.candidate()
        if (notice.role === 'follower') executor.deposed(this.#leader(notice.leader))
        return log.onRoleChanged(notice.role, this.#leader(notice.leader), this.core.state.promised.counter)
      case 'leading': {
        const { slot, ballot, reproposed } = notice
        if (reproposed === null || lineage.restore?.revision === revisionOf(reproposed.body)) time.skipGracePeriod()
        return executor.leading(
          slot,
          reproposed?.body ?? null,
          this.#host.nowMs(),
          ballot.counter === this.#handoffBallot,
        )
      }
      case 'established':
        return executor.established()
      case 'proposed':
        if (timing.isOn) timing.onSlotStarted(this.#host.nowMs())
        return executor.proposed(notice.slot)
      case 'chosen':
        if (!timing.isOn) return executor.chosen(notice.slot)
        return timing.onSlotChosen(this.#host.nowMs(), () => executor.chosen(notice.slot))
      case 'learned':
        return forwarded.learned()
      case 'round':
        return executor.roundStarted(notice.round)
      case 'confirmed':
        return this.#host.holdsStorage() ? executor.confirmed(notice.round) : undefined
      case 'deposed':
        this.#parts.keepAlive.clear()
        return executor.deposed(this.#leader(notice.leader))
      case 'removed':
        return this.#parts.leave(notice.config)
      case 'serve':
        return this.#serve(notice)
      default:
        notice satisfies never
    }
  }

  #leader(id: NodeId | null): Leader | null {
    const address = id === null ? undefined : this.#parts.addresses.of(id)
    return id === null || address === undefined ? null : { id, address }
  }

  /** Sends the requested chunk, and continues with the following ones while the series has space. */
  #serve(request: ChunkRequestNotice): void {
    const { to, nonce, after, upTo, cursor: behind, series = { chunks: 1, bytes: 0 } } = request
    const isUrgent = to === this.core.state.leader || this.core.role === 'candidate'
    this.#serving.set(to, request)
    this.#host.serve(request, isUrgent, (served) => {
      if (this.#isStopped) return
      const { chunk, cursor } = served
      const left = { chunks: series.chunks - 1, bytes: series.bytes - chunk.length }
      const continues = cursor !== '' && left.chunks > 0 && left.bytes > 0 && this.#serving.get(to) === request
      // We have dropped the tombstones up to slot `floor`, so a receiver that is behind that slot could miss deletions.
      // Send the latest `floor`, because it may have advanced while we were reading the chunk.
      const { floor } = this.core.state.marks
      this.#parts.guarded(() => {
        this.send(to, { type: 'syncChunk', nonce, after, behind, cursor, continues, upTo, floor, chunk })
        if (continues) this.#serve({ ...request, cursor, series: left })
      })
    })
  }

  /** Sends a message that does not originate in the core. */
  send(to: NodeId, body: MemberBody): void {
    if (this.#isStopped) return
    const message = { cluster: this.#config.cluster, from: this.#options.id, to, body }
    this.#parts.post(to, { type: 'core', message })
  }
}

function logLostKeys({ merged: { lostKeys }, log }: EngineOptions): void {
  const [key] = lostKeys
  const further = lostKeys.size > 1 ? { further: lostKeys.size - 1 } : {}
  if (key !== undefined) log.error({ key, ...further }, 'a record is damaged, and no other node could supply a copy')
}
