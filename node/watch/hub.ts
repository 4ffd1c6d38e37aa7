import { ALL_ENTRIES } from '../../proto/wire/entries-format.ts'
import type { History } from '../history/index.ts'
import { TICK_MS } from '../shared/tick.ts'
import { BatchCache } from './batch-cache.ts'
import type { CatchUp } from './catch-up.ts'
import { KEY_COST_ROWS } from './change-block.ts'
import { DecreeChanges, revisionOf, type Steps, timeOf } from './decree-changes.ts'
import type { Timeline } from './hub-state.ts'
import { LiveQueries } from './live.ts'
import { MergedBatches } from './merged-batches.ts'
import { DEFAULT_WATCH_OPTIONS, type WatchOptions } from './options.ts'
import { RecentChanges } from './recent-changes.ts'
import type { WatchedRows } from './rows.ts'
import { Watch, type WatchDetail } from './watch.ts'

/** The hub yields to the event loop after this many steps of work. A step is `WatchOptions.rowsAtOnce` rows. */
const STEPS_PER_TURN = 4
/** How often a watch looks for the answer to its `RevisionProbe`. */
const PROBE_TICKS = 5

/** The node's progress in merging chosen decrees, that is, applying them to the store. */
export interface MergeProgress {
  /** Every slot up to this one is merged. */
  readonly complete: number
  /** The highest slot whose changes may already be visible in the store's rows. */
  readonly shown: number
  /** The body of the decree in slot `complete`. Null if the node does not have it, e.g. after a snapshot. */
  readonly body: Uint8Array | null
  /**
   * Whether the revision at slot `complete` is known. The revision is read from `body`, so this flag is true if `body`
   * is available. The flag is also true while `complete` is 0.
   */
  readonly isKnown: boolean
}

/**
 * Notifies watches of the changes in each decree that the node applies to the store, in slot order.
 *
 * After `quietTicksMax` ticks without any watches, the hub stops tracking decrees until a watch is opened.
 */
export class WatchHub {
  readonly options: WatchOptions
  recent: RecentChanges
  readonly rows: WatchedRows
  readonly history: History | undefined
  readonly timeline: Timeline
  readonly cache = new BatchCache()
  readonly mergedBatches: MergedBatches
  readonly catchUps = new Set<CatchUp>()
  readonly live: LiveQueries
  /** The hub has notified the watches of all changes up to this revision. */
  revision = 0
  ticks = 0
  readonly #soon: (run: () => void) => void
  /** The node's progress in applying decrees to the store. The node may be ahead of the hub. */
  #merged: MergeProgress = { complete: 0, shown: 0, body: null, isKnown: false }
  /** The paused `#dispatchChanges` generator, or null if it has finished. */
  #steps: Steps | null = null
  #isWorkScheduled = false
  readonly #watches = new Set<Watch>()
  /** The watches, indexed first by prefix length and then by prefix. */
  readonly #byPrefix = new Map<number, Map<string, Set<Watch>>>()
  /** The watches that are waiting for the next decree. */
  readonly #waiting = new Set<Watch>()
  /** Merged decrees that are waiting to be decoded, e.g. because an earlier slot is still missing. */
  readonly #pendingDecrees = new Map<number, Uint8Array>()
  #pendingBytes = 0
  /** Whether the hub is tracking decrees. If so, the node must report every decree that it merges. */
  isActive: boolean
  /** Whether the hub knows the current revision and can follow new decrees. False during catch-up from a snapshot. */
  isReady = false
  /**
   * The highest slot whose changes may be visible in the store, as far as the hub knows. An incoming snapshot can add
   * rows from later slots, so callers must also check the slot of each row.
   */
  shown = 0
  #quietTicks = 0

  /** `soon` runs a function in a later turn of the event loop. */
  constructor(
    rows: WatchedRows,
    soon: (run: () => void) => void,
    options: Partial<WatchOptions> = {},
    history?: History,
    timeline: Timeline = {},
  ) {
    this.timeline = timeline
    this.history = history
    this.options = { ...DEFAULT_WATCH_OPTIONS, ...options }
    this.rows = rows
    this.#soon = soon
    this.live = new LiveQueries(this.options, soon)
    this.mergedBatches = new MergedBatches(this)
    this.recent = new RecentChanges(this.options)
    this.isActive = this.options.quietTicksMax === Number.POSITIVE_INFINITY
  }

