import { COUNTER_BYTES_MAX, writeCounted } from '../indexes/counters.ts'
import type { Index } from '../indexes/entries.ts'
import type { IndexGap } from '../indexes/gaps.ts'
import { costs } from '../limits.ts'
import { valueBytes } from '../size.ts'
import type { Value } from '../value.ts'
import type { Spend } from '../value-operations.ts'
import { type BufferedView, DELETED, deferredError, NONE } from './buffered-view.ts'
import { orLost } from './lost.ts'
import { mayOwnUnder } from './ownership.ts'
import type { RunOptions, ScanRange } from './run.ts'

/** A transaction's view of records and index entries, without access checks. */
export class IndexedState {
  readonly spend: Spend
  /** See `ProgramView.readAhead`. */
  readonly readAhead: number | undefined
  /** The indexes that did not apply to a write. */
  gaps: IndexGap[] | undefined = undefined
  hasWritten = false
  readonly #buffer: BufferedView
  readonly #options: RunOptions
  readonly #deleteRecord: (key: string, at: number) => void

  constructor(buffer: BufferedView, options: RunOptions, deleteRecord: (key: string, at: number) => void) {
    this.spend = buffer.account.spend
    this.readAhead = buffer.view.readAhead
    this.#buffer = buffer
    this.#options = options
    this.#deleteRecord = deleteRecord
  }

  mayRead(key: string): boolean {
    return this.#buffer.mayRead(key)
  }

  /** Returns a key's current value. */
  peek(key: string): Value {
    return this.#buffer.visible(this.#buffer.latest(key))?.value ?? null
  }

  /** Visits the entries of an index until `take` has accepted `most` of them. */
  forEachEntry(range: ScanRange, most: number, at: number, take: (entry: string, value: Value) => boolean): void {
    this.#buffer.forEachInRange(range, most, at, take, undefined)
  }

  /**
   * Writes an entry. `assumed` is its current value, and is trusted if the transaction has not looked the entry up. If
   * `isSecret` is true, the write is kept even if it restores the stored value.
   */
  writeEntry(entry: string, assumed: Value, value: Value, isSecret: boolean, bytes = valueBytes(value)): void {
    const buffer = this.#buffer
    this.hasWritten = true
    let known = buffer.keys.get(entry)
    if (known === undefined) {
      known = { before: assumed === null ? undefined : { value: assumed, version: 0, revision: 0 }, isRead: false }
      buffer.keys.set(entry, known)
      // The assumption holds only together with the write, which replaces a lost row.
      buffer.undoLog?.push(() => buffer.keys.delete(entry))
    }
    buffer.addWrite(entry, value === null ? DELETED : { value, version: 0 }, bytes, buffer.account.at)
    if (!isSecret && value === (known.before?.value ?? null)) buffer.removeWrite(entry)
  }

  /**
   * Writes an entry of an index with counters. The cost and the size are fixed, because the counter also summarizes
   * records that the caller may not read.
   */
  writeCounted(index: Index, entry: string, value: Value, isSecret: boolean): void {
    this.#buffer.account.charge(costs.counter)
    const read = (key: string) => orLost(() => this.peek(key))
    // Only a lost row is still unknown after `read`, and it must be replaced.
    const write = (key: string, written: Value) =>
      this.writeEntry(key, NEVER_WRITTEN, written, isSecret, COUNTER_BYTES_MAX)
    writeCounted({ read, write }, index, entry, value)
  }

  /** Whether the record has expired although its entries remain. Cheaper than `peek`. */
  isExpired(key: string): boolean {
    if (this.#buffer.writes.has(key)) return false
    return this.#options.isExpired?.(key) ?? this.#buffer.lookUp(key).before === undefined
  }

  /** Throws if the deletion of an owner has removed only some of the records with this prefix. */
  checkDeletions(prefix: string, at: number): void {
    const { account, deferred, view, writes } = this.#buffer
    this.#options.awaitDeletions?.(prefix)
    for (const owner of deferred ?? NONE) {
      account.charge(costs.scan + costs.step * writes.size)
      const hasAttached = [...writes].some(([key, written]) => written.owner === owner && key.startsWith(prefix))
      if (hasAttached || mayOwnUnder(view, owner, prefix))
        throw deferredError(`the keys of ${JSON.stringify(owner)} cannot be counted or listed`, at)
    }
  }

  /** Deletes the key now if this transaction has deleted its owner, and has left the key for later. */
  finishDeletion(key: string, at: number): void {
    const entry = this.#buffer.latest(key)
    if (entry !== this.#buffer.visible(entry)) this.#deleteRecord(key, at)
  }

  reportGap(gap: IndexGap): void {
    const { gaps } = this
    const isKnown = gaps?.some(({ cause, index }) => cause === gap.cause && index.text === gap.index.text)
    if (isKnown || gaps?.length === GAPS_MAX) return
    this.gaps = [...(gaps ?? []), gap]
    this.#buffer.undoLog?.push(() => {
      this.gaps = gaps
    })
  }
}

/** No entry or counter has this value, so every write differs from it. */
const NEVER_WRITTEN = false
const GAPS_MAX = 5
