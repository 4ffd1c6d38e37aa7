import type { Core, NodeId, Write } from '../core/index.ts'
import { checkNotRestoring, latestRestore } from '../exec/index.ts'
import { History, type HistoryHost, HistoryWindow } from '../history/index.ts'
import { type MergeProgress, revisionOf, Watches, type WatchesHost } from '../watch/index.ts'
import type { EngineOptions } from './host.ts'
import { Retention } from './retention.ts'

type State = Core['state']
type Options = Pick<EngineOptions, 'merged' | 'view' | 'restored' | 'watches' | 'retention' | 'history'>
type Host = Omit<HistoryHost, 'rejection'> & Pick<WatchesHost, 'epochs' | 'clockMs'>

/** Serves watches and historical reads on this node, and decides how long to keep the tombstones that they need. */
export class Watching {
  readonly watches: Watches
  readonly history: History | undefined
  readonly #view: Options['view']
  readonly #state: () => State | null
  readonly #contact = new ContactMonitor()
  readonly #audience = new RemoteWatchers()
  readonly #retention: Retention
  #isWatched = false
  #tombstones = 0

  /** `state` returns the Paxos core's state, or null if the core has not started yet or has stopped. */
  constructor(options: Options, state: () => State | null, loop: Host) {
    this.#view = options.view
    this.#state = state
    this.#retention = new Retention(options.restored.marks, options.retention)
    if (options.history !== undefined) {
      const window = new HistoryWindow(options.history)
      options.merged.observe(window)
      const rejection = () => checkNotRestoring({ restore: latestRestore({ view: options.view, flight: null }) })
      this.history = new History(window, options.view, { ...loop, rejection }, options.watches?.rowsAtOnce)
    }
    const { history } = this
    this.watches = new Watches(
      { rows: options.merged, history, cluster: () => state()?.config.cluster, merged: () => this.#merged(), ...loop },
      options.watches,
    )
  }

  /** Whether any node in the cluster has watchers or keeps a history of past revisions. */
  get isWatched(): boolean {
    return this.#isWatched
  }

  /**
   * Whether this node has watchers or keeps a history of past revisions. Such a node must know what each transaction
   * changed, and should learn of new decrees without delay.
   */
  get hasReaders(): boolean {
    return this.watches.size > 0 || this.history !== undefined
  }

  /** Records whether another member has watchers, as reported in its response to a ping. */
  onPong(member: NodeId, isWatched: boolean): void {
    this.#audience.onPong(member, isWatched, this.#state()?.tick ?? 0)
  }

  /** Returns the highest slot whose tombstones may be dropped. Call this on every tick. */
  collectMax({ tick, marks }: State): number {
    return this.#retention.tick(tick, marks.complete, this.#isWatched, () => this.#countTombstones())
  }

  /**
   * Returns the number of stored tombstones. While the store is merging decrees, returns a cached count to avoid
   * blocking.
   */
  #countTombstones(): number {
    if (this.#view.isMerging !== true) this.#tombstones = this.#view.rowCounts.tombstones
    return this.#tombstones
  }

  /**
   * Notifies watchers and history readers of the Paxos core's latest writes. Call this once the writes can be read from
   * the store.
   */
  wrote(writes: readonly Write[]): void {
    this.#wakeHistory()
    if (this.watches.isActive) this.watches.merged(mergedDecrees(writes))
  }

  #wakeHistory(): void {
    const { history } = this
    if (history === undefined) return
    const { window } = history
    // The history must have no gaps, so reset it if this node has skipped slots, for example by catching up from a
    // snapshot.
    if (this.#view.isMerging !== true && window.slot < (this.#state()?.marks.complete ?? 0)) window.close()
    if (!window.isOpen) {
      // Open the history only if the store contains nothing newer than slot `complete`. An incoming snapshot may
      // already have added newer rows.
      const { complete, shown, body, isKnown } = this.#merged()
      const revision = body === null ? 0 : revisionOf(body)
      if (isKnown && shown === complete && revision === this.#view.revision) history.open(complete, revision)
    }
    history.wake()
  }

  /** Updates the history, the watches and `isWatched`. Call this after the Paxos core has handled a tick. */
  tick(core: Core): void {
    this.history?.window.tick()
    this.#wakeHistory()
    this.watches.tick(this.#contact.tick(core, this.#merged().isKnown))
    this.#isWatched = this.hasReaders || this.#audience.hasAny(core.state.tick)
  }

  /** Returns this node's progress in merging chosen decrees into its store. */
  #merged(): MergeProgress {
    const state = this.#state()
    if (state === null) return { complete: 0, shown: 0, body: null, isKnown: false }
    const { complete, applied } = state.marks
    const body = state.recent.get(complete)?.body ?? null
    return {
      complete,
      shown: Math.max(applied, state.highestPeerFloor),
      body,
      isKnown: complete === 0 || body !== null,
    }
  }
}

function* mergedDecrees(writes: readonly Write[]): Iterable<{ readonly slot: number; readonly body: Uint8Array }> {
  for (const write of writes) if (write.type === 'merge') yield { slot: write.slot, body: write.decree.body }
}

/** How long we assume that a member still has watchers after its last report (3 s). Members report twice a second. */
const REPORT_EXPIRY_TICKS = 300

/** Tracks whether any other node has watchers. */
class RemoteWatchers {
  /** The tick at which each member last reported having watchers. */
  readonly #watchedAt = new Map<NodeId, number>()

  /** Records whether a member reported watchers in its ping response. */
  onPong(node: NodeId, isWatched: boolean, tick: number): void {
    if (isWatched) this.#watchedAt.set(node, tick)
    else this.#watchedAt.delete(node)
  }

  hasAny(tick: number): boolean {
    for (const [node, at] of this.#watchedAt) {
      if (tick - at <= REPORT_EXPIRY_TICKS) return true
      this.#watchedAt.delete(node)
    }
    return false
  }
}

/** Watchers should switch to another node if this node lags or is disconnected for more than one second. */
const LAG_TICKS_MAX = 100

/** Determines whether this node learns of new decrees quickly enough to serve watchers. */
export class ContactMonitor {
  /** The last tick at which this node had evidence of being in contact with a majority. */
  #lastContactAt = Number.NEGATIVE_INFINITY
  /** The latest heartbeat round that a majority confirmed while this node was the leader. */
  #confirmed = 0
  /**
   * The slot that this node must catch up to, and the tick at which that target was set. Null while the node is out of
   * contact with a majority.
   */
  #target: { readonly slot: number; readonly at: number } | null = null

  /**
   * Returns the reason why this node cannot serve watchers, or null if it can. Call this on every tick.
   *
   * `isRevisionKnown` is true if the node knows the revision of its last complete slot. Watchers need that revision, so
   * the node does not count as caught up without it.
   */
  tick({ state }: Core, isRevisionKnown: boolean): string | null {
    const { tick, phase, marks, knownChosen } = state
    if (phase.type !== 'leading') this.#lastContactAt = Math.max(this.#lastContactAt, state.leaderHeardAt)
    else if (phase.confirmed !== this.#confirmed) {
      this.#confirmed = phase.confirmed
      this.#lastContactAt = tick
    }
    if (tick - this.#lastContactAt > LAG_TICKS_MAX) {
      this.#target = null
      return 'this node has lost contact with the other nodes.'
    }
    // The node may have missed many slots while it was cut off. Set `at` to the distant past, so that the node counts
    // as lagging until it has caught up.
    this.#target ??= { slot: knownChosen, at: Number.NEGATIVE_INFINITY }
    if (isRevisionKnown && marks.complete >= this.#target.slot) this.#target = { slot: knownChosen, at: tick }
    return tick - this.#target.at > LAG_TICKS_MAX ? 'this node is catching up with the other nodes.' : null
  }
}
