import { compareBallots, type Message, type SyncMark, type WholeRange, type Write } from '../../node/core/index.ts'
import type { Follower } from '../../node/core/state.ts'
import type { NodeModel } from './local.ts'
import type { Names } from './names.ts'

/**
 * Formats a message as one line. Two messages are equal if and only if their lines are equal. A cluster configuration
 * is printed only if it is not the initial one.
 */
export function messageText({ from, to, body }: Message, names: Names): string {
  const way = `${names.node(from)}>${names.node(to)} ${body.type}`
  switch (body.type) {
    case 'prepare':
    case 'handoff':
      return `${way} ${names.ballot(body.ballot)}`
    case 'promise': {
      const { ballot, accepted, complete } = body
      return `${way} ${names.ballot(ballot)}, accepted ${names.accepted(accepted)}, complete ${complete}${names.config(body.config)}`
    }
    case 'accept':
      return `${way} ${names.accepted(body)}${body.votesToAll ? ', votes to all' : ''}`
    case 'voted':
      return `${way} ${names.ballot(body.ballot)} slot ${body.slot}`
    case 'missing':
      return `${way} ${names.ballot(body.ballot)} slot ${body.slot}`
    case 'refused': {
      const { ballot, promised, acceptedSlot } = body
      const isOutdated = compareBallots(promised, ballot) > 0
      return `${way} ${names.ballot(ballot)}, ${isOutdated ? `promised ${promised.counter}` : `accepted slot ${acceptedSlot}`}`
    }
    case 'heartbeat':
      return `${way} ${names.ballot(body.ballot)} round ${body.round}, chosen ${body.chosen}`
    case 'heartbeatAck':
      return `${way} ${names.ballot(body.ballot)} round ${body.round}, applied ${body.applied}${completeText(body.complete)}${body.configVersion > 1 ? ` v${body.configVersion}` : ''}`
    case 'config':
      return `${way}${names.config(body.config)}`
    case 'preVote':
      return `${way} #${body.nonce}`
    case 'preVoteReply':
      return `${way} #${body.nonce} ${body.granted}, promised ${names.ballot(body.promised)}`
    case 'chosen':
      return `${way} ${body.slot}:${names.decree(body.decree)}`
    case 'syncRequest':
      return `${way} #${body.nonce} after ${body.after}${body.everything ? ', everything' : ''}, cursor '${body.cursor}'`
    case 'syncEnd':
      return `${way} #${body.nonce} complete ${body.complete}`
    case 'syncChunk': {
      const { nonce, after, cursor, upTo, floor, chunk } = body
      return `${way} #${nonce} after ${after}: ${names.rows(chunk)}; cursor '${cursor}', up to ${upTo}, floor ${floor}`
    }
    default:
      return body satisfies never
  }
}

export function writeText(write: Write, names: Names): string {
  switch (write.type) {
    case 'promised':
      return `promised ${names.ballot(write.ballot)}`
    case 'accepted':
      return `accepted ${names.accepted(write)}`
    case 'merge':
      return `merge ${write.slot}:${names.decree(write.decree)}`
    case 'marks':
      return `marks ${write.complete} ${write.from}-${write.applied} ${write.floor}`
    case 'chunk':
      return `chunk after ${write.after}: ${names.rows(write.chunk)} ${syncMarkText(write.sync)}${wholeText(write.whole)}`
    case 'forget':
      return `forget ${write.through}`
    case 'formed':
      return `formed${names.config(write.config)}`
    default:
      return write satisfies never
  }
}

export function writesText(writes: readonly Write[], names: Names): string {
  return writes.map((write) => writeText(write, names)).join(' + ')
}

/**
 * A node's state, serialized for comparison. The search treats two states as equal if they serialize identically. The
 * following details are omitted, because they cannot affect the search:
 * - All timing data. Timers fire only when `local.ts` triggers them explicitly.
 * - The random generator and the count of failed candidacies. Both affect only the length of timeouts.
 * - The state that controls when a pre-vote is held. Pre-votes are not modelled.
 * - The absolute sequence numbers of writes. Writes are numbered relative to the last durable one.
 * - A leader's record of its followers' progress, unless a membership change depends on it.
 * - The promises that a leader collected during its election, once it no longer needs them.
 * - The node's next ballot, once the search has reached its limit on elections.
 * - The identity of the leader, once the search has reached its limit on catch-up requests.
 *
 * `audit.ts` checks a sample of states to verify that these details do not matter.
 */
export interface LocalText {
  readonly rest: string
  /**
   * Messages that are queued until a disk write completes. Duplicates are removed, because the network can duplicate
   * messages anyway.
   */
  readonly waiting: readonly string[]
}

export function localText(local: NodeModel, names: Names): LocalText {
  return { rest: restText(local, names), waiting: waitingTexts(local, names) }
}

