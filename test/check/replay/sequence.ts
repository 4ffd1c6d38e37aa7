import type { Written } from '../../../lang/index.ts'
import type { Entry, Group } from './entry.ts'
import { type Rerun, rerun, writesOf } from './run.ts'
import { State } from './state.ts'

/** A difference between the replay and the recorded history. The replay stops at the first difference. */
export interface Mismatch {
  /**
   * The index in `Sequence.groups` where the mismatch occurred. For a program that was inserted between two groups,
   * this is the index of the later group.
   */
  readonly at: number
  readonly entry: Entry
  /**
   * The keys for which the replay read a different value than the history reports. Null if the difference cannot be
   * narrowed down to specific keys.
   */
  readonly keys: readonly string[] | null
  /** A description of the difference, phrased to complete a sentence about the program, such as "writes nothing". */
  readonly difference: string
  /** The values that another program wrote at the same revision as `entry`. They are visible to `entry`. */
  readonly groupWrites: ReadonlyMap<string, Written>
  /** Another program that definitely wrote at the same revision as `entry`, if there is one. */
  readonly rival: Entry | null
}

/**
 * The order in which programs are replayed. Committed programs are grouped by revision, because one writer and many
 * readers can report the same revision. The groups run in ascending order.
 *
 * A program with an unknown outcome has no reported revision, so it can be inserted between two groups. `#placed[n]`
 * lists the programs inserted just before group n, in order.
 */
export class Sequence {
  readonly groups: readonly Group[]
  readonly state = new State()
  /** Number of program runs. */
  runs = 0
  /** `writers[n]` is the program that wrote at the revision of `groups[n]`, or null. `wrote[n]` holds its writes. */
  readonly writers: (Entry | null)[] = []
  readonly wrote: ReadonlyMap<string, Written>[] = []
  /** Whether the replay had to guess which program wrote a revision. If so, a mismatch may just be a wrong guess. */
  isAmbiguous = false
  /** `#savepoints[n]` lets us roll `state` back to just before group n. */
  readonly #savepoints: number[] = [0]
  /**
   * The index of the group at which `run` resumes. When a program is inserted or removed, this index moves back to the
   * first group affected.
   */
  #next = 0
  readonly #placed: Entry[][]

  constructor(groups: readonly Group[]) {
    this.groups = groups
    this.#placed = groups.map(() => [])
  }

  get placed(): readonly (readonly Entry[])[] {
    return this.#placed
  }

  /**
   * Inserts a program with an unknown outcome into the gap that precedes group `at`. A gap can hold several programs,
   * and `before` is the new program's index among them.
   */
  place(entry: Entry, at: number, before: number): void {
    this.#placed[at]?.splice(before, 0, entry)
    this.#next = Math.min(this.#next, at)
  }

  remove(at: number, before: number): void {
    this.#placed[at]?.splice(before, 1)
    this.#next = Math.min(this.#next, at)
  }

