import { behind, FIRST_NAMED } from '../shared/sorted-keys.ts'
import type { Batch, Progress } from './batch.ts'
import { type ChangeBlock, NAME_ROWS } from './change-block.ts'
import type { DecreeChanges } from './decree-changes.ts'
import type { HubState } from './hub-state.ts'
import { changeTo, deletion, headOf, ROW_BYTES } from './rows.ts'

/**
 * One batch with the latest states of the keys that have changed, or of all keys. It is read in pieces while the state
 * goes on changing, and yet leads to exactly the state after one slot:
 *
 * 1. All rows are read, in key order. Some show changes of later slots than the one at which the reading began.
 * 2. The changes of all slots since then follow, up to the highest slot that any row has shown.
 */
export class CatchUp {
  readonly #prefix: string
  readonly #source: HubState
  /** Rows of revisions above this one are wanted; null: all entries. */
  #after: number | null
  /** Where the next piece of the rows begins; null: there are no more. */
  #from: string | null
  /** The changes of slots up to this one, and of the next one up to the revision, are in the batch. */
  slot: number
  #revision: number
  /** The next block in the slot after `slot`, and the next one among its changes with the prefix. */
  #block = 0
  #index = 0
  /** The highest slot whose effects the batch may show. */
  #shown = 0
  /** The keys whose latest states are in the batch, each with the slot up to which that state has all changes. */
  readonly #named = new Map<string, number>()
  #isReset = false
  #hasBegun: boolean
  /** Whether the client must forget what it has received of the batch. */
  #isAgain: boolean

  /**
   * The client knows the changes up to `slot`, and of the next one those up to `revision`. Null: it needs all entries.
   * `isAgain`: the client has received parts of another batch, which this one replaces.
   */
  constructor(
    prefix: string,
    source: HubState,
    known: { readonly slot: number; readonly revision: number } | null,
    isAgain: boolean,
  ) {
    this.#hasBegun = isAgain
    this.#isAgain = isAgain
    this.#prefix = prefix
    this.#source = source
    this.#after = known?.revision ?? null
    this.slot = known?.slot ?? 0
    this.#revision = known?.revision ?? 0
    this.#from = null
    if (known === null) this.#readAll()
  }

  /** The next piece, of about `bytesMax` bytes. The last one does not say `more`. */
  read(bytesMax: number): Progress<Batch> {
    const { recent, rows } = this.#source
    // Only when all rows have been looked at is everything up to the slot in the batch. If the decrees behind it are not
    // remembered, the rows tell what has changed since.
    if (this.#from === null && this.slot < recent.from) this.#begin(this.#revision)
    // A tombstone that is wanted may be gone.
    if (this.#from !== null && this.#after !== null && this.#after < rows.collectedRevision) this.#readAll()
    const changes = this.#from === null ? this.#follow(bytesMax) : this.#scan(this.#from, bytesMax)
    const isWithinDecree = this.#index > 0 || this.#block > 0
    const isOver = this.#from === null && !isWithinDecree && this.slot >= this.#shown && !this.#mayShowHalfDeleted()
    if (!isOver && changes.length === 0) {
      return this.#from === null && this.slot === recent.slot ? 'waiting' : 'later'
    }
    const [reset, again] = [this.#isReset, this.#isAgain]
    this.#hasBegun = true
    this.#isAgain = false
    return { revision: this.#revision, changes, merged: !reset, reset, more: !isOver, again }
  }

  /**
   * A batch with all entries serves as a read, for example in an export, so it must not show some of an owner's keys deleted.
   * Only the latest rows tell whether an owner is marked, so the batch has to reach them.
   */
  #mayShowHalfDeleted(): boolean {
    const { rows, shown } = this.#source
    return this.#isReset && rows.hasOwners && (this.slot < shown || rows.hasMarkedOwner)
  }

  #readAll(): void {
    this.#isReset = true
    this.#isAgain = this.#hasBegun
    this.#begin(null)
  }

  /** Begins with the rows of revisions above `after`; null: with all entries. */
  #begin(after: number | null): void {
    const { recent } = this.#source
    this.#after = after
    this.#from = FIRST_NAMED
    this.slot = recent.slot
    this.#revision = Math.max(this.#revision, recent.revision)
    this.#block = 0
    this.#index = 0
  }

  #scan(from: string, bytesMax: number): readonly Uint8Array[] {
    const changes: Uint8Array[] = []
    let [bytes, seen] = [0, 0]
    this.#shown = Math.max(this.#shown, this.#source.shown)
    for (const [key, row] of this.#source.rows.entries(this.#prefix, from)) {
      const head = headOf(row)
      this.#shown = Math.max(this.#shown, head.slot)
      if (this.#after === null ? !head.isDead : head.revision > this.#after) {
        const change = changeTo(key, row, head)
        changes.push(change)
        bytes += change.length
      }
      seen += 1 + Math.floor(row.length / ROW_BYTES)
      if (seen < this.#source.options.rowsAtOnce && bytes < bytesMax) continue
      this.#from = behind(key)
      return changes
    }
    this.#from = null
    return changes
  }

  /**
   * The changes of the slots that follow: those since the rows were read, or those that the client has missed. The latter may
   * be many, and of old ones only the names of the keys are known.
   */
  #follow(bytesMax: number): readonly Uint8Array[] {
    const { recent, options } = this.#source
    const changes: Uint8Array[] = []
    const work = { rows: 0 }
    let [bytes, hasStepped] = [0, false]
    const isFull = () => bytes >= bytesMax || work.rows >= options.rowsAtOnce
    while (this.slot < recent.slot && !isFull()) {
      const decree = recent.at(this.slot + 1)
      if (decree.beginsRestore && this.#revision < decree.revision) {
        this.#readAll()
        return []
      }
      for (; this.#block < decree.blocks.length; this.#block += 1) {
        const block = decree.blocks[this.#block] as ChangeBlock
        const matching = block.matching(this.#prefix, work)
        for (; this.#index < matching.length; this.#index += 1) {
          // Each piece takes at least one step, even if the search alone has used up the budget.
          if (hasStepped && isFull()) return changes
          hasStepped = true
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
      work.rows += NAME_ROWS
      this.slot += 1
      this.#revision = Math.max(this.#revision, decree.revision)
    }
    return changes
  }

  /** What the batch needs for a change of the next slot; null if the client has that change, or a later state of the key. */
  #changeAt(decree: DecreeChanges, block: ChangeBlock, index: number, work: { rows: number }): Uint8Array | null {
    const { recent, options } = this.#source
    const [key = '', revision = 0] = [block.keys[index], block.revisions[index]]
    work.rows += NAME_ROWS
    if (!decree.isAfter(this.#revision, revision) || (this.#named.get(key) ?? 0) > this.slot) return null
    // Far from the latest slot, the latest states are read, so that a key that changes often comes once.
    if (decree.hasValues && recent.slot - this.slot <= options.nearSlots) return block.change(index)
    work.rows += 1
    const latest = this.#latest(key)
    // Without a tombstone only the last one of the changes tells the revision of the delete.
    if (latest === null) return decree.hasValues ? block.change(index) : deletion(key, revision)
    this.#named.set(key, recent.slot)
    return latest
  }

  /** Null: the key was deleted, and its tombstone is gone. */
  #latest(key: string): Uint8Array | null {
    const { rows, shown } = this.#source
    this.#shown = Math.max(this.#shown, shown)
    const row = rows.entry(key)
    if (row === undefined) return null
    const head = headOf(row)
    this.#shown = Math.max(this.#shown, head.slot)
    return changeTo(key, row, head)
  }
}
