import { ALL_ENTRIES } from '../../proto/wire/entries-format.ts'
import { epochAt } from '../../proto/wire/epochs.ts'
import type { Cursor, History } from '../history/index.ts'
import { type Batch, EncodedBatches, type Progress } from './batch.ts'
import type { BatchCache } from './batch-cache.ts'
import { CatchUp } from './catch-up.ts'
import { KEY_COST_ROWS } from './change-block.ts'
import type { DecreeChanges } from './decree-changes.ts'
import { readHistory } from './history-batches.ts'
import type { HubState, Timeline } from './hub-state.ts'
import type { MergedBatches, MergedReader } from './merged-batches.ts'
import type { RevisionProbe } from './revision-probe.ts'

/** What a watch needs from its hub. */
interface WatchSource extends HubState {
  readonly cache: BatchCache
  readonly history: History | undefined
  readonly timeline: Timeline
  readonly mergedBatches: MergedBatches
  /** The unfinished catch-ups of all watches. */
  readonly catchUps: Set<CatchUp>
  readonly isReady: boolean
  isShared(prefix: string): boolean
}

/** Optional settings of a watch. See `WatchBegin` in store.proto. */
export interface WatchDetail {
  readonly exact?: boolean | undefined
  readonly previous?: boolean | undefined
  /** Without a probe, a watch that starts at a future revision skips the changes up to it, as in etcd. */
  readonly probe?: RevisionProbe | undefined
  /** The epoch of the starting revision. It is checked only if there is a probe. */
  readonly epoch?: string | undefined
}

/**
 * One client's subscription to a key prefix, and its position in the stream of changes. Call `read` whenever the client
 * can accept more data.
 */
export class Watch {
  readonly prefix: string
  readonly sharingKey: string
  readonly #source: WatchSource
  /** Called when `read` may be able to make progress. */
  readonly wake: () => void
  /** The client has seen all changes up to this slot. Null if the slot is not known yet. */
  #slot: number | null = null
  /** The client has seen all changes up to this revision. Null if it wants only future changes. */
  #revision: number | null
  readonly #unreadRevision: number
  /** Whether the client wants all existing entries before it receives changes. */
  #wantsAll: boolean
  /** Undefined once the starting revision has been checked. */
  #probe: RevisionProbe | undefined
  readonly #epoch: string | undefined
  readonly #detail: WatchDetail
  /**
   * How many of the current transaction's changes we have read from the history. A large transaction takes several
   * reads.
   */
  #skipped = 0
  #isIdle = false
  /** True until the client has received its first batch. */
  #isNew = true
  #catchUp: CatchUp | null = null
  #mergedReader: MergedReader | null = null
  /** The index of the next `ChangeBlock` to read in the decree after `#slot`. */
  #block = 0
  /** Whether the client has received some parts of a batch, but not the last one. */
  #isBatchOpen = false
  readonly #openedTick: number
  /** The work done by the last `read`. */
  readonly #work = { rows: 0 }

  /**
   * @param after The last revision that the client has seen. Pass 0 to receive all existing entries first, or null to
   * receive only future changes.
   * @param unreadRevision The store's current revision, or 0 if `source` is up to date and can supply that revision.
   * Used as the starting point when `after` is null.
   */
  constructor(
    prefix: string,
    after: number | null,
    source: WatchSource,
    wake: () => void,
    detail: WatchDetail,
    unreadRevision: number,
  ) {
    this.prefix = prefix
    this.sharingKey = prefix
    this.#source = source
    this.wake = wake
    this.#revision = after
    this.#unreadRevision = unreadRevision
    this.#wantsAll = after === 0
    this.#probe = detail.probe
    this.#epoch = detail.epoch
    // A continuous backup needs the time of each change, so it cannot be served from the history, which records none.
    this.#detail = prefix === ALL_ENTRIES ? {} : detail
    this.#openedTick = source.ticks
  }

  /** Whether the watch has a backlog to send. Always false until the first batch is complete. */
  get isBehind(): boolean {
    return !this.#isNew && !this.#isIdle
  }

  /** Whether the starting revision has yet to be checked. The hub must wake such a watch even without a new decree. */
  get isProbing(): boolean {
    return this.#probe !== undefined
  }

  /** How much of its work budget the last `read` used, where 1 is the whole budget. */
  get effort(): number {
    return this.#work.rows / this.#source.options.rowsAtOnce
  }

