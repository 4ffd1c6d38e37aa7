import { setTimeout as sleep } from 'node:timers/promises'
import type { Database, Value, WatchBatch, WatchChange } from '../../client/index.ts'
import type { Random } from '../../test/support/random.ts'

/** The maximum time that a watcher waits between closing its watch and resuming it. */
const PAUSE_MS_MAX = 5_000
/** The probability that a watcher temporarily closes its watch after receiving a batch. */
const PAUSE_PROBABILITY = 0.02

/** An entry in the store or in a watcher's local copy. */
export type Entry = Pick<WatchChange, 'value' | 'version' | 'revision'>

/** The number of batches of each kind. */
export interface Counts {
  ordinary: number
  merged: number
  reset: number
}

/**
 * A watcher's copy of the keys under a prefix, built only from the batches that it receives. The workload transfers
 * amounts between keys, so the values always sum to 0. Any other sum means that a batch held a partial transaction.
 */
export class Copy {
  counts: Counts = { ordinary: 0, merged: 0, reset: 0 }
  /** Messages describing batches that violate the watch guarantees. */
  readonly problems: string[] = []
  readonly entries = new Map<string, Entry>()
  /** The latest revision that this copy reflects. */
  revision = 0n
  #sum = 0

  apply({ revision, changes, merged, reset }: WatchBatch): void {
    this.counts[reset ? 'reset' : merged ? 'merged' : 'ordinary'] += 1
    const known = this.revision
    if (revision < known) this.#reportProblem(revision, `came after ${known}`)
    if (reset) {
      this.entries.clear()
      this.#sum = 0
    } else if (!merged && changes.some((change) => change.revision !== revision || revision <= known)) {
      this.#reportProblem(revision, `is not a single transaction after ${known}`)
    }
    for (const { key, ...entry } of changes) {
      this.#sum += numberIn(entry.value) - numberIn(this.entries.get(key)?.value)
      if (entry.value === null) this.entries.delete(key)
      else this.entries.set(key, entry)
    }
    this.revision = revision
    if (this.#sum !== 0)
      this.#reportProblem(revision, `contains a partial transaction: the numbers add up to ${this.#sum}`)
  }

  /** Describes the first difference from the store's entries, or returns null if they match. */
  differenceFrom(stored: ReadonlyMap<string, Entry>): string | null {
    for (const key of new Set([...stored.keys(), ...this.entries.keys()])) {
      const [own, other] = [this.entries.get(key), stored.get(key)].map(formatEntry)
      if (own !== other) return `${key} is ${own} for a watcher, but ${other} in the store.`
    }
    return null
  }

  #reportProblem(revision: bigint, what: string): void {
    this.problems.push(`The batch of revision ${revision} ${what}.`)
  }
}

function numberIn(value: Value | undefined): number {
  return typeof value === 'number' ? value : 0
}

function formatEntry(entry: Entry | undefined): string {
  return entry === undefined ? 'absent' : `${entry.value} (version ${entry.version}, revision ${entry.revision})`
}

/** Uses a watch to maintain a local copy of the keys under a prefix. Stops once the copy contains `lastKey`. */
export class Watcher {
  readonly prefix: string
  /** The local copy of the watched keys. `copy.counts` does not include the initial load. */
  readonly copy = new Copy()
  hasBegun = false
  readonly #db: Database
  readonly #lastKey: string
  /** The source of randomness for pausing the watch. Null if this watcher never pauses. */
  readonly #pauseRandom: Random | null
  #silenceMs = 0
  #lastBatchMs = 0

  constructor(db: Database, prefix: string, lastKey: string, leaving: Random | null) {
    this.#db = db
    this.prefix = prefix
    this.#lastKey = lastKey
    this.#pauseRandom = leaving
  }

  get hasEnded(): boolean {
    return this.copy.entries.has(this.#lastKey)
  }

  /**
   * Returns the longest wait for a batch so far, including the current wait. Returns 0 for a watcher that pauses on
   * purpose, because its pauses would look like stalls.
   */
  silenceMs(): number {
    return this.#pauseRandom === null ? Math.max(this.#silenceMs, performance.now() - this.#lastBatchMs) : 0
  }

  async follow(): Promise<void> {
    while (!this.hasEnded) {
      await this.#watch()
      if (!this.hasEnded) await sleep(this.#pauseRandom?.below(PAUSE_MS_MAX))
    }
  }

  async #watch(): Promise<void> {
    for await (const batch of this.#db.watch(this.prefix, { after: this.copy.revision })) {
      this.copy.apply(batch)
      const nowMs = performance.now()
      if (this.hasBegun) this.#silenceMs = Math.max(this.#silenceMs, nowMs - this.#lastBatchMs)
      else this.copy.counts = { ordinary: 0, merged: 0, reset: 0 }
      this.hasBegun = true
      this.#lastBatchMs = nowMs
      if (this.hasEnded || this.#pauseRandom?.chance(PAUSE_PROBABILITY)) return
    }
  }
}