  get size(): number {
    return this.#watches.size + this.live.size
  }

  /** Starts tracking decrees, if necessary. `merged` is the node's current progress. */
  activate(merged: MergeProgress): void {
    if (this.isActive) return
    this.isActive = true
    this.#restart(merged)
  }

  /** Starts a watch (see `Watch`). `merged` is the node's current progress. The caller must `close` the watch. */
  open(prefix: string, after: number | null, merged: MergeProgress, wake: () => void, detail: WatchDetail = {}): Watch {
    this.activate(merged)
    // The hub may still have a backlog of decrees to decode. Find where the backlog ends, so that a watch for future
    // changes can start after that point.
    const backlogRevision = this.recent.slot < merged.complete && merged.body !== null ? revisionOf(merged.body) : 0
    const watch = new Watch(prefix, after, this, wake, detail, backlogRevision)
    this.#watches.add(watch)
    const groups = this.#byPrefix.get(prefix.length) ?? new Map<string, Set<Watch>>()
    this.#byPrefix.set(prefix.length, groups.set(prefix, (groups.get(prefix) ?? new Set<Watch>()).add(watch)))
    return watch
  }

  /** Whether several watches have this prefix. */
  isShared(prefix: string): boolean {
    return (this.#byPrefix.get(prefix.length)?.get(prefix)?.size ?? 0) > 1
  }

  close(watch: Watch): void {
    if (!this.#watches.delete(watch)) return
    watch.release()
    this.#waiting.delete(watch)
    const { prefix } = watch
    const groups = this.#byPrefix.get(prefix.length)
    const group = groups?.get(prefix)
    group?.delete(watch)
    if (group?.size === 0) groups?.delete(prefix)
    if (groups?.size === 0) this.#byPrefix.delete(prefix.length)
  }

  /** Registers the watch to be woken by the next decree. Call this when the watch's `read` returns `waiting`. */
  await(watch: Watch): void {
    if (this.#watches.has(watch)) this.#waiting.add(watch)
  }

  tick(): void {
    this.ticks += 1
    if (this.ticks % this.options.lagTicks === 0) this.cache.clear()
    this.mergedBatches.dropUnused()
    this.live.tick(TICK_MS)
    if (this.ticks % PROBE_TICKS === 0) for (const watch of this.#waiting) if (watch.isProbing) watch.wake()
    this.#quietTicks = this.size > 0 ? 0 : this.#quietTicks + 1
    if (!this.isActive || this.#quietTicks < this.options.quietTicksMax) return
    this.isActive = false
    this.#clearPending()
    this.recent = new RecentChanges(this.options)
    this.#steps = null
  }

  /** Queues a decree that the node has merged. Call `proceed` afterwards to deliver the changes to the watches. */
  add(slot: number, body: Uint8Array): void {
    if (slot <= this.recent.slot || this.#pendingDecrees.has(slot)) return
    this.#pendingDecrees.set(slot, body)
    this.#pendingBytes += body.length
    // The queue grows while we wait for a missing slot or decode a large decree. If the queue gets too big, drop it and
    // let the watches catch up from the store.
    const isBehindGap = slot > this.recent.slot + 1
    if (isBehindGap && this.#pendingBytes > this.options.valueBytesMax) this.#clearPending()
  }

  /**
   * Delivers newly merged decrees to the watches. Call this after every merge. Small decrees are delivered immediately,
   * and large ones over several turns of the event loop.
   */
  proceed(merged: MergeProgress): void {
    this.shown = Math.max(this.shown, merged.shown)
    this.#merged = merged
    this.#work()
  }

  #work(): void {
    this.#steps ??= this.#dispatchChanges()
    for (let rows = 0; rows < STEPS_PER_TURN * this.options.rowsAtOnce; ) {
      const step = this.#steps.next()
      if (step.done === true) {
        this.#steps = null
        return
      }
      rows += step.value
    }
    if (this.#isWorkScheduled) return
    this.#isWorkScheduled = true
    this.#soon(() => {
      this.#isWorkScheduled = false
      if (this.#steps !== null) this.#work()
    })
  }

  /** Decodes the merged decrees in slot order, and wakes the affected watches. */
  *#dispatchChanges(): Steps {
    if (!this.isReady) return this.#restart(this.#merged)
    while (this.recent.slot < this.#merged.complete) {
      const slot = this.recent.slot + 1
      const body = this.#pendingDecrees.get(slot)
      // The decree is missing if the node caught up from a snapshot, or if our queue overflowed. Skip to the node's
      // current slot.
      if (body === undefined) return this.#restart(this.#merged)
      const decree = yield* DecreeChanges.read(
        { slot, before: this.recent.revision, tick: this.ticks },
        body,
        this.options,
      )
      if (this.#pendingDecrees.delete(slot)) this.#pendingBytes -= body.length
      this.recent.add(decree)
      for (const oldest of this.recent.evict()) {
        const { catchUps, options } = this
        for (const catchUp of catchUps) yield catchUp.keepKeysOf(oldest, options.keptBytesMax / catchUps.size)
      }
      // Waking the watches can take several event loop turns. The decree must already be in `recent`, or a watch that
      // starts or catches up in the meantime would miss it.
      yield* this.#wake(decree)
      if (decree.beginsRestore) this.live.changedAll()
      else if (this.live.size > 0) for (const { keys } of decree.blocks) yield* this.live.changed(keys)
      this.revision = decree.revision
      this.#wakeWaiting()
      yield 1
    }
  }

  *#wake(decree: DecreeChanges): Steps {
    const woken = new Set<ReadonlySet<Watch>>()
    let rows = 0
    const wake = (group: ReadonlySet<Watch> | undefined): void => {
      if (group === undefined || woken.has(group)) return
      woken.add(group)
      for (const watch of group) watch.continue(decree.slot - 1, decree.before)
      rows += group.size
    }
    if (decree.beginsRestore) return wake(this.#watches)
    wake(this.#byPrefix.get(ALL_ENTRIES.length)?.get(ALL_ENTRIES))
    for (const { keys } of decree.blocks) {
      for (const key of keys) {
        for (const [length, groups] of this.#byPrefix) if (length <= key.length) wake(groups.get(key.slice(0, length)))
        rows += KEY_COST_ROWS * Math.min(this.#byPrefix.size, key.length + 1)
        if (rows < this.options.rowsAtOnce) continue
        yield rows
        rows = 0
      }
    }
    yield rows
  }

  #wakeWaiting(): void {
    const waiting = [...this.#waiting]
    this.#waiting.clear()
    for (const watch of waiting) watch.wake()
  }

  /** Restarts change tracking at slot `complete`, skipping the decrees that the hub has missed. */
  #restart({ complete, shown, body, isKnown }: MergeProgress): void {
    this.shown = Math.max(this.shown, shown)
    const { slot, revision } = this.recent
    const wasReady = this.isReady
    // We read the current revision from the latest decree. That decree may be missing after a snapshot, in which case
    // the hub must wait for a new decree.
    this.isReady = isKnown
    for (const early of this.#pendingDecrees.keys()) {
      if (early > complete) continue
      this.#pendingBytes -= this.#pendingDecrees.get(early)?.length ?? 0
      this.#pendingDecrees.delete(early)
    }
    if (this.isReady) {
      this.recent = new RecentChanges(
        this.options,
        complete,
        body === null ? 0 : revisionOf(body),
        body === null ? 0 : timeOf(body),
      )
      this.revision = this.recent.revision
      this.live.changedAll()
    }
    if (wasReady) for (const watch of this.#watches) watch.continue(slot, revision)
    if (this.isReady) this.#wakeWaiting()
  }

  #clearPending(): void {
    this.#pendingDecrees.clear()
    this.#pendingBytes = 0
  }
}
