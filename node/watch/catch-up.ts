import { ALL_ENTRIES } from '../../proto/wire/entries-format.ts'
import { compareKeys, FIRST_USER_KEY, successorKey } from '../shared/sorted-keys.ts'
import type { Batch, Progress } from './batch.ts'
import { type ChangeBlock, KEY_COST_ROWS } from './change-block.ts'
import type { DecreeChanges } from './decree-changes.ts'
import type { HubState } from './hub-state.ts'
import { encodeDeletion, encodeRowChange, ROW_BYTES, readRowHeader } from './rows.ts'

/** The memory overhead of a key in a map. */
const KEY_BYTES = 80

/** The encoded changes of one `read`. */
interface Chunk {
  readonly changes: Uint8Array[]
  bytesLeft: number
}

/**
 * Brings a watch up to date with a single batch. The batch contains the latest state of every changed key, or of all
 * keys if the client must start over.
 *
 * The batch is built in chunks, and the store keeps changing in the meantime. Two phases are therefore needed:
 *
 * 1. Scan the rows in key order. Some rows may include changes made after the scan began.
 * 2. Append all changes made since the scan began, up to the newest slot that the scan could have seen.
 *
 * The second phase ensures that the client ends up with exactly the state as of one slot.
 *
 * A long scan outlasts the decrees in memory. The hub therefore passes each decree to `keepKeysOf` before evicting it,
 * and the next chunk begins with the states of the kept keys.
 */
export class CatchUp {
  readonly #prefix: string
  readonly #source: HubState
  /** The scan sends only the rows that changed after this revision. Null means that the scan sends all entries. */
  #after: number | null
  /** The key at which the row scan resumes, or null if no scan is in progress. */
  #from: string | null
  /** The last slot whose changes are all in the batch, in `#kept`, or ahead of the scan. */
  slot: number
  #revision: number
  /**
   * Where to resume if a chunk ended in the middle of a decree. `#block` is an index into the decree's blocks. `#index`
   * is the position within that block, counting only the changes that the client watches.
   */
  #block = 0
  #index = 0
  /**
   * The newest slot whose changes may appear in the rows sent so far. The batch must include all changes up to this
   * slot, or the client might see a partial transaction.
   */
  #visibleSlot = 0
  /** Maps a key to the slot at which we last sent its state. We can skip the key's changes up to that slot. */
  readonly #slotBySentKey = new Map<string, number>()
  #sentKeyBytes = 0
  /** The unsent keys of evicted decrees, with the revisions of their changes. */
  readonly #kept = new Map<string, number>()
  #keptBytes = 0
  /** The value of `#revision` when `#kept` was last empty. Null until this batch outlasts a decree. */
  #keptAfter: number | null = null
  /** The changes that `keepKeysOf` has skipped since the last `read`. A stalled client must not cost CPU time forever. */
  #skipped = 0
  #isReset = false
  #hasBegun: boolean
  /** Set when the batch starts over. The next chunk then instructs the client to discard the earlier chunks. */
  #isRestart: boolean

  /**
   * @param known The last slot that the client received in full, and the last revision that it received (which may
   * belong to the next slot). Null if the client needs all entries.
   * @param isAgain Whether the client must first discard the chunks of an earlier, unfinished batch.
   */
  constructor(
    prefix: string,
    source: HubState,
    known: { readonly slot: number; readonly revision: number } | null,
    isAgain: boolean,
  ) {
    this.#hasBegun = isAgain
    this.#isRestart = isAgain
    this.#prefix = prefix
    this.#source = source
    this.#after = known?.revision ?? null
    this.slot = known?.slot ?? 0
    this.#revision = known?.revision ?? 0
    this.#from = null
    if (known === null) this.#beginFullScan()
  }

