import type { Written } from '../../../lang/index.ts'
import type { Operation } from '../history.ts'
import type { Entries } from './entries.ts'
import type { Entry } from './entry.ts'
import { ceilingsOf } from './order.ts'
import { mayAccess } from './reach.ts'
import { type Rerun, rerun, writesOf } from './run.ts'
import type { Sequence } from './sequence.ts'
import { State } from './state.ts'

/** An aborted program whose reported result cannot be reproduced on any state that it could have seen. */
export interface AbortMismatch {
  readonly entry: Entry
  readonly difference: string
  /**
   * Whether the mismatch may be a false alarm. For example, the program may be nondeterministic, or may share a key
   * with another program whose outcome is unknown.
   */
  readonly mayBeFalseAlarm: boolean
}

/**
 * Returns the aborted programs whose results cannot be reproduced.
 *
 * An aborted program reports no revision, so we rerun it on every state that it could have seen. At least one state
 * must produce the reported result. For example, suppose a client saw revision 5 before the program began, and a read
 * sent after the abort saw revision 8. We then try revisions 5 to 8.
 *
 * `sequence` must be a successful replay of all committed programs.
 */
export function findAbortMismatches(
  { aborted, unknown }: Entries,
  sequence: Sequence,
  all: readonly Operation[],
): readonly AbortMismatch[] {
  if (aborted.length === 0) return []
  const writers = new Set(sequence.writers.flatMap((writer) => (writer === null ? [] : [writer.operation])))
  const ceilings = ceilingsOf(all, writers)
  const ceilingOf = ({ operation }: Entry): number => ceilings[operation.index] ?? Number.POSITIVE_INFINITY
  const states = statesOf(sequence)
  const state = new State()
  const misfits: AbortMismatch[] = []
  const waiting = aborted.toSorted((a, b) => a.floor.revision - b.floor.revision)
  let open: { readonly entry: Entry; latest: Rerun | undefined }[] = []
  for (const [index, { revision, enter }] of states.entries()) {
    enter(state)
    const until = (states[index + 1]?.revision ?? Number.POSITIVE_INFINITY) - 1
    for (let next = waiting[0]; next !== undefined && next.floor.revision <= until; next = waiting[0]) {
      open.push({ entry: next, latest: undefined })
      waiting.shift()
    }
    open = open.filter((each) => {
      const ceiling = ceilingOf(each.entry)
      if (revision <= ceiling) each.latest = rerun(each.entry, state)
      if (each.latest?.type === 'same') return false
      if (until < ceiling && until !== Number.POSITIVE_INFINITY) return true
      misfits.push({
        entry: each.entry,
        difference: each.latest?.difference ?? 'could not have run at any revision',
        // A program may see different revision numbers in the replay, because the history does not record which
        // revisions were consumed by opening sessions.
        mayBeFalseAlarm:
          each.entry.reach.isRandom ||
          each.entry.reach.asksRevision ||
          unknown.some((other) => other.floor.revision < ceiling && mayShareKey(other, each.entry)),
      })
      return false
    })
  }
  return misfits
}

interface Change {
  /** The revision at which this state change takes effect. */
  readonly revision: number
  enter(state: State): void
}

function statesOf(sequence: Sequence): readonly Change[] {
  const changes: Change[] = [{ revision: 0, enter: () => {} }]
  for (const [at, { revision }] of sequence.groups.entries()) {
    const writer = sequence.writers[at] ?? null
    const revisions = sequence.revisions(at, writer === null ? revision : revision - 1) ?? []
    for (const [index, entry] of (sequence.placed[at] ?? []).entries()) {
      const own = revisions[index] ?? 0
      changes.push({ revision: own, enter: (state) => enter(state, () => writesOf(entry, state), own) })
    }
    const wrote = sequence.wrote[at]
    if (writer !== null && wrote !== undefined) {
      changes.push({ revision, enter: (state) => enter(state, () => wrote, revision) })
    }
  }
  return changes
}

function enter(state: State, writes: () => ReadonlyMap<string, Written>, revision: number): void {
  state.revision = revision - 1
  state.apply(writes(), revision)
  state.revision = revision
}

/** Whether the two programs might access the same key. */
function mayShareKey(one: Entry, other: Entry): boolean {
  if (one.reach.keys === null || other.reach.keys === null) return true
  for (const key of one.reach.keys) if (mayAccess(other.reach, key)) return true
  return false
}