  /**
   * Runs the replay and returns the first mismatch, if any. Later calls resume from the first group that has failed or
   * changed.
   */
  run(): Mismatch | undefined {
    this.state.rollBackTo(this.#savepoints[this.#next] ?? 0)
    for (; this.#next < this.groups.length; this.#next += 1) {
      this.#savepoints[this.#next] = this.state.moment
      const problem = this.#runGroup(this.#next)
      if (problem !== undefined) return problem
    }
    return undefined
  }

  /**
   * Returns consecutive revisions, ending with `last`, for the programs that `place` inserted before group `at`.
   * Returns undefined if those revisions contradict the recorded history.
   */
  revisions(at: number, last: number): readonly number[] | undefined {
    const placed = this.#placed[at] ?? []
    const firstFree = this.groups[at]?.firstFree ?? 1
    const revisions: number[] = []
    for (const [index, { floor }] of placed.entries()) {
      const revision = last - (placed.length - 1 - index)
      if (revision < firstFree || revision <= floor.revision) return undefined
      revisions.push(revision)
    }
    return revisions
  }

  /** Whether we can assign a valid, unused revision to every program inserted before group `at`. */
  fits(at: number): boolean {
    return this.revisions(at, this.groups[at]?.lastFree ?? 0) !== undefined
  }

  #runGroup(at: number): Mismatch | undefined {
    const group = this.groups[at]
    if (group === undefined) throw new Error(`group ${at} of ${this.groups.length}`)
    const { revision, lastFree, writers, uncertain } = group
    const isRoomForWriter = this.revisions(at, revision - 1) !== undefined
    const revisions = this.revisions(at, isRoomForWriter ? revision - 1 : lastFree) ?? []
    for (const [index, entry] of (this.#placed[at] ?? []).entries()) {
      this.state.revision = (revisions[index] ?? 1) - 1
      const writes = writesOf(entry, this.state)
      this.runs += 1
      // We inserted this program on the assumption that it wrote something, so writing nothing is a mismatch.
      if (writes.size === 0) return mismatchOf(at, entry, { keys: null, difference: WRITES_NOTHING })
      this.state.apply(writes, revisions[index] ?? 0)
    }
    // Skip any unused revisions, so that the next write commits at this group's revision.
    this.state.revision = revision - 1
    const [writer, rival] = writers
    if (writer !== undefined) {
      const again = this.#rerun(writer)
      if (again.type === 'other') return mismatchOf(at, writer, again)
      if (rival !== undefined)
        return { ...mismatchOf(at, rival, { keys: [], difference: WRITES_NOTHING }), rival: writer }
      return this.#runWith(at, group, { entry: writer, writes: again.writes })
    }
    const candidates = isRoomForWriter ? this.#candidates(uncertain) : []
    if (candidates.length > 1 || candidates.some(({ entry }) => this.#readsAt(revision, entry))) this.isAmbiguous = true
    const before = this.state.moment
    let problem: Mismatch | undefined
    for (const candidate of candidates.length === 0 ? [null] : candidates) {
      this.state.rollBackTo(before)
      this.state.revision = revision - 1
      const found = this.#runWith(at, group, candidate)
      if (found === undefined) return undefined
      problem ??= found
    }
    return problem
  }

  #rerun(entry: Entry): Rerun {
    this.runs += 1
    return rerun(entry, this.state)
  }

  /**
   * `entry` is a program that may have written `revision`. Returns true if the program could instead have read at that
   * revision without writing. Both can be plausible if the program branches on revision numbers.
   */
  #readsAt(revision: number, entry: Entry): boolean {
    if (!entry.reach.asksRevision) return false
    this.state.revision = revision
    const again = this.#rerun(entry)
    this.state.revision = revision - 1
    return again.type === 'same' && again.writes.size === 0
  }

  /**
   * Finds the programs that could be the next writer. When replayed, a candidate must reproduce its reported result and
   * write at least one key.
   */
  #candidates(entries: readonly Entry[]): readonly Candidate[] {
    return entries.flatMap((entry) => {
      const again = this.#rerun(entry)
      return again.type === 'same' && again.writes.size > 0 ? [{ entry, writes: again.writes }] : []
    })
  }

  /**
   * Replays a group of programs that reported the same revision. Only `writer`, if there is one, is allowed to write.
   * Every other program must reproduce its reported result without writing.
   */
  #runWith(at: number, group: Group, writer: Candidate | null): Mismatch | undefined {
    const wrote = writer?.writes ?? NO_WRITES
    this.state.apply(wrote, group.revision)
    this.state.revision = group.revision
    this.writers[at] = writer?.entry ?? null
    this.wrote[at] = wrote
    for (const entries of [group.uncertain, group.readers]) {
      for (const entry of entries) {
        if (entry === writer?.entry) continue
        const again = this.#rerun(entry)
        if (again.type === 'other') return { ...mismatchOf(at, entry, again), groupWrites: wrote }
        if (again.writes.size > 0) return mismatchOf(at, entry, { keys: null, difference: REVISION_TAKEN })
      }
    }
    return undefined
  }
}

function mismatchOf(at: number, entry: Entry, { keys, difference }: Pick<Mismatch, 'keys' | 'difference'>): Mismatch {
  return { at, entry, keys, difference, groupWrites: NO_WRITES, rival: null }
}

interface Candidate {
  readonly entry: Entry
  readonly writes: ReadonlyMap<string, Written>
}

const NO_WRITES: ReadonlyMap<string, Written> = new Map()

const WRITES_NOTHING = 'writes nothing'

const REVISION_TAKEN = 'writes at a revision that is taken'
