import { type Entry, type Group, hasFreeRevision, isCertain } from './entry.ts'
import { mayAccess } from './reach.ts'
import type { Mismatch, Sequence } from './sequence.ts'

/** The possible causes of a mismatch between a replayed result and the reported result. */
export interface Causes {
  /**
   * For each suspect key, the replay positions where a write may be missing. The most likely position comes first. Null
   * if the cause cannot be narrowed down to specific keys.
   */
  readonly places: ReadonlyMap<string, readonly number[]> | null
  /** The programs with unknown outcomes that were inserted into the replay and may have caused the mismatch. */
  readonly placed: ReadonlySet<Entry>
}

/**
 * Finds the guesses that may have caused a replay mismatch.
 *
 * When a program's outcome is unknown, the checker has to guess. It either leaves the program out of the replay or
 * inserts it at some position. A bad guess leaves a key with the wrong value.
 *
 * We trace that key back to the last write that we can trust, and suspect every guess since then. We trust a write if
 * its program committed and reported all of its reads.
 */
export function causesOf(mismatch: Mismatch, sequence: Sequence): Causes {
  return new CauseTracer(sequence).trace(mismatch)
}

class CauseTracer {
  readonly #sequence: Sequence
  readonly #places = new Map<string, Set<number>>()
  readonly #placed = new Set<Entry>()
  /** The keys that remain to be traced. `at` is the replay position where the key may have the wrong value. */
  readonly #waiting: { readonly key: string; readonly at: number }[] = []
  readonly #known = new Map<string, number>()
  #isEveryKeySuspect = false

  constructor(sequence: Sequence) {
    this.#sequence = sequence
  }

  trace({ at, entry, keys, groupWrites }: Mismatch): Causes {
    // If we inserted a program into the replay just before the mismatch, we may have assigned it another program's
    // revision. It is therefore a suspect, regardless of which keys it uses.
    for (const placed of this.#sequence.placed[at] ?? []) this.#placed.add(placed)
    const looked = keys ?? entry.reach.keys
    const rival = this.#sequence.writers[at]
    for (const key of looked ?? []) {
      if (!groupWrites.has(key)) this.#enqueue(key, at)
      else if (rival !== null && rival !== undefined && !isCertain(rival)) this.#suspectKeysOf(rival, at)
    }
    if (looked === null) this.#isEveryKeySuspect = true
    while (!this.#isEveryKeySuspect) {
      const next = this.#waiting.pop()
      if (next === undefined) break
      this.#traceKey(next.key, next.at)
    }
    const all = this.#sequence.placed.flat()
    if (this.#isEveryKeySuspect) return { places: null, placed: new Set(all) }
    // We may have guessed correctly that a program ran, but inserted it at the wrong position. So every inserted
    // program that touches a traced key is a suspect, wherever it is in the replay.
    for (const placed of all) {
      for (const key of this.#known.keys()) if (mayAccess(placed.reach, key)) this.#placed.add(placed)
    }
    const places = new Map([...this.#places].map(([key, each]) => [key, [...each]]))
    return { places, placed: this.#placed }
  }

  #enqueue(key: string, at: number): void {
    const known = this.#known.get(key)
    if (known !== undefined && known >= at) return
    this.#known.set(key, at)
    this.#waiting.push({ key, at })
  }

  /** Treats every key that a program uses as possibly wrong, and queues it for tracing. */
  #suspectKeysOf(entry: Entry, at: number): void {
    if (entry.reach.keys === null) this.#isEveryKeySuspect = true
    else for (const key of entry.reach.keys) this.#enqueue(key, at)
  }

  #traceKey(key: string, last: number): void {
    const { groups, placed, wrote } = this.#sequence
    const recent: number[] = []
    const earlier: number[] = []
    // Becomes true once the backward scan reaches a committed program that may have used the key.
    let hasReachedLastUse = false
    for (let at = last; at >= 0; at -= 1) {
      const group = groups[at]
      if (group !== undefined && hasFreeRevision(group)) (hasReachedLastUse ? earlier : recent).push(at)
      for (const entry of placed[at] ?? []) {
        this.#placed.add(entry)
        if (mayAccess(entry.reach, key)) this.#suspectKeysOf(entry, at)
      }
      let isWritten = false
      for (const entry of entriesOf(groups[at - 1])) {
        if (!mayAccess(entry.reach, key)) continue
        hasReachedLastUse = true
        if (groups[at - 1]?.uncertain.includes(entry)) this.#suspectKeysOf(entry, at - 1)
        else if (this.#sequence.writers[at - 1] === entry && wrote[at - 1]?.has(key)) isWritten = true
      }
      if (isWritten) break
    }
    const places = this.#places.get(key) ?? new Set()
    this.#places.set(key, places)
    // The key's value looked correct when it was last used, so try the positions after that point (`recent`) first.
    for (const at of [...recent.reverse(), ...earlier]) places.add(at)
  }
}

function entriesOf(group: Group | undefined): readonly Entry[] {
  return group === undefined ? [] : [...group.writers, ...group.uncertain, ...group.readers]
}