function restText(local: NodeModel, names: Names): string {
  const { core, disk, pending, reads, ahead } = local
  const { state } = core
  return [
    `${names.node(state.id)}${names.config(state.config)}${state.settledVersion > 1 ? ` settled ${state.settledVersion}` : ''}`,
    Object.values(ahead).map(Number).join(''),
    names.ballot(state.promised),
    names.accepted(state.accepted),
    state.votesHeard === null ? '' : `+${names.nodes(state.votesHeard)}`,
    marksText(state.marks),
    syncMarkText(state.syncMark),
    // Peers may have dropped their tombstones up to slot `highestPeerFloor`. A node that is behind this slot must sync
    // from a full snapshot. Once the node has caught up, the value no longer matters, so we omit it.
    state.highestPeerFloor > state.marks.complete ? state.highestPeerFloor : '',
    [...state.recent]
      .sort((a, b) => a[0] - b[0])
      .map(([slot, decree]) => `${slot}:${names.decree(decree)}`)
      .join(),
    state.durableComplete,
    state.nonce,
    ahead.ballots ? Math.max(state.counter, state.promised.counter) : '',
    state.leader === null || !ahead.syncs ? '' : names.node(state.leader),
    state.knownChosen,
    phaseText(local, names),
    syncText(local, names),
    `disk${names.config(disk.config)}`,
    names.ballot(disk.promised),
    names.accepted(disk.accepted),
    marksText(disk.marks),
    syncMarkText(disk.sync),
    [...disk.merged]
      .sort((a, b) => a[0] - b[0])
      .map(([slot, body]) => `${slot}:${names.body(body)}`)
      .join(),
    [...disk.rows]
      .sort((a, b) => a[0] - b[0])
      .map(([key, { slot, body }]) => (body === null ? `${key}x${slot}` : key))
      .join(),
    [...disk.journal]
      .sort((a, b) => a[0] - b[0])
      .map(([slot, { header }]) => `${slot}${names.header(header)}`)
      .join(),
    pending.map(({ writes }) => writesText(writes, names)).join(';'),
    reads.map(({ answered, seenSlot, round }) => `${answered}<${seenSlot}@${round}`).join(),
  ].join('|')
}

function waitingTexts({ core }: NodeModel, names: Names): string[] {
  const { waiting, durableToken, durableComplete } = core.state
  const seen = new Set<string>()
  const lines: string[] = []
  let lastPrinted = durableComplete
  for (const { token, complete, messages } of waiting) {
    const writes = token - durableToken
    if (complete > lastPrinted) lines.push(`${writes}: complete ${complete}`)
    lastPrinted = Math.max(lastPrinted, complete)
    for (const message of messages) {
      const text = messageText(message, names)
      if (!seen.has(text)) lines.push(`${writes}: ${text}`)
      seen.add(text)
    }
  }
  return lines
}

function marksText({ complete, from, applied, floor }: NodeModel['disk']['marks']): string {
  return `${complete} ${from}-${applied} ${floor}`
}

function syncMarkText(mark: SyncMark | null): string {
  return mark === null ? '' : `sync up to ${mark.upTo} through '${mark.cursor}', floor ${mark.floor}`
}

function wholeText(whole: WholeRange | null): string {
  return whole === null ? '' : `, all after '${whole.behind}' through '${whole.through}' up to ${whole.upTo}`
}

function phaseText({ core, lastSlot }: NodeModel, names: Names): string {
  const { phase } = core.state
  switch (phase.type) {
    case 'follower':
      return 'F'
    case 'preVoting':
      return `V ${phase.nonce} ${names.nodes(phase.granted)}`
    case 'preparing':
      return `P ${names.ballot(phase.ballot)} ${promisesText(phase.promises, names)}`
    case 'leading': {
      const { ballot, promises, reproposed, stage, union, chosen, inFlight, round, confirmed, wantsRound } = phase
      const completing =
        stage === 'completing'
          ? `${promisesText(promises, names)} ${names.accepted(reproposed)} ${union === null ? '' : union.map((id) => names.node(id)).join()}`
          : ''
      const flight =
        inFlight === null
          ? ''
          : `${inFlight.slot}:${names.decree(inFlight.decree)} of ${names.ballot(inFlight.origin)} +${names.nodes(inFlight.votes)}`
      const isChanging = phase.ruling.change !== undefined && (inFlight?.slot ?? chosen) < lastSlot
      const followers = [...phase.followers]
        .map(([id, follower]) => `${names.node(id)}${follower.round}${followerText(follower, isChanging)}`)
        .sort()
        .join()
      return `L ${names.ballot(ballot)} ${stage} ${completing} ${chosen} ${flight} ${round} ${confirmed} ${wantsRound} ${followers} ${phase.handoff === null}${names.config(phase.ruling)}`
    }
    default:
      return phase satisfies never
  }
}

/**
 * Formats what a leader knows about a follower. The configuration version is included because it determines whether the
 * leader must notify the follower of a membership change. The follower's progress is included only while a change is
 * under way.
 */
function followerText({ complete, votedFrom, votedTo, configVersion }: Follower, isChanging: boolean): string {
  const version = configVersion > 1 ? ` v${configVersion}` : ''
  return isChanging ? ` ${complete} ${votedFrom}-${votedTo}${version}` : version
}

function completeText(complete: number): string {
  return complete === 0 ? '' : `, complete ${complete}`
}

function promisesText(
  promises: ReadonlyMap<string, { accepted: Parameters<Names['accepted']>[0]; complete: number }>,
  names: Names,
): string {
  // Do not sort the promises. Their arrival order breaks ties when the new leader chooses a node to sync from.
  return [...promises]
    .map(([id, { accepted, complete }]) => `${names.node(id)} ${names.accepted(accepted)} ${complete}`)
    .join()
}

function syncText({ core }: NodeModel, names: Names): string {
  const { sync } = core.state
  if (sync === null) return ''
  const { nonce, source, everything, whole, after, cursor } = sync
  return `${nonce} ${names.node(source)} ${everything} ${after}${whole ? ` whole, after '${cursor}'` : ''}`
}
