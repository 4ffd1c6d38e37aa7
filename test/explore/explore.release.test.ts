import { describe, expect, it } from 'vitest'
import { RULES } from '../../node/core/rules.ts'
import { Audit } from './audit.ts'
import { type Bounds, DEFAULT_BOUNDS } from './bounds.ts'
import { Explorer } from './explorer.ts'
import { NOTHING_SPENT } from './spent.ts'
import { MUTANT_STUDIES, type Study } from './studies.ts'
import { Symmetry } from './symmetry.ts'
import { replay } from './trace.ts'

function bounds(some: Partial<Bounds>): Bounds {
  return { ...DEFAULT_BOUNDS, crashes: 0, ...some }
}

/**
 * The mutants (deliberately broken protocol rules) that the explorer detects within a few thousand states. To test the
 * other mutants too, run the explorer with `--mutants`.
 */
const QUICK_MUTANTS = [
  'A3 without its ballot check',
  'A1 without the ballot',
  'A1 without the slot',
  'every slot treated as merged',
  'a leader executes without catching up',
  'floors not looked at in syncs',
  'tombstones dropped beyond the own `complete`',
  'learners count',
  'a member replaced in one decree',
]

/** Runs the search to completion and expects no violation. Returns the report and the message types that occurred. */
function exhaust(explorer: Explorer) {
  const report = explorer.run()
  expect(report.violation).toBeNull()
  expect(report.end).toBe('exhausted')
  const { messages } = explorer.worlds
  const kinds = new Set(Array.from({ length: messages.size }, (_, messageId) => messages.at(messageId).body.type))
  return { report, kinds }
}

/**
 * For nodes in the given role, counts the incremental syncs that fell back to a full snapshot (`refused`) and the full
 * snapshots that were received (`taken`).
 */
function countWholeSnapshots({ worlds: { nodes } }: Explorer, role: 'follower' | 'leading') {
  let refused = 0
  let taken = 0
  for (let number = 0; number < nodes.size; number += 1) {
    const { local, byMessageId } = nodes.at(number)
    const { phase, sync } = local.core.state
    if (phase.type !== role || sync === null) continue
    for (const transition of byMessageId) {
      if (transition === undefined || transition.isPure) continue
      const after = transition.next.local.core.state
      if (!sync.whole && after.sync?.whole === true) refused += 1
      if (sync.whole && after.sync === null && after.marks.complete > local.core.state.marks.complete) taken += 1
    }
  }
  return { refused, taken }
}

