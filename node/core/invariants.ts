/**
 * Per-node invariants. The core checks them after every step, and the store's `StateOverlay` checks them again before
 * applying a write.
 */
import { assert } from './assert.ts'
import type { Leading, State } from './state.ts'
import { type Accepted, type Ballot, compareBallots, type Marks, NO_BALLOT } from './types.ts'

/** Identifies an accepted decree. */
export type Vote = Pick<Accepted, 'ballot' | 'slot'>

/**
 * Returns the ballot and slot without the decree, which is too large for an assertion message. The slot is 0 if nothing
 * is accepted.
 */
export function voteOf(accepted: Vote | null): Vote {
  return { ballot: accepted?.ballot ?? NO_BALLOT, slot: accepted?.slot ?? 0 }
}

/** The state fields that must advance monotonically. */
export type Progress = Pick<State, 'promised' | 'accepted' | 'marks' | 'config' | 'durableComplete'>

export function progressOf({ promised, accepted, marks, config, durableComplete }: State): Progress {
  return { promised, accepted, marks, config, durableComplete }
}

/** Checks the state after a step, before any of the step's effects are carried out. */
export function assertStep(before: Progress, state: State): void {
  const { promised, accepted, marks, config, durableComplete, token, durableToken, role, phase } = state
  if (promised !== before.promised) assertPromise(before.promised, promised)
  if (accepted !== before.accepted) {
    const vote = voteOf(accepted)
    assertVote(voteOf(before.accepted), vote)
    assert(compareBallots(vote.ballot, promised) <= 0, 'accepting a ballot also promises it', { vote, promised })
  }
  if (marks !== before.marks) assertMarks(before.marks, marks)
  assert(config.version >= before.config.version, 'the version of the configuration never decreases', {
    before: before.config.version,
    after: config.version,
  })
  assert(durableToken <= token, 'only writes that were issued become durable', { durableToken, token })
  assert(
    before.durableComplete <= durableComplete && durableComplete <= marks.complete,
    'durableComplete follows complete',
    { before: before.durableComplete, durableComplete, complete: marks.complete },
  )
  const stage = phase.type === 'leading' ? phase.stage : phase.type
  assert((role === 'leader') === (stage === 'established'), 'a node is leader while it is established', { role, stage })
  if (phase.type === 'leading') assertLeading(state, phase)
}

/** Asserts that the promised ballot never decreases (rule B in docs/internals/protocol.md). */
export function assertPromise(before: Ballot, after: Ballot): void {
  assert(compareBallots(after, before) >= 0, 'a promise never decreases', { before, after })
}

/** Asserts that the accepted slot and ballot never decrease (rule A1 in docs/internals/protocol.md). */
export function assertVote(before: Vote, after: Vote): void {
  const isForward = after.slot >= before.slot && compareBallots(after.ballot, before.ballot) >= 0
  assert(isForward, 'the accepted slot and ballot never decrease', { before, after })
}

export function assertMarks(before: Marks, after: Marks): void {
  const { floor, complete, applied } = after
  assert(floor <= complete && complete <= applied, 'floor <= complete <= applied', { floor, complete, applied })
  const isForward = floor >= before.floor && complete >= before.complete && applied >= before.applied
  assert(isForward, 'floor, complete and applied never decrease', { before, after })
}

/**
 * Asserts that a leader uses its own ballot, proposes slots in order, and accepts its own proposals. See rules C and D
 * in docs/internals/protocol.md.
 */
function assertLeading({ id, promised, accepted, marks }: State, { ballot, stage, chosen, inFlight }: Leading): void {
  const isOwn = ballot.node === id && compareBallots(ballot, promised) === 0
  assert(isOwn, 'a node leads only in its own, promised ballot', { id, ballot, promised })
  const slot = inFlight?.slot ?? chosen
  if (stage === 'completing') {
    assert(slot === 0, 'a leader proposes nothing before its state is complete', { slot })
    return
  }
  const { complete } = marks
  assert(complete >= slot - 1, 'a leader has merged all slots before the one it proposes', { complete, slot })
  const acceptedSlot = accepted?.slot ?? 0
  assert(acceptedSlot === slot, 'a leader accepts what it proposes', { acceptedSlot, slot })
  if (stage === 'established' && inFlight !== null) {
    assert(slot === chosen + 1, 'a leader proposes slots in order', { slot, chosen })
  }
}
