import { ALL_ENTRIES } from '../../proto/wire/entries-format.ts'
import { FIRST_USER_KEY, successorKey } from '../shared/sorted-keys.ts'
import type { Batch, Progress } from './batch.ts'
import { type ChangeBlock, KEY_COST_ROWS } from './change-block.ts'
import type { DecreeChanges } from './decree-changes.ts'
import type { HubState } from './hub-state.ts'
import { encodeDeletion, encodeRowChange, ROW_BYTES, readRowHeader } from './rows.ts'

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
 */
export class CatchUp {
  readonly #prefix: string
  readonly #source: HubState
  /** The scan sends only the rows that changed after this revision. Null means that the scan sends all entries. */
  #after: number | null
  /** The key at which the row scan resumes, or null if no scan is in progress. */
  #from: string | null
  /** The last slot whose changes are all included in the batch. */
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
    const changes = this.#from === null ? this.#readDecrees(bytesMax) : this.#scan(this.#from, bytesMax)
    const isWithinDecree = this.#index > 0 || this.#block > 0
    const isOver =
      this.#from === null && !isWithinDecree && this.slot >= this.#visibleSlot && !this.#mayShowHalfDeleted()
    if (!isOver && changes.length === 0) {
      return this.#from === null && this.slot === recent.slot ? 'waiting' : 'later'
    }
    const [reset, again] = [this.#isReset, this.#isRestart]
    this.#hasBegun = true
    this.#isRestart = false
    return { revision: this.#revision, changes, merged: !reset, reset, more: !isOver, again }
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
    this.#beginScan(null)
  }

  /** Starts a scan for the rows that changed after revision `after`. Pass null to scan all entries. */
  #beginScan(after: number | null): void {
    const { recent } = this.#source
    this.#after = after
    this.#from = this.#prefix === ALL_ENTRIES ? '' : FIRST_USER_KEY
    this.slot = recent.slot
    this.#revision = Math.max(this.#revision, recent.revision)
    this.#block = 0
    this.#index = 0
  }

  #scan(from: string, bytesMax: number): readonly Uint8Array[] {
    const changes: Uint8Array[] = []
    let [bytes, seen] = [0, 0]
    this.#visibleSlot = Math.max(this.#visibleSlot, this.#source.shown)
    for (const [key, row] of this.#source.rows.entries(this.#prefix === ALL_ENTRIES ? '' : this.#prefix, from)) {
      const head = readRowHeader(row)
      this.#visibleSlot = Math.max(this.#visibleSlot, head.slot)
      if (this.#after === null ? !head.isDead : head.revision > this.#after) {
        const change = encodeRowChange(key, row, head)
        changes.push(change)
        bytes += change.length
      }
      seen += 1 + Math.floor(row.length / ROW_BYTES)
      if (seen < this.#source.options.rowsAtOnce && bytes < bytesMax) continue
      this.#from = successorKey(key)
      return changes
    }
    this.#from = null
    return changes
  }

  /**
   * Returns the next chunk of changes from the in-memory decrees after `slot`. Older decrees no longer hold their
   * values, so we read those values from the store.
   */
  #readDecrees(bytesMax: number): readonly Uint8Array[] {
    const { recent, options } = this.#source
    const changes: Uint8Array[] = []
    const work = { rows: 0 }
    let [bytes, hasProgressed] = [0, false]
    const isFull = () => bytes >= bytesMax || work.rows >= options.rowsAtOnce
    while (this.slot < recent.slot && !isFull()) {
      const decree = recent.at(this.slot + 1)
      if (decree.beginsRestore && this.#revision < decree.revision) {
        this.#beginFullScan()
        return []
      }
      for (; this.#block < decree.blocks.length; this.#block += 1) {
        const block = decree.blocks[this.#block] as ChangeBlock
        const matching = block.matching(this.#prefix, work)
        for (; this.#index < matching.length; this.#index += 1) {
          // To guarantee progress, process at least one change per chunk, even if the work limit has been reached.
          if (hasProgressed && isFull()) return changes
          hasProgressed = true
          const change = this.#changeAt(decree, block, matching[this.#index] ?? 0, work)
          if (change === null) continue
          changes.push(change)
          bytes += change.length
        }
        this.#index = 0
        if (this.#block + 1 === decree.blocks.length || !isFull()) continue
        this.#block += 1
        return changes
      }
      this.#block = 0
      work.rows += KEY_COST_ROWS
      this.slot += 1
      this.#revision = Math.max(this.#revision, decree.revision)
    }
    return changes
  }

  /**
   * Decides what to send for one change in `block`. Returns an encoded `KeyChange`, or null if the client already has
   * that change or a later state of the key.
   */
  #changeAt(decree: DecreeChanges, block: ChangeBlock, index: number, work: { rows: number }): Uint8Array | null {
    const { recent, options } = this.#source
    const [key = '', revision = 0] = [block.keys[index], block.revisions[index]]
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
    this.#slotBySentKey.set(key, recent.slot)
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
