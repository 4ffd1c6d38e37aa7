import { type Accepted, type Ballot, compareBallots, type Message } from '../../node/core/index.ts'
import { covers } from '../../node/core/marks.ts'
import type { NodeModel } from './local.ts'

/**
 * Returns true if a message can no longer affect its receiver. The explorer drops such messages, because they make
 * equivalent states look different. A request is never obsolete, since it always triggers a reply.
 *
 * Before dropping a message, the explorer verifies that the receiver would ignore the message in the current state.
 * `audit.ts` verifies the same for all later states.
 */
export function isObsolete({ from, body }: Message, local: NodeModel): boolean {
  const { core, disk, ahead } = local
  const { phase, sync, accepted, votesHeard } = core.state
  const leads = (ballot: Ballot) => phase.type === 'leading' && compareBallots(phase.ballot, ballot) === 0
  const prepares = (ballot: Ballot) => phase.type === 'preparing' && compareBallots(phase.ballot, ballot) === 0
  switch (body.type) {
    case 'promise':
      return !prepares(body.ballot)
    case 'voted': {
      if (!ahead.votes) {
        if (phase.type !== 'leading' || !leads(body.ballot)) return true
        return body.slot <= phase.chosen || (phase.inFlight?.slot === body.slot && phase.inFlight.votes.has(from))
      }
      // When votes are broadcast, followers count them too. A vote is obsolete if its receiver will never count it.
      if (covers(disk.marks, body.slot)) return true
      if (matchesVote(disk.accepted, body))
        return !matchesVote(accepted, body) || votesHeard === null || votesHeard.has(from)
      return compareBallots(body.ballot, disk.promised) < 0 || (disk.accepted?.slot ?? 0) > body.slot
    }
    case 'missing':
      return phase.type !== 'leading' || !leads(body.ballot) || body.slot < phase.chosen
    case 'heartbeatAck':
      if (phase.type !== 'leading' || !leads(body.ballot)) return true
      if (body.round <= (phase.followers.get(from)?.round ?? 0)) return true
      return isDoneWithReads(local) && body.applied <= (phase.inFlight?.slot ?? phase.chosen)
    case 'refused':
      if (leads(body.ballot) || prepares(body.ballot)) return false
      // A late refusal is obsolete unless it could make the node pick a higher ballot in the next election. Compare
      // with the ballot stored on disk, because the one in memory could be lost in a crash.
      return !ahead.ballots || body.promised.counter <= disk.promised.counter
    case 'chosen':
      return body.slot <= disk.marks.complete
    case 'syncEnd':
    case 'syncChunk':
      return sync === null || sync.nonce !== body.nonce
    case 'prepare':
    case 'accept':
    case 'heartbeat':
    case 'preVote':
    case 'preVoteReply':
    case 'handoff':
    case 'config':
    case 'syncRequest':
      return false
    default:
      return body satisfies never
  }
}

function matchesVote(
  accepted: Accepted | null,
  { ballot, slot }: { readonly ballot: Ballot; readonly slot: number },
): boolean {
  return accepted?.slot === slot && compareBallots(accepted.ballot, ballot) === 0
}

/** Whether the node has no reads awaiting confirmation, and the explorer will not start any more. */
export function isDoneWithReads({ reads, ahead }: NodeModel): boolean {
  return !ahead.reads && reads.length === 0
}
