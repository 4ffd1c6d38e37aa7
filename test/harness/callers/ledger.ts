import { concatenate } from './numbers-log.ts'

/**
 * The number of fields recorded per operation: the revision, the transaction id, the key, the value read and the value
 * written. Every test value contains a number (see `Keys`), and we record only that number.
 */
export const FIELDS = 5
/** Sentinel for the written value: nothing was written. */
export const NOTHING = -1
/** Sentinel for the read value: nothing was read. */
export const UNREAD = -2
/** Sentinel for the written value: the operation may have written something, but we do not know what. */
export const ANY = -3
/** Sentinel for the written value: the operation incremented the number in the previous value. */
export const INCREMENTED = -4
/** Sentinel for the written value: the previous value was written again. */
export const UNCHANGED = -5

/**
 * Detects lost and duplicated writes. The ledger sorts the callers' transactions by revision, and verifies that each
 * read returned the latest value written to its key. Real-time order is not checked, so a read at an outdated revision
 * goes undetected.
 *
 * Each value is represented by the number embedded in it (see `Keys`).
 */
export class Ledger {
  /** For each key, the number that its value should contain after the operations checked so far. */
  readonly #expected: Float64Array
  /** For each key, the values that may or may not have been written. */
  readonly #unknownWrites = new Map<number, number[]>()
  #batches: Float64Array[] = []

  /** `firstNumber` returns the number embedded in a key's initial value. */
  constructor(keys: number, firstNumber: (key: number) => number = () => 0) {
    this.#expected = Float64Array.from({ length: keys }, (_, key) => firstNumber(key))
  }

  /** Adds operations for the next `check`, in any order. Each operation occupies `FIELDS` consecutive elements. */
  add(operations: Float64Array): void {
    this.#batches.push(operations)
  }

  /**
   * Records a write that has an unknown outcome. Such a write takes effect at most once. `written` is the number
   * embedded in the new value, or `ANY` if that value is unknown.
   */
  maybeWrote(key: number, written: number): void {
    this.#unknownWrites.set(key, [...(this.#unknownWrites.get(key) ?? []), written])
  }

  /**
   * Checks the operations added since the previous check, and throws an Error at the first inconsistency. Call this
   * only while no requests are in flight.
   */
  check(): void {
    const operations = concatenate(this.#batches)
    this.#batches = []
    const at = (row: number, field: number): number => operations[row * FIELDS + field] ?? Number.NaN
    // Sort by revision. If a read and a write have the same revision, the read saw the write, so the write goes first.
    const order = Uint32Array.from({ length: operations.length / FIELDS }, (_, row) => row).sort(
      (a, b) => at(a, 0) - at(b, 0) || Number(at(a, 4) === NOTHING) - Number(at(b, 4) === NOTHING),
    )
    let lastRevision = 0
    let lastTransaction = 0
    for (const row of order) {
      const revision = at(row, 0)
      const transaction = at(row, 1)
      const key = at(row, 2)
      const read = at(row, 3)
      const written = at(row, 4)
      if (read !== UNREAD) this.#expect(key, read, `at revision ${revision}`)
      if (written === NOTHING) continue
      if (revision === lastRevision && transaction !== lastTransaction) {
        throw new Error(`Two transactions were told that they wrote revision ${revision}.`)
      }
      lastRevision = revision
      lastTransaction = transaction
      if (written === INCREMENTED) this.#expected[key] = (this.#expected[key] ?? Number.NaN) + 1
      else if (written !== UNCHANGED) this.#expected[key] = written
    }
  }

  /** Checks the final value of a key, and throws an Error if it is wrong. Call `check` first. */
  checkFinalValue(key: number, read: number): void {
    this.#expect(key, read, 'in the end')
  }

  #expect(key: number, read: number, when: string): void {
    const held = this.#expected[key]
    if (read === held) return
    const unknownWrites = this.#unknownWrites.get(key) ?? []
    const found = unknownWrites.findIndex((number) => number === read || number === ANY)
    if (found < 0) {
      throw new Error(`Key ${key} held value ${read} ${when}, but ${held} was the last one written to it.`)
    }
    unknownWrites.splice(found, 1)
    this.#expected[key] = read
  }
}
