import type { Json } from '../json.ts'
import { type Causes, causesOf } from './causes.ts'
import { type Entry, type Group, hasFreeRevision } from './entry.ts'
import { mayAccess } from './reach.ts'
import { writesOf } from './run.ts'
import { type Mismatch, Sequence } from './sequence.ts'
import { toJson } from './values.ts'

export type Outcome =
  /**
   * The replay reproduced all reported results. `sequence` shows where the programs with unknown outcomes were
   * inserted.
   */
  | { readonly type: 'agrees'; readonly sequence: Sequence }
  /**
   * The replay contradicts the reported results, no matter where the programs with unknown outcomes are inserted.
   * `mismatch` comes from the attempt that got furthest.
   */
  | { readonly type: 'disagrees'; readonly mismatch: Mismatch; readonly sequence: Sequence }
  /** The search gave up before it could explain `mismatch`, because it had run the maximum number of programs. */
  | { readonly type: 'exhausted'; readonly mismatch: Mismatch; readonly sequence: Sequence }

/**
 * Replays the committed programs and checks that they produce the reported results.
 *
 * A mismatch is not necessarily a bug, because a program with an unknown outcome may have committed too. So we try
 * inserting such programs at the revisions that no known commit accounts for. The search inserts as few as possible,
 * and backtracks when it gets stuck.
 *
 * `runsMax` limits the number of program runs beyond those needed for one full replay.
 */
export function place(groups: readonly Group[], unknown: readonly Entry[], runsMax: number): Outcome {
  return new PlacementSearch(groups, unknown, runsMax).search()
}

/** The inserted programs that may have caused a replay to fail. The search must move or remove at least one of them. */
type Conflict = ReadonlySet<Entry>

class PlacementSearch {
  readonly #sequence: Sequence
  readonly #unknown: readonly Entry[]
  readonly #numbers: ReadonlyMap<Entry, number>
  readonly #runsMax: number
  readonly #placed = new Set<Entry>()
  readonly #failed = new Map<string, Conflict>()
  #last: Mismatch | undefined
  #isExhausted = false

  constructor(groups: readonly Group[], unknown: readonly Entry[], runsMax: number) {
    this.#sequence = new Sequence(groups)
    this.#unknown = unknown
    this.#numbers = new Map(unknown.map((entry, number) => [entry, number]))
    this.#runsMax =
      runsMax +
      groups.reduce(
        (sum, { writers, uncertain, readers }) => sum + writers.length + 2 * uncertain.length + readers.length,
        0,
      )
  }

  search(): Outcome {
    const conflict = this.#solve()
    const sequence = this.#sequence
    const mismatch = this.#last
    if (conflict === undefined) return { type: 'agrees', sequence }
    if (mismatch === undefined) throw new Error('a replay failed without a mismatch')
    return { type: this.#isExhausted ? 'exhausted' : 'disagrees', mismatch, sequence }
  }

  /**
   * Runs the replay until it finds a mismatch. Then tries to fix the mismatch by inserting a program whose outcome is
   * unknown, and recurses. Returns undefined on success. On failure, returns the previously inserted programs that may
   * be to blame.
   */
  #solve(): Conflict | undefined {
    const mismatch = this.#sequence.run()
    if (mismatch === undefined) return undefined
    const isFinal = mismatch.rival !== null
    if (this.#last === undefined || mismatch.at > this.#last.at || isFinal) this.#last = mismatch
    // Give up if two committed programs wrote at the same revision, because inserting more programs cannot fix that.
    if (isFinal) return NO_CONFLICT
    const causes = causesOf(mismatch, this.#sequence)
    const conflict = new Set(causes.placed)
    for (const { entry, at } of this.#candidateInsertions(mismatch, causes)) {
      const placed = this.#sequence.placed[at] ?? []
      for (let place = placed.length; place >= 0; place -= 1) {
        if (this.#sequence.runs > this.#runsMax) this.#isExhausted = true
        if (this.#isExhausted) return conflict
        this.#sequence.place(entry, at, place)
        this.#placed.add(entry)
        const failure = this.#sequence.fits(at) ? this.#try() : new Set(placed)
        if (failure === undefined) return undefined
        this.#sequence.remove(at, place)
        this.#placed.delete(entry)
        // If this insertion is not to blame for the failure, moving it cannot help. Backtrack further.
        if (!failure.has(entry)) return failure
        for (const other of failure) if (other !== entry) conflict.add(other)
      }
    }
    return conflict
  }

  #try(): Conflict | undefined {
    const name = this.#sequence.placed
      .map((placed, place) =>
        placed.length === 0 ? '' : `${place}:${placed.map((entry) => this.#numbers.get(entry))}`,
      )
      .filter((text) => text !== '')
      .join('/')
    const known = this.#failed.get(name)
    if (known !== undefined) return known
    const failure = this.#solve()
    if (failure !== undefined) this.#failed.set(name, failure)
    return failure
  }

  /**
   * Lists possible fixes for the mismatch, most promising first. Each fix inserts one program whose outcome is unknown.
   */
  #candidateInsertions(
    mismatch: Mismatch,
    { places }: Causes,
  ): readonly { readonly entry: Entry; readonly at: number }[] {
    const { groups } = this.#sequence
    const anywhere = groups.slice(0, mismatch.at + 1).flatMap((group, at) => (hasFreeRevision(group) ? [at] : []))
    return this.#unknown
      .filter((entry) => !this.#placed.has(entry))
      .flatMap((entry) => {
        const found = places === null ? anywhere.toReversed() : placesFor(entry, places)
        const at = found.filter((place) => (groups[place]?.lastFree ?? 0) > entry.floor.revision)
        return at.length === 0 ? [] : [{ entry, at, rank: this.#rank(entry, mismatch) }]
      })
      .sort((a, b) => a.rank - b.rank)
      .flatMap(({ entry, at }) => at.map((place) => ({ entry, at: place })))
  }

  /**
   * Ranks `entry` by how likely it is to explain a mismatched read. The best rank is 0, for a program that writes
   * exactly the value that the client saw. The ranking affects only the speed of the search.
   */
  #rank(entry: Entry, { keys, entry: { operation } }: Mismatch): number {
    const key = keys?.[0]
    if (key === undefined) return 0
    this.#sequence.runs += 1
    const written = writesOf(entry, this.#sequence.state).get(key)
    if (written === undefined) return 3
    const reads = operation.answer.reads ?? {}
    const reportedValue = Object.hasOwn(reads, key) ? reads[key] : undefined
    const value = toJson(written.value)
    if (JSON.stringify(reportedValue ?? null) === JSON.stringify(value)) return 0
    return isPrefix(value, reportedValue) ? 1 : 2
  }
}

function placesFor(entry: Entry, places: ReadonlyMap<string, readonly number[]>): readonly number[] {
  const found = new Set<number>()
  for (const [key, each] of places) if (mayAccess(entry.reach, key)) for (const place of each) found.add(place)
  return [...found]
}

function isPrefix(value: Json, whole: Json | undefined): boolean {
  if (typeof value === 'string' && typeof whole === 'string') return whole.startsWith(value)
  if (!Array.isArray(value) || !Array.isArray(whole)) return false
  return value.every((element, index) => JSON.stringify(element) === JSON.stringify(whole[index]))
}

const NO_CONFLICT: Conflict = new Set()
