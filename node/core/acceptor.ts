import { learnConfig, sendConfig } from './membership.ts'
import { merge } from './merging.ts'
import type { Body } from './messages.ts'
import { becomeFollower, recordLeaderContact } from './roles.ts'
import type { Step } from './step.ts'
import { type Ballot, compareBallots, type NodeId } from './types.ts'

/** Handles a `prepare` message, in which a candidate asks for a promise (rule B). */
export function onPrepare(step: Step, from: NodeId, { ballot }: Body<'prepare'>): void {
  const { state } = step
  const isOwner = ballot.node === from
  if (!isOwner || step.rules.rejectsPrepare(state.promised, ballot, isOwner)) return reject(step, from, ballot)
  // A removed node might be unaware of its removal, and its elections would disrupt the cluster. Reply with the current
  // configuration instead of a promise.
  if (from !== state.id && !step.isMember(from) && state.settledVersion >= state.config.version) {
    return sendConfig(step, from)
  }
  if (compareBallots(ballot, state.promised) > 0) {
    state.promised = ballot
    state.counter = Math.max(state.counter, ballot.counter)
    step.persist({ type: 'promised', ballot })
    if (from !== state.id) {
      becomeFollower(step, from)
      recordLeaderContact(step, from)
    }
  }
  step.sendWhenDurable(from, {
    type: 'promise',
    ballot,
    accepted: state.accepted,
    applied: state.marks.applied,
    complete: state.durableComplete,
    floor: state.marks.floor,
    config: state.config,
  })
}

/**
 * Handles a request to accept a decree (rule A). All checks use the state from before the message arrived. The
 * resulting changes are written atomically, and then the response is sent.
 */
export function onAccept(step: Step, from: NodeId, message: Body<'accept'>): void {
  const { state, rules } = step
  const { ballot, slot, origin, decree } = message
  if (rules.rejectsAccept(state.promised, state.accepted, ballot, slot)) return reject(step, from, ballot)
  if (from !== state.id) {
    becomeFollower(step, ballot.node)
    recordLeaderContact(step, ballot.node)
  }
  state.counter = Math.max(state.counter, ballot.counter)
  state.knownChosen = Math.max(state.knownChosen, slot - 1)

  const before = state.accepted
  const isRepetition = before !== null && before.slot === slot && compareBallots(before.ballot, ballot) === 0
  if (!isRepetition) {
    // The new decree will overwrite our previously accepted decree (`before`). If we know that the old decree was
    // chosen, we must merge it first (rules A3 and A4).
    //
    // The new decree was first proposed in ballot `origin`, when all earlier slots were already decided. From that
    // ballot on, any proposal for an earlier slot carries the chosen decree. So the old decree was chosen if we
    // accepted it in ballot `origin` or later.
    const ownIsChosen = before !== null && before.slot < slot && rules.isChosenOne(before, origin)
    const holdsPrevious =
      slot === 1 || rules.isMerged(state.marks, slot - 1) || (ownIsChosen && before.slot === slot - 1)
    const isMissing = !holdsPrevious && !rules.mayAcceptWithoutPrevious()
    if (!isMissing || rules.writesBeforeMissing()) {
      if (ownIsChosen) merge(step, before.slot, before.decree)
      if (compareBallots(ballot, state.promised) > 0) {
        state.promised = ballot
        step.persist({ type: 'promised', ballot })
      }
      state.accepted = { ballot, slot, origin, decree }
      state.votesHeard = message.votesToAll ? new Set() : null
      learnConfig(step, decree.header.config)
      step.persist({ type: 'accepted', ballot, slot, origin, decree })
    }
    if (isMissing) {
      return step.send(from, { type: 'missing', ballot, slot: slot - 1, complete: state.durableComplete })
    }
  }
  const vote = { type: 'voted', ballot, slot } as const
  // Do not broadcast the same vote twice. A repeated request means that the leader missed our vote, so we reply only to
  // the leader.
  if (message.votesToAll && !isRepetition) {
    for (const { id } of decree.header.config.members) step.sendWhenDurable(id, vote)
  } else step.sendWhenDurable(from, vote)
}

/** Handles a notification that a decree was chosen for `slot` in `ballot` (rule F). */
export function onChosenNotice(step: Step, ballot: Ballot, slot: number): void {
  const { state, rules } = step
  state.knownChosen = Math.max(state.knownChosen, slot)
  const { accepted } = state
  if (accepted !== null && accepted.slot === slot && rules.isChosenOne(accepted, ballot)) {
    merge(step, slot, accepted.decree)
  }
}

export function reject(step: Step, to: NodeId, ballot: Ballot): void {
  const { state } = step
  step.send(to, {
    type: 'refused',
    ballot,
    promised: state.promised,
    acceptedSlot: state.accepted?.slot ?? 0,
    config: state.config,
  })
}
