import type { Accepted, Ballot, Message } from '../../node/core/index.ts'
import type { MemberBody, PeerMessage } from '../../node/peer/index.ts'

/** A short description of a message for the event log. */
export function formatMessage(message: PeerMessage): string {
  if (message.type === 'core') return formatBody(message.message)
  if (message.type === 'ping') return message.ping.response === null ? 'ping' : 'pong'
  const { from, pledge, formed } = message.form
  const has = formed !== null ? ' formed' : pledge !== null ? ' pledged' : ''
  return `form ${from.slice(0, 4)}${has}`
}

function formatBody({ body }: Message<MemberBody>): string {
  switch (body.type) {
    case 'prepare':
    case 'handoff':
      return `${body.type} ${formatBallot(body.ballot)}`
    case 'promise':
      return `promise ${formatBallot(body.ballot)} accepted ${formatAccepted(body.accepted)} complete ${body.complete}`
    case 'accept':
      return `accept ${formatBallot(body.ballot)}/${body.slot} of ${formatBallot(body.origin)}`
    case 'voted':
      return `voted ${formatBallot(body.ballot)}/${body.slot}`
    case 'missing':
      return `missing ${body.slot} complete ${body.complete}`
    case 'refused':
      return `refused ${formatBallot(body.ballot)} promised ${formatBallot(body.promised)} accepted ${body.acceptedSlot}`
    case 'heartbeat':
      return `heartbeat ${formatBallot(body.ballot)} chosen ${body.chosen} round ${body.round}`
    case 'heartbeatAck':
      return `heartbeatAck ${formatBallot(body.ballot)} round ${body.round} complete ${body.complete}`
    case 'config':
      return `config ${body.config.version}`
    case 'preVote':
      return `preVote ${body.nonce} accepted ${body.credentials.acceptedSlot}`
    case 'preVoteReply':
      return `preVoteReply ${body.nonce} ${body.granted ? 'yes' : 'no'}`
    case 'chosen':
      return `chosen ${body.slot}`
    case 'syncRequest':
      return `syncRequest after ${body.after}${body.cursor === '' ? '' : ` from ${body.cursor}`}${body.everything ? ' everything' : ''}`
    case 'syncEnd':
      return `syncEnd complete ${body.complete}`
    case 'syncChunk':
      return `syncChunk after ${body.after} up to ${body.upTo}${body.cursor === '' ? ', the last' : ''}`
    case 'repairRequest':
      return `repairRequest after ${body.after}`
    case 'repairCopies':
      return `repairCopies after ${body.after} up to ${body.upTo}`
    case 'compareRequest':
      return `compareRequest${body.cursor === '' ? '' : ` from ${body.cursor}`}`
    case 'compareChunk':
      return `compareChunk up to ${body.upTo}${body.cursor === '' ? ', the last' : ''}`
    case 'fileRequest':
      return `fileRequest at ${body.offset}`
    case 'filePart':
      return `filePart at ${body.offset} of ${body.fileBytes}`
    case 'fileDeclined':
      return 'fileDeclined'
    default:
      return body satisfies never
  }
}

function formatBallot({ counter, node }: Ballot): string {
  return `${counter}.${node.slice(0, 4)}`
}

function formatAccepted(accepted: Accepted | null): string {
  return accepted === null ? 'nothing' : `${formatBallot(accepted.ballot)}/${accepted.slot}`
}
