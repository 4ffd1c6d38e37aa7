import { partitionPoint } from '../shared/sorted-keys.ts'
import { EncodedBatches } from './batch.ts'
import { type ChangeBlock, KEY_COST_ROWS } from './change-block.ts'
import type { DecreeChanges } from './decree-changes.ts'
import type { HubState } from './hub-state.ts'
import { encodeRowChange, ROW_BYTES, readRowHeader } from './rows.ts'

/** Identifies a block of changes by its decree's slot and its index within that decree. */
interface Position {
  readonly slot: number
  readonly block: number
}

/** One watch's cursor into a `MergedBatch`, which holds the last change to each key in the watch's backlog. */
export interface MergedReader {
  /** The last slot that the batch covers. */
  readonly slot: number
  /**
   * Returns the next part of the batch, and adds the cost of building it to `work`. Returns `'later'` if the work
   * budget runs out before the part is ready, or null if the changes are no longer available.
   */
  read(work: { rows: number }): EncodedBatches | 'later' | null
  /** Releases the batch. Must be called exactly once. */
  close(): void
}

/** Estimated memory overhead of each key and each part in a `MergedBatch`, in bytes. */
const KEY_BYTES = 50
const PART_BYTES = 300

/**
 * Manages the merged batches for lagging watches and limits their total memory. A merged batch combines many
 * transactions, keeping only the last change to each key.
 */
export class MergedBatches {
  readonly #hub: HubState
  /** All batches, oldest first. */
  readonly #all = new Set<MergedBatch>()
  /** The latest batch for each prefix. Another lagging watch may be able to reuse it. */
  readonly #latest = new Map<string, MergedBatch>()
  #bytes = 0

  constructor(hub: HubState) {
    this.#hub = hub
  }