  /**
   * Resumes an idle watch because new changes have arrived. `slot` and `revision` give the position just before those
   * changes.
   */
  continue(slot: number, revision: number): void {
    if (!this.#isIdle) return
    this.#isIdle = false
    this.#slot = slot
    this.#revision = Math.max(this.#revision ?? 0, revision)
    this.wake()
  }

  /** Returns the next changes, up to about `bytesMax` bytes. A large batch may take several calls. */
  read(bytesMax: number): Progress {
    this.#work.rows = 0
    if (this.#isIdle) return 'idle'
    if (!this.#source.isReady || !this.#checkStart()) return 'waiting'
    const progress = this.#next(bytesMax)
    if (typeof progress === 'string') return progress
    this.#isBatchOpen = progress.more
    if (!progress.more) this.#isNew = false
    return progress
  }

  /** Stops catching up or reading the merged backlog (see `#shouldMerge`), so that the memory can be freed. */
  release(): void {
    if (this.#catchUp !== null) this.#source.catchUps.delete(this.#catchUp)
    this.#catchUp = null
    this.#mergedReader?.close()
    this.#mergedReader = null
  }

  /**
   * Starts over with all entries if the cluster has not reached the client's revision, or has it in another epoch. The
   * revision must then come from another history. Returns false while this node may merely lag, and cannot know the epoch.
   */
  #checkStart(): boolean {
    const probe = this.#probe
    if (probe === undefined) return true
    const { recent, ticks, timeline } = this.#source
    const after = this.#revision ?? 0
    if (after > recent.revision) probe.ask(ticks)
    const isUnreached = after > (probe.revision ?? after)
    if (after > recent.revision && !isUnreached) return false
    if (isUnreached || (this.#epoch !== undefined && this.#epoch !== epochAt(timeline.epochs?.() ?? [], after))) {
      this.#revision = 0
      this.#wantsAll = true
    }
    this.#probe = undefined
    return true
  }

  #next(bytesMax: number): Progress {
    if (this.#catchUp !== null) return this.#readCatchUp(this.#catchUp, bytesMax)
    if (this.#mergedReader !== null) return this.#readMerged(this.#mergedReader, bytesMax)
    const { recent, options } = this.#source
    if (this.#revision === null) {
      // The client wants only future changes. First send an empty batch, so that it knows where the watch starts.
      this.#revision = this.#unreadRevision || recent.revision
      return new EncodedBatches([{ revision: this.#revision, changes: [] }])
    }
    const { exact = false, previous = false } = this.#detail
    const needsAll = this.#isNew && this.#wantsAll
    const { history } = this.#source
    if (history !== undefined && (exact || (previous && !needsAll)) && this.#block === 0) {
      if (!history.mergePending()) return this.#later()
      const cursor = { revision: this.#revision, skipped: this.#skipped }
      const { start, revision } = history.window
      if (cursor.revision >= start && revision >= recent.revision) return this.#readHistory(history, cursor, bytesMax)
      this.#skipped = 0
      // We sent part of a transaction, and the history can no longer supply the rest. The client must discard that part
      // and catch up from the store.
      if (cursor.skipped > 0 && this.#isBatchOpen) return this.#beginCatchUp(-1, bytesMax)
    }
    if (needsAll) return this.#beginCatchUp(null, bytesMax)
    if (this.#slot === null || this.#slot < recent.from) {
      this.#slot = recent.slotAt(this.#revision)
      this.#block = 0
    }
    if (this.#slot === null) return this.#beginCatchUp(-1, bytesMax)
    while (this.#slot < recent.slot) {
      if (this.#work.rows >= options.rowsAtOnce) return 'later'
      const decree = recent.at(this.#slot + 1)
      if (decree.beginsRestore && this.#revision < decree.revision) return this.#beginCatchUp(null, bytesMax)
      if (this.#shouldMerge(decree, this.#revision)) {
        this.#mergedReader = this.#source.mergedBatches.open(this.prefix, { slot: decree.slot, block: this.#block })
        return this.#readMerged(this.#mergedReader, bytesMax)
      }
      if (!decree.hasValues) return this.#beginCatchUp(this.#slot, bytesMax)
      const batches = this.#readBlock(decree, this.#revision)
      if (batches?.more === false) this.#revision = batches.revision
      this.#block += 1
      if (this.#block >= decree.blocks.length) {
        this.#slot += 1
        this.#block = 0
        this.#revision = Math.max(this.#revision, decree.revision)
      }
      if (batches !== null) return batches
    }
    return this.#becomeIdle(this.#revision)
  }

  #becomeIdle(revision: number): Progress {
    this.#isIdle = true
    return this.#isNew ? new EncodedBatches([{ revision, changes: [] }]) : 'idle'
  }

  #later(): Progress {
    this.#work.rows += this.#source.options.rowsAtOnce
    return 'later'
  }

  #readHistory({ window }: History, cursor: Cursor, bytesMax: number): Progress {
    // The history is read by revision rather than by slot, so the cached slot is about to become stale.
    this.#slot = null
    if (cursor.revision >= window.revision) return this.#becomeIdle(cursor.revision)
    const { prefix } = this
    const { cache, options } = this.#source
    const reader = { prefix, cursor, wantsPrevious: this.#detail.previous === true, isOpen: this.#isBatchOpen }
    const read = () => readHistory(window, reader, { bytesMax, rowsMax: options.rowsAtOnce }, this.#work)
    const key = `history ${cursor.revision} ${cursor.skipped} ${reader.wantsPrevious} ${reader.isOpen} ${prefix}`
    const batches = this.#source.isShared(prefix) ? cache.get(key, read) : read()
    this.#revision = batches.next.revision
    this.#skipped = batches.next.skipped
    return batches.count > 0 ? batches : 'later'
  }

  /**
   * Reads the decree's next `ChangeBlock` and encodes the changes to watched keys, skipping changes up to revision
   * `known`. Returns null if there is nothing to send.
   */
  #readBlock(decree: DecreeChanges, known: number): EncodedBatches | null {
    const block = decree.blocks[this.#block]
    this.#work.rows += KEY_COST_ROWS
    if (block === undefined || decree.revision <= known) return null
    const encode = (): EncodedBatches | null => {
      const indexes = block.matching(this.prefix, this.#work)
      this.#work.rows += indexes.length
      const batches = decree.batchesOf(block, indexes, known, this.#isBatchOpen)
      return batches.length === 0 ? null : this.#encode(batches, decree.timeMs)
    }
    if (!this.#source.isShared(this.prefix)) return encode()
    return this.#source.cache.get(`${decree.slot} ${this.#block} ${known} ${this.#isBatchOpen} ${this.prefix}`, encode)
  }

  /**
   * Whether to collapse the client's backlog into one batch with the last change to each key, instead of sending every
   * transaction.
   */
  #shouldMerge(decree: DecreeChanges, known: number): boolean {
    const { recent, options, ticks } = this.#source
    // A client that resumes from an old revision is not necessarily slow. So do not count the time before the watch
    // opened as lag.
    const behindTicks = ticks - Math.max(decree.tick, this.#openedTick)
    const isLagging = behindTicks >= options.lagTicks && recent.revision - known >= options.lagRevisions
    // We merge in two cases:
    // - The decree's values are no longer in memory, so we cannot replay its transactions.
    // - This watch lags, and other watches have the same prefix. Replaying every transaction for each watch would be
    //   too expensive, but they can all share one merged batch.
    if (this.#isBatchOpen || (decree.hasValues && !(isLagging && this.#source.isShared(this.prefix)))) return false
    // Do not merge the backlog if the client has already received part of the current block of changes. A merged batch
    // covers whole blocks, so the client would receive that part twice.
    return known <= decree.before || (decree.isWhole && known < (decree.blocks[this.#block]?.revisions[0] ?? 0))
  }

  #readMerged(merging: MergedReader, bytesMax: number): Progress {
    const progress = merging.read(this.#work)
    if (progress === 'later' || progress?.more === true) return progress
    this.release()
    if (progress === null) return this.#beginCatchUp(this.#slot, bytesMax)
    this.#slot = merging.slot
    this.#block = 0
    this.#revision = progress.revision
    return progress
  }

  /**
   * Starts sending the changes that the client has missed, and returns the first chunk.
   *
   * @param slot Where to resume:
   * - The last slot that the client has seen, if known.
   * - `-1` to resume from the client's last revision.
   * - `null` to start over and send all entries.
   */
  #beginCatchUp(slot: number | null, bytesMax: number): Progress {
    const known = slot === null ? null : { slot, revision: this.#revision ?? 0 }
    this.#catchUp = new CatchUp(this.prefix, this.#source, known, this.#isBatchOpen)
    this.#source.catchUps.add(this.#catchUp)
    return this.#readCatchUp(this.#catchUp, bytesMax)
  }

  #readCatchUp(catchUp: CatchUp, bytesMax: number): Progress {
    this.#work.rows += this.#source.options.rowsAtOnce
    const progress = catchUp.read(bytesMax)
    if (typeof progress === 'string') return progress
    if (!progress.more) {
      this.release()
      this.#slot = catchUp.slot
      this.#block = 0
      this.#revision = progress.revision
    }
    return this.#encode([progress], this.#source.recent.timeMs)
  }

  #encode(batches: readonly Batch[], timeMs: number): EncodedBatches {
    return new EncodedBatches(batches, this.prefix, timeMs, this.#source.timeline.clockMs?.())
  }
}
