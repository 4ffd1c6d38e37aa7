import { RULES, type Rules } from '../../node/core/rules.ts'
import { type Bounds, DEFAULT_BOUNDS } from './bounds.ts'
import { MUTANTS } from './mutants.ts'

export interface Study {
  readonly name: string
  readonly bounds: Bounds
  readonly rules: Rules
}

function study(name: string, bounds: Partial<Bounds>, rules: Rules = RULES): Study {
  return { name, bounds: { ...DEFAULT_BOUNDS, crashes: 0, ...bounds }, rules }
}

/**
 * The standard searches. Each covers one aspect of the protocol. All but the last finish in well under a minute. The
 * last search is much larger, and may run until the overall time limit (`--minutes`).
 */
export const STUDIES: readonly Study[] = [
  study('a follower that fell behind', { ballots: 1, slots: 2, syncs: 1 }),
  study('reads', { ballots: 2, slots: 1, reads: 1 }),
  study('followers that count votes', { ballots: 2, slots: 1, votesToAll: true }),
  study('candidates that need snapshots', { ballots: 2, slots: 2, ring: 1 }),
  study("followers below their leader's floor", { ballots: 1, slots: 2, syncs: 2, collects: 2, ring: 0 }),
  study("candidates below their sync source's floor", { ballots: 2, slots: 2, collects: 1, ring: 0 }),
  study('removing a member', { ballots: 2, slots: 2, change: '-C' }),
  study('removing a possible leader', { ballots: 2, slots: 3, members: 'AB', change: '-A' }),
  study('replacing the only member', { ballots: 2, slots: 3, members: 'A', change: '+B-A' }),
  study('two ballots, two slots, a crash', { ballots: 2, slots: 2, crashes: 1 }),
  study('three candidates', { ballots: 3, slots: 1, proposers: 3 }),
]

/** Overrides for mutants that need bounds other than two ballots and two slots. */
const MUTANT_BOUNDS: Readonly<Record<string, Partial<Bounds>>> = {
  'A3 skipped': { slots: 3 },
  'accepted overwritten before answering missing': { slots: 3 },
  'votes of any ballot counted': { votesToAll: true },
  'floors not looked at in syncs': { ballots: 1, syncs: 1, collects: 1, ring: 0 },
  'tombstones dropped beyond the own `complete`': { ballots: 1, syncs: 1, collects: 1 },
  'learners count': { ballots: 1, slots: 1, members: 'AB', change: '+C' },
  'a member replaced in one decree': { members: 'A', change: '+B-A' },
  'a removed member leaves too early': { change: '-C' },
}

/**
 * The one mutant that the explorer cannot catch. Its bug loses data only after two membership changes in a row, e.g.
 * from five members to four to three. The explorer is limited to three nodes and one change, so the random walk test
 * covers this mutant instead.
 */
const UNDETECTABLE_MUTANT = 'members changed without a complete majority'

/** One search for each mutant (a core that breaks one protocol rule), with bounds large enough to expose the bug. */
export const MUTANT_STUDIES: readonly Study[] = Object.entries(MUTANTS)
  .filter(([name]) => name !== UNDETECTABLE_MUTANT)
  .map(([name, rules]) => study(name, { ballots: 2, slots: 2, statesMax: 1_000_000, ...MUTANT_BOUNDS[name] }, rules))
