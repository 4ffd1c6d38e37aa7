import { type Entry, type Group, hasFreeRevision, isCertain } from './entry.ts'
import { mayAccess } from './reach.ts'
import type { Mismatch, Sequence } from './sequence.ts'

/** The possible causes of a mismatch between a replayed result and the reported result. */
export interface Causes {
  /**
   * Where to try inserting a program whose outcome is unknown. For each suspect key, the map lists the replay positions
   * at which a write could correct the key's value, most promising first.
   *
   * Null if the cause could not be narrowed down. Every position before the mismatch is then a candidate.
   */
  readonly places: ReadonlyMap<string, readonly number[]> | null
  /** The unknown-outcome programs that are already in the replay sequence and may have caused the mismatch. */
  readonly placed: ReadonlySet<Entry>
}

/**
 * Finds the possible causes of a replay mismatch by tracing each key back to its last writer.
 *
 * Some programs have an unknown outcome, so the checker has to guess whether and where to insert them into the replay.
 * By contrast, if a committed program reported everything that it read, we know exactly what it wrote. So if a key has
 * the wrong value after such a write, a guess must be wrong in one of two ways:
 *
 * - A program overwrote the key, but is missing from that point in the replay.
 * - A program is in the replay, but wrote the wrong value because it ran at the wrong position or on the wrong state.
 */
export function causesOf(mismatch: Mismatch, sequence: Sequence): Causes {
  return new CauseTracer(sequence).trace(mismatch)
}

class CauseTracer {
  readonly #sequence: Sequence
  readonly #places = new Map<string, Set<number>>()
  readonly #placed = new Set<Entry>()
  /** The keys whose last writer we still have to find. Each search goes backward from `groups[at]`. */
  readonly #waiting: { readonly key: string; readonly at: number }[] = []
  readonly #known = new Map<string, number>()
  #isEveryKeySuspect = false

  constructor(sequence: Sequence) {
    this.#sequence = sequence
  }

  trace({ at, entry, keys, settled }: Mismatch): Causes {
    // Suspect any unknown-outcome program that was inserted directly before the mismatch. Each revision has only one
    // writer, so the inserted program may have taken a revision that belongs to a committed program.
    for (const placed of this.#sequence.placed[at] ?? []) this.#placed.add(placed)
    const looked = keys ?? entry.reach.keys
    const rival = this.#sequence.writers[at]
    for (const key of looked ?? []) {
      if (!settled.has(key)) this.#enqueue(key, at)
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
    // Also suspect every inserted program that uses a traced key, wherever in the replay the program was inserted.
    // Moving such a program might fix the mismatch.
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

  /** Marks every key that `entry` uses as a possible cause. */
  #suspectKeysOf(entry: Entry, at: number): void {
    if (entry.reach.keys === null) this.#isEveryKeySuspect = true
    else for (const key of entry.reach.keys) this.#enqueue(key, at)
  }

  #traceKey(key: string, last: number): void {
    const { groups, placed, wrote } = this.#sequence
    const recent: number[] = []
    const earlier: number[] = []
    // Whether the backward search has reached a committed program that read the key's expected value.
    let isFound = false
    for (let at = last; at >= 0; at -= 1) {
      const group = groups[at]
      if (group !== undefined && hasFreeRevision(group)) (isFound ? earlier : recent).push(at)
      for (const entry of placed[at] ?? []) {
        this.#placed.add(entry)
        if (mayAccess(entry.reach, key)) this.#suspectKeysOf(entry, at)
      }
      let isWritten = false
      for (const entry of entriesOf(groups[at - 1])) {
        if (!mayAccess(entry.reach, key)) continue
        isFound = true
        if (groups[at - 1]?.uncertain.includes(entry)) this.#suspectKeysOf(entry, at - 1)
        else if (this.#sequence.writers[at - 1] === entry && wrote[at - 1]?.has(key)) isWritten = true
      }
      if (isWritten) break
    }
    const places = this.#places.get(key) ?? new Set()
    this.#places.set(key, places)
    // First try the positions after the key's last correct read (`recent`), then those before that read (`earlier`).
    // Within each list, start with the position closest to the read. This order leaves the most positions available for
    // other programs.
    for (const at of [...recent.reverse(), ...earlier]) places.add(at)
  }
}

function entriesOf(group: Group | undefined): readonly Entry[] {
  return group === undefined ? [] : [...group.writers, ...group.uncertain, ...group.readers]
}
