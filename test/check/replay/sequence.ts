import type { Written } from '../../../lang/index.ts'
import type { Entry, Group } from './entry.ts'
import { type Rerun, rerun, writesOf } from './run.ts'
import { State } from './state.ts'

/** The reason why the replay cannot continue. */
export interface Mismatch {
  /** Index of the group at which the mismatch occurred, or before which the unknown program is placed. */
  readonly at: number
  readonly entry: Entry
  /** The reads that differ, or null if any key that the program uses may be the cause. */
  readonly keys: readonly string[] | null
  /** The difference, phrased as the end of a sentence. */
  readonly difference: string
  /** The writes of another program that ran before `entry` at the same revision. */
  readonly settled: ReadonlyMap<string, Written>
  /** Another program that has certainly written at the same revision. */
  readonly rival: Entry | null
}

/**
 * The committed programs in the order of their revisions, with unknown programs between them: those in `placed[n]` run
 * before group n, in this order.
 */
export class Sequence {
  readonly groups: readonly Group[]
  readonly state = new State()
  /** Number of program runs. */
  runs = 0
  /** For each group that has been run, its writer and the writes. */
  readonly writers: (Entry | null)[] = []
  readonly wrote: ReadonlyMap<string, Written>[] = []
  /** Whether a revision had several possible writers, one of which was chosen. */
  isAmbiguous = false
  /** The positions in the state's history before each group that has been reached. */
  readonly #moments: number[] = [0]
  /** Index of the first group that must be run again. */
  #next = 0
  readonly #placed: Entry[][]

  constructor(groups: readonly Group[]) {
    this.groups = groups
    this.#placed = groups.map(() => [])
  }

  get placed(): readonly (readonly Entry[])[] {
    return this.#placed
  }

  /** Places an unknown program before group `at`, after the first `before` programs there. */
  place(entry: Entry, at: number, before: number): void {
    this.#placed[at]?.splice(before, 0, entry)
    this.#next = Math.min(this.#next, at)
  }

  remove(at: number, before: number): void {
    this.#placed[at]?.splice(before, 1)
    this.#next = Math.min(this.#next, at)
  }

  /** Runs all groups whose results may have changed. Returns undefined if all results are as reported. */
  run(): Mismatch | undefined {
    this.state.backTo(this.#moments[this.#next] ?? 0)
    for (; this.#next < this.groups.length; this.#next += 1) {
      this.#moments[this.#next] = this.state.moment
      const problem = this.#runGroup(this.#next)
      if (problem !== undefined) return problem
    }
    return undefined
  }

  /**
   * The revisions of the unknown programs placed before group `at`, as late as possible and at most `last`. Undefined
   * if there are not enough revisions.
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

  /** Whether there is a revision for each unknown program placed before group `at`. */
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
      // A program that writes nothing consumes no revision. This placement is therefore invalid, unless placing another
      // program before it causes it to write.
      if (writes.size === 0) return mismatchOf(at, entry, { keys: null, difference: VAIN })
      this.state.apply(writes, revisions[index] ?? 0)
    }
    // The writer of this group gets the group's revision.
    this.state.revision = revision - 1
    const [writer, rival] = writers
    if (writer !== undefined) {
      const again = this.#rerun(writer)
      if (again.type === 'other') return mismatchOf(at, writer, again)
      if (rival !== undefined) return { ...mismatchOf(at, rival, { keys: [], difference: VAIN }), rival: writer }
      return this.#runWith(at, group, { entry: writer, writes: again.writes })
    }
    const candidates = isRoomForWriter ? this.#candidates(uncertain) : []
    if (candidates.length > 1 || candidates.some(({ entry }) => this.#readsAt(revision, entry))) this.isAmbiguous = true
    const before = this.state.moment
    let problem: Mismatch | undefined
    for (const candidate of candidates.length === 0 ? [null] : candidates) {
      this.state.backTo(before)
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
   * Whether a possible writer could instead have been read-only, at a revision that the history does not show as used.
   * A program that depends on its own revision may write at one revision but not at the next.
   */
  #readsAt(revision: number, entry: Entry): boolean {
    if (!entry.reach.asksRevision) return false
    this.state.revision = revision
    const again = this.#rerun(entry)
    this.state.revision = revision - 1
    return again.type === 'same' && again.writes.size === 0
  }

  /** The programs that give their reported result on the current state, and write something. */
  #candidates(entries: readonly Entry[]): readonly Candidate[] {
    return entries.flatMap((entry) => {
      const again = this.#rerun(entry)
      return again.type === 'same' && again.writes.size > 0 ? [{ entry, writes: again.writes }] : []
    })
  }

  /**
   * Applies the writes of `writer`. All other programs of the group must then give their reported results and write
   * nothing.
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
        if (again.type === 'other') return { ...mismatchOf(at, entry, again), settled: wrote }
        if (again.writes.size > 0) return mismatchOf(at, entry, { keys: null, difference: CROWDED })
      }
    }
    return undefined
  }
}

function mismatchOf(at: number, entry: Entry, { keys, difference }: Pick<Mismatch, 'keys' | 'difference'>): Mismatch {
  return { at, entry, keys, difference, settled: NO_WRITES, rival: null }
}

interface Candidate {
  readonly entry: Entry
  readonly writes: ReadonlyMap<string, Written>
}

const NO_WRITES: ReadonlyMap<string, Written> = new Map()

const VAIN = 'writes nothing'

const CROWDED = 'writes at a revision that is taken'