  /**
   * Returns a reader for the merged changes under `prefix`, starting at the position `from`. Reuses another watch's
   * batch if possible.
   */
  open(prefix: string, from: Position): MergedReader {
    const latest = this.#latest.get(prefix)
    const batch = latest !== undefined && latest.slot >= from.slot ? latest : new MergedBatch(prefix, this.#hub)
    this.#latest.set(prefix, batch)
    this.#all.add(batch)
    batch.readers += 1
    /** The number of parts left to send. Null until the batch contains all the parts that this reader needs. */
    let left: number | null = null
    return {
      slot: batch.slot,
      read: (work) => {
        if (left === null) {
          if (!this.#extend(batch, from, work)) return null
          if (isBefore(from, batch.start)) return 'later'
          left = partitionPoint(batch.parts, ({ position }) => !isBefore(position, from))
        }
        if (left === 0) return batch.empty
        left -= 1
        return batch.parts[left]?.batches ?? null
      },
      close: () => {
        batch.readers -= 1
      },
    }
  }

  /**
   * Retires old batches. A retired batch takes no new readers, and is freed when its last reader is done. Call this on
   * every tick.
   */
  dropUnused(): void {
    for (const batch of this.#all) {
      if (this.#hub.ticks - batch.tick < this.#hub.options.lagTicks) return
      if (this.#latest.get(batch.prefix) === batch) this.#latest.delete(batch.prefix)
      if (batch.readers === 0) this.#drop(batch)
    }
  }

  /**
   * Extends the batch backwards towards the position `to`, and then enforces the memory limit. Returns false if the
   * required changes are no longer available, or if the batch has been evicted.
   */
  #extend(batch: MergedBatch, to: Position, work: { rows: number }): boolean {
    if (!this.#all.has(batch)) return false
    const bytesBefore = batch.bytes
    const canExtend = batch.extend(to, work)
    this.#bytes += batch.bytes - bytesBefore
    // While over the memory limit, evict the oldest batches, even if they have readers. Stalled clients must not hold
    // memory that active clients need.
    for (const oldest of this.#all) {
      if (this.#bytes <= this.#hub.options.mergedBytesMax) break
      this.#drop(oldest)
    }
    return canExtend && this.#all.has(batch)
  }

  #drop(batch: MergedBatch): void {
    this.#all.delete(batch)
    if (this.#latest.get(batch.prefix) === batch) this.#latest.delete(batch.prefix)
    this.#bytes -= batch.bytes
    batch.clear()
  }
}

/**
 * The backlog of a lagging watch, reduced to the last change to each key under the watched prefix.
 *
 * The batch ends at a fixed slot, so even a client that is slower than the writers can finish reading it.
 *
 * We build the batch backwards from that slot, one part per `ChangeBlock`. This lets watches share the batch even if
 * they lag by different amounts. Each watch reads the parts from its own position onward.
 */
class MergedBatch {
  readonly prefix: string
  readonly slot: number
  readonly tick: number
  /** An empty batch that only advances the client's revision. We send it if no change matches the watch's prefix. */
  readonly empty: EncodedBatches
  /** The encoded parts of the batch, newest first. They are sent oldest first. */
  parts: { readonly position: Position; readonly batches: EncodedBatches }[] = []
  /** The parts cover all changes from this position on. */
  start: Position
  bytes = 0
  readers = 0
  readonly #hub: HubState
  readonly #keys = new Set<string>()

  constructor(prefix: string, hub: HubState) {
    this.prefix = prefix
    this.#hub = hub
    this.slot = hub.recent.slot
    this.tick = hub.ticks
    this.start = { slot: this.slot + 1, block: 0 }
    this.empty = new EncodedBatches([{ revision: hub.recent.revision, changes: [], merged: true }])
  }

  /**
   * Extends the batch backwards until it reaches `to` or the work budget is spent. Returns false if the older changes
   * are no longer available.
   */
  extend(to: Position, work: { rows: number }): boolean {
    const { recent, options } = this.#hub
    while (isBefore(to, this.start) && work.rows < options.rowsAtOnce) {
      const slot = this.start.block > 0 ? this.start.slot : this.start.slot - 1
      if (slot <= recent.from) return false
      const decree = recent.at(slot)
      if (decree.beginsRestore) return false
      const position = { slot, block: Math.max(0, (this.start.block || decree.blocks.length) - 1) }
      const block = decree.blocks[position.block]
      if (block !== undefined && !this.#addPart(decree, block, position, work)) return false
      work.rows += KEY_COST_ROWS
      this.start = position
    }
    return true
  }

  clear(): void {
    this.parts = []
    this.#keys.clear()
  }

  /**
   * Adds a block's changes to the batch, skipping keys for which the batch already contains a newer change. If any
   * required value is no longer available, adds nothing and returns false.
   */
  #addPart(decree: DecreeChanges, block: ChangeBlock, position: Position, work: { rows: number }): boolean {
    const found = new Map<string, Uint8Array>()
    const indexes = block.matching(this.prefix, work)
    work.rows += indexes.length
    for (const index of indexes.toReversed()) {
      const key = block.keys[index] ?? ''
      if (this.#keys.has(key) || found.has(key)) continue
      const change = decree.hasValues ? block.change(index) : this.#readRow(key)
      if (change === null) return false
      found.set(key, change)
    }
    if (found.size === 0) return true
    const changes = [...found.values()].reverse()
    const batches = new EncodedBatches(
      [{ revision: this.empty.revision, changes, merged: true, more: this.parts.length > 0 }],
      this.prefix,
      this.#hub.recent.timeMs,
    )
    for (const key of found.keys()) this.#keys.add(key)
    this.parts.push({ position, batches })
    this.bytes += PART_BYTES + found.size * KEY_BYTES + batches.bytes
    work.rows += batches.bytes / ROW_BYTES
    return true
  }

  /**
   * Reads a change from the store when its value is no longer in memory. Returns null if the key was overwritten after
   * this batch's slot, or if the key's tombstone has been dropped.
   */
  #readRow(key: string): Uint8Array | null {
    const row = this.#hub.rows.entry(key)
    if (row === undefined) return null
    const head = readRowHeader(row)
    return head.slot <= this.slot ? encodeRowChange(key, row, head) : null
  }
}

function isBefore(one: Position, other: Position): boolean {
  return one.slot < other.slot || (one.slot === other.slot && one.block < other.block)
}