  /** Returns the next chunk, of about `bytesMax` bytes. `more` is false in the last chunk. */
  read(bytesMax: number): Progress<Batch> {
    const { recent, rows } = this.#source
    // If the decrees that we need are no longer in memory, scan the store instead. Do not replace a running scan, or
    // the client would miss the rows that the scan has yet to send.
    if (this.#from === null && this.slot < recent.from) this.#beginScan(this.#revision)
    // A scan needs tombstones to detect deletions. If some tombstones may be gone, start over and send all entries.
    if (this.#from !== null && this.#after !== null && this.#after < rows.collectedRevision) this.#beginFullScan()
    const chunk = this.#readKept(bytesMax)
    if (this.#kept.size === 0 && chunk.bytesLeft > 0) {
      if (this.#from === null) this.#readDecrees(chunk)
      else this.#scan(this.#from, chunk)
    }
    const { changes } = chunk
    const isWithinDecree = this.#index > 0 || this.#block > 0
    const hasRowsLeft = this.#from !== null || this.#kept.size > 0
    const isOver = !hasRowsLeft && !isWithinDecree && this.slot >= this.#visibleSlot && !this.#mayShowHalfDeleted()
    if (!isOver && changes.length === 0) {
      return this.#from === null && this.slot === recent.slot ? 'waiting' : 'later'
    }
    const reset = this.#isReset
    const again = this.#isRestart
    this.#hasBegun = true
    this.#isRestart = false
    return { revision: this.#revision, changes, merged: !reset, reset, more: !isOver, again }
  }

  /**
   * Keeps the watched keys of a decree that is about to be evicted, and returns the cost in rows. Above `bytesMax`, it
   * drops all kept keys, and another scan has to find them.
   */
  keepKeysOf(decree: DecreeChanges, bytesMax: number): number {
    const work = { rows: 0 }
    if (decree.slot === this.slot + 1 && !decree.beginsRestore) {
      if (this.#kept.size === 0) this.#keptAfter = this.#revision
      for (const block of decree.blocks) {
        for (const index of block.matching(this.#prefix, work)) {
          const key = block.keys[index] ?? ''
          const revision = block.revisions[index] ?? 0
          const isNeeded = decree.isAfter(this.#revision, revision) && !this.#willScan(key, revision)
          if (isNeeded && !this.#kept.has(key)) this.#keptBytes += KEY_BYTES + key.length
          else this.#skipped += 1
          if (isNeeded) this.#kept.set(key, revision)
          work.rows += KEY_COST_ROWS
        }
      }
      this.#advanceTo(decree)
    }
    if (this.#keptBytes + this.#skipped * KEY_BYTES > bytesMax) {
      if (this.#kept.size > 0) this.#revision = this.#keptAfter ?? 0
      this.slot = -1
      this.#dropKept()
    }
    return work.rows
  }

  /** Whether the running scan will find this change. An entry restored from a backup may seem too old to the scan. */
  #willScan(key: string, revision: number): boolean {
    return this.#from !== null && compareKeys(key, this.#from) >= 0 && revision > (this.#after ?? 0)
  }

  #dropKept(): void {
    this.#kept.clear()
    this.#keptBytes = 0
  }

  /** Begins a chunk with the latest states of the kept keys. */
  #readKept(bytesMax: number): Chunk {
    const chunk: Chunk = { changes: [], bytesLeft: bytesMax }
    this.#skipped = 0
    for (const [key, revision] of this.#kept) {
      if (chunk.bytesLeft <= 0 || chunk.changes.length >= this.#source.options.rowsAtOnce) break
      append(chunk, this.#readLatest(key) ?? encodeDeletion(key, revision))
      this.#kept.delete(key)
      this.#keptBytes -= KEY_BYTES + key.length
    }
    return chunk
  }

  /**
   * Whether ending the batch now could expose a half-finished deletion.
   *
   * Deleting an owner, such as a lease, also deletes the keys attached to it. The deletion can span several decrees. A
   * client that asked for all entries must see either all of the attached keys or none.
   *
   * We cannot inspect past states of the store, so we assume the worst until the batch has caught up with the store.
   */
  #mayShowHalfDeleted(): boolean {
    const { rows, shown } = this.#source
    return this.#isReset && rows.hasOwners && (this.slot < shown || rows.hasMarkedOwner)
  }

  #beginFullScan(): void {
    this.#isReset = true
    this.#isRestart = this.#hasBegun
    this.#dropKept()
    this.#beginScan(null)
  }

  /** Starts a scan for the rows that changed after revision `after`. Pass null to scan all entries. */
  #beginScan(after: number | null): void {
    this.#after = after
    this.#from = this.#prefix === ALL_ENTRIES ? '' : FIRST_USER_KEY
    this.#advanceTo(this.#source.recent)
  }

  #advanceTo({ slot, revision }: Pick<DecreeChanges, 'slot' | 'revision'>): void {
    this.slot = slot
    this.#revision = Math.max(this.#revision, revision)
    this.#block = 0
    this.#index = 0
  }

  #scan(from: string, chunk: Chunk): void {
    let seen = 0
    this.#visibleSlot = Math.max(this.#visibleSlot, this.#source.shown)
    for (const [key, row] of this.#source.rows.entries(this.#prefix === ALL_ENTRIES ? '' : this.#prefix, from)) {
      const head = readRowHeader(row)
      this.#visibleSlot = Math.max(this.#visibleSlot, head.slot)
      const isWanted = this.#after === null ? !head.isDead : head.revision > this.#after
      // A long scan leaves new rows to their decrees. If it sent them twice, it might never overtake appended keys.
      const isSentLater = this.#keptAfter !== null && head.revision > this.#revision
      if (isWanted && !isSentLater) append(chunk, encodeRowChange(key, row, head))
      seen += 1 + Math.floor(row.length / ROW_BYTES)
      if (seen < this.#source.options.rowsAtOnce && chunk.bytesLeft > 0) continue
      this.#from = successorKey(key)
      return
    }
    this.#from = null
  }

  /**
   * Fills the chunk with changes from the in-memory decrees after `slot`. Older decrees no longer hold their
   * values, so we read those values from the store.
   */
  #readDecrees(chunk: Chunk): void {
    const { recent, options } = this.#source
    const work = { rows: 0 }
    let hasProgressed = false
    const isFull = () => chunk.bytesLeft <= 0 || work.rows >= options.rowsAtOnce
    while (this.slot < recent.slot && !isFull()) {
      const decree = recent.at(this.slot + 1)
      if (decree.beginsRestore && this.#revision < decree.revision) {
        chunk.changes.length = 0
        return this.#beginFullScan()
      }
      for (; this.#block < decree.blocks.length; this.#block += 1) {
        const block = decree.blocks[this.#block] as ChangeBlock
        const matching = block.matching(this.#prefix, work)
        for (; this.#index < matching.length; this.#index += 1) {
          // To guarantee progress, process at least one change per chunk, even if the work limit has been reached.
          if (hasProgressed && isFull()) return
          hasProgressed = true
          const change = this.#changeAt(decree, block, matching[this.#index] ?? 0, work)
          if (change !== null) append(chunk, change)
        }
        this.#index = 0
        if (this.#block + 1 === decree.blocks.length || !isFull()) continue
        this.#block += 1
        return
      }
      work.rows += KEY_COST_ROWS
      this.#advanceTo(decree)
    }
  }

  /**
   * Decides what to send for one change in `block`. Returns an encoded `KeyChange`, or null if the client already has
   * that change or a later state of the key.
   */
  #changeAt(decree: DecreeChanges, block: ChangeBlock, index: number, work: { rows: number }): Uint8Array | null {
    const { recent, options } = this.#source
    const key = block.keys[index] ?? ''
    const revision = block.revisions[index] ?? 0
    work.rows += KEY_COST_ROWS
    if (!decree.isAfter(this.#revision, revision) || (this.#slotBySentKey.get(key) ?? 0) > this.slot) return null
    // If the client has nearly caught up, send the change itself. Otherwise send the key's latest state, so that a
    // frequently changed key is sent only once.
    if (decree.hasValues && recent.slot - this.slot <= options.nearSlots) return block.change(index)
    work.rows += 1
    const latest = this.#readLatest(key)
    // `latest` is null if the key was deleted and its tombstone has been dropped. Fall back to the original change, or
    // to a deletion if the decree's values are no longer in memory.
    if (latest === null) return decree.hasValues ? block.change(index) : encodeDeletion(key, revision)
    if (!this.#slotBySentKey.has(key)) this.#sentKeyBytes += KEY_BYTES + key.length
    this.#slotBySentKey.set(key, recent.slot)
    if (this.#sentKeyBytes > options.keyBytesMax) {
      this.#slotBySentKey.clear()
      this.#sentKeyBytes = 0
    }
    return latest
  }

  /**
   * Reads the key's latest state from the store, as an encoded `KeyChange`. Returns null if the key was deleted and its
   * tombstone is gone.
   */
  #readLatest(key: string): Uint8Array | null {
    const { rows, shown } = this.#source
    this.#visibleSlot = Math.max(this.#visibleSlot, shown)
    const row = rows.entry(key)
    if (row === undefined) return null
    const head = readRowHeader(row)
    this.#visibleSlot = Math.max(this.#visibleSlot, head.slot)
    return encodeRowChange(key, row, head)
  }
}

function append(chunk: Chunk, change: Uint8Array): void {
  chunk.changes.push(change)
  chunk.bytesLeft -= change.length
}