describe('exhaustive exploration of the core', () => {
  it('finds no violation with two ballots, one slot and a crash, and passes the audit', () => {
    const explorer = new Explorer(bounds({ ballots: 2, slots: 1, crashes: 1 }))
    const audit = new Audit(explorer.worlds)
    expect(exhaust(explorer).report.states).toBeGreaterThan(30_000)
    const { twins, deadMessages } = audit.finish()
    expect(twins).toBeGreaterThan(1_000)
    expect(deadMessages).toBeGreaterThan(1_000)
  })

  it('finds no violation when a follower falls behind, crashes and catches up', () => {
    const explorer = new Explorer(bounds({ ballots: 1, slots: 2, crashes: 1, syncs: 1 }))
    const { report, kinds } = exhaust(explorer)
    expect(report.states).toBeGreaterThan(20_000)
    for (const kind of ['missing', 'chosen', 'syncRequest', 'syncEnd'] as const) expect(kinds).toContain(kind)
  })

  it('finds no violation when a follower catches up from a snapshot', () => {
    const { report, kinds } = exhaust(new Explorer(bounds({ ballots: 1, slots: 2, syncs: 1, ring: 1 })))
    expect(report.states).toBeGreaterThan(5_000)
    expect(kinds).toContain('syncChunk')
  })

  it("finds no violation when followers are below their leader's tombstone floor", () => {
    const explorer = new Explorer(bounds({ ballots: 1, slots: 2, syncs: 1, collects: 1, ring: 0 }))
    const audit = new Audit(explorer.worlds)
    expect(exhaust(explorer).report.states).toBeGreaterThan(5_000)
    const { refused, taken } = countWholeSnapshots(explorer, 'follower')
    expect(refused).toBeGreaterThan(10)
    expect(taken).toBeGreaterThan(10)
    expect(audit.finish().twins).toBeGreaterThan(1_000)
  })

  it('finds no violation when new leaders catch up from a node that has dropped tombstones', () => {
    const explorer = new Explorer(bounds({ ballots: 2, slots: 2, collects: 1, ring: 0, statesMax: 100_000 }))
    expect(explorer.run().violation).toBeNull()
    const { refused, taken } = countWholeSnapshots(explorer, 'leading')
    expect(refused).toBeGreaterThan(0)
    expect(taken).toBeGreaterThan(0)
  })

  it('finds no violation with reads', () => {
    const explorer = new Explorer(bounds({ ballots: 1, slots: 1, reads: 2, crashes: 1 }))
    const audit = new Audit(explorer.worlds)
    expect(exhaust(explorer).report.states).toBeGreaterThan(1_000)
    expect(audit.finish().twins).toBeGreaterThan(100)
  })

  it('finds no violation when a node replaces the only member', () => {
    const explorer = new Explorer(bounds({ ballots: 2, slots: 3, members: 'A', change: '+B-A' }))
    const audit = new Audit(explorer.worlds)
    const { report, kinds } = exhaust(explorer)
    expect(report.states).toBeGreaterThan(10_000)
    expect(kinds).toContain('config')
    const { nodes } = explorer.worlds
    const versions = Array.from({ length: nodes.size }, (_, number) => nodes.at(number).local.core.state.config.version)
    expect(Math.max(...versions)).toBe(3)
    expect(audit.finish().twins).toBeGreaterThan(1_000)
  })

  it('finds the same states each time', () => {
    const runs = [1, 2].map(() => new Explorer(bounds({ ballots: 2, slots: 1 })).run())
    const [one, other] = runs.map(({ states, steps, depth, nodeStates }) => ({ states, steps, depth, nodeStates }))
    expect(one).toEqual(other)
    expect(one?.states).toBeGreaterThan(10_000)
  })

  it('reports which bound stopped the search', () => {
    expect(new Explorer(bounds({ statesMax: 500 })).run().end).toBe('states')
    expect(new Explorer(bounds({ depthMax: 5 })).run()).toMatchObject({ end: 'depth', depth: 5 })
    expect(new Explorer(bounds({ minutes: 0 })).run().end).toBe('minutes')
  })

  it.each(QUICK_MUTANTS)('detects the mutant: %s', (name) => {
    const study = MUTANT_STUDIES.find((some) => some.name === name) as Study
    const explorer = new Explorer(study.bounds, study.rules)
    const { violation } = explorer.run()
    if (violation === null) throw new Error('the mutant was not detected')
    // The violation must not be an artifact of the explorer, so reproduce it directly on three Paxos cores.
    const trace = replay(explorer.worlds, violation.actions, study.bounds, study.rules)
    expect(trace.violation).toBe(violation.what)
    expect(trace.lines.length).toBeGreaterThan(violation.actions.length)
    // The unmodified core must not show the violation.
    expect(replay(explorer.worlds, violation.actions, study.bounds, RULES).violation).toBeNull()
  })
})

describe('renaming nodes', () => {
  const symmetry = new Symmetry(bounds({ ballots: 2, proposers: 2 }))

  it('renames only nodes that cannot become candidates while elections are still possible', () => {
    expect(symmetry.renamings(NOTHING_SPENT)).toEqual([0])
    expect(new Symmetry(bounds({ ballots: 2, proposers: 1 })).renamings(NOTHING_SPENT)).toHaveLength(2)
  })

  it('preserves only the order of former candidates once no more elections are possible', () => {
    const spent = { ...NOTHING_SPENT, ballots: 2 }
    expect(symmetry.renamings({ ...spent, candidateBits: 0b001 })).toHaveLength(6)
    expect(symmetry.renamings({ ...spent, candidateBits: 0b011 })).toHaveLength(3)
    expect(symmetry.renamings({ ...spent, candidateBits: 0b111 })).toEqual([0])
  })
})
