import type { AcceptedDecree, PeerMessage as WireMessage } from '../../proto/gen/decree/v1/peer.ts'
import { ProtocolError } from '../codec/protocol-error.ts'
import {
  asBuffer,
  decodeAccepted,
  decodeBallot,
  decodeConfig,
  decodeDecree,
  decodeNodeId,
  decodeSlot,
  encodeConfig,
  encodeDecree,
} from '../codec/records.ts'
import type { Accepted, Ballot, Credentials, NodeId } from '../core/index.ts'
import { LIMITS } from '../shared/limits.ts'
import {
  decodeSyncChunk,
  decodeSyncRequest,
  encodeFileMessage,
  encodeRowMessage,
  type MemberBody,
} from './row-messages.ts'
import type { FormMessage, PeerMessage, PeerReport, PingMessage } from './transport.ts'

type WireBody = NonNullable<WireMessage['body']>
type WireForm = Extract<WireBody, { $case: 'form' }>['value']
type WirePong = Extract<WireBody, { $case: 'pong' }>['value']
type WireCredentials = NonNullable<Extract<WireBody, { $case: 'preVote' }>['value']['credentials']>

/** Converts a message to its protobuf object, which `WireMessage.encode` turns into bytes. */
export function encodePeerMessage(message: PeerMessage): WireMessage {
  if (message.type === 'form') {
    const { form } = message
    return { cluster: '', from: form.from, to: form.to ?? '', body: { $case: 'form', value: encodeForm(form) } }
  }
  if (message.type === 'ping') {
    const { cluster, from, to } = message.ping
    return { cluster, from, to, standing: message.standing, body: encodePing(message.ping) }
  }
  const { cluster, from, to, body } = message.message
  return { cluster, from, to, standing: message.standing, body: encodeBody(body) }
}

/**
 * Converts a decoded protobuf object to a `PeerMessage`. Unknown fields are ignored.
 *
 * Throws a ProtocolError if a required field is missing or malformed. The error message is a single sentence.
 */
export function decodePeerMessage(wire: WireMessage): PeerMessage {
  const from = decodeNodeId(wire.from, 'sender')
  if (wire.body === undefined) throw new ProtocolError(`a message from node ${from} has a missing or unknown body.`)
  if (wire.body.$case === 'form') {
    const to = wire.to === '' ? null : decodeNodeId(wire.to, 'receiver')
    return { type: 'form', form: decodeForm(from, to, wire.body.value) }
  }
  if (wire.cluster === '') throw new ProtocolError(`a message from node ${from} has no cluster id.`)
  const to = decodeNodeId(wire.to, 'receiver')
  const { cluster, body, standing } = wire
  const message = decodeAddressed(cluster, from, to, body)
  return standing === undefined ? message : Object.assign(message, { standing })
}

function decodeAddressed(
  cluster: string,
  from: NodeId,
  to: NodeId,
  body: Exclude<WireBody, { $case: 'form' }>,
): PeerMessage {
  if (body.$case === 'ping') {
    const { sentAtUs } = body.value
    return { type: 'ping', ping: { cluster, from, to, sentAtUs, clockMs: 0, response: null } }
  }
  if (body.$case === 'pong') return { type: 'ping', ping: decodePong(cluster, from, to, body.value) }
  return { type: 'core', message: { cluster, from, to, body: decodeBody(body) } }
}

function encodePing(ping: PingMessage): WireBody {
  const { sentAtUs, clockMs, response, level = 0 } = ping
  if (response === null) return { $case: 'ping', value: { sentAtUs } }
  const value = {
    sentAtUs,
    clockMs,
    roundTrips: [...response],
    shortage: ping.shortage ?? '',
    acceptedSlot: ping.acceptedSlot ?? 0,
    configVersion: ping.configVersion ?? 0,
    watched: ping.watched ?? false,
    servedMs: ping.servedMs ?? 0,
    localAdmin: ping.localAdmin ?? '',
    zoneRules: ping.zoneRules ?? '',
    syncMs: ping.syncMs,
    level,
  }
  return { $case: 'pong', value }
}

function decodePong(cluster: string, from: NodeId, to: NodeId, pong: WirePong): PingMessage & PeerReport {
  return {
    cluster,
    from,
    to,
    sentAtUs: pong.sentAtUs,
    clockMs: pong.clockMs,
    response: pong.roundTrips.map(decodeRoundTrip),
    shortage: pong.shortage.slice(0, PEER_TEXT_LENGTH_MAX),
    acceptedSlot: pong.acceptedSlot,
    configVersion: pong.configVersion,
    watched: pong.watched,
    servedMs: pong.servedMs,
    localAdmin: pong.localAdmin,
    zoneRules: pong.zoneRules.slice(0, PEER_TEXT_LENGTH_MAX),
    ...(Number.isFinite(pong.syncMs) && { syncMs: pong.syncMs }),
    level: pong.level,
  }
}

function decodeRoundTrip({ node, ms }: { readonly node: string; readonly ms: number }): {
  readonly node: NodeId
  readonly ms: number
} {
  if (!(ms >= 0)) throw new ProtocolError(`a round trip takes ${ms} ms.`)
  return { node: decodeNodeId(node, 'peer'), ms }
}

function encodeForm(form: FormMessage): WireForm {
  return {
    address: form.address,
    addresses: [...form.addresses],
    pledge: form.pledge === null ? undefined : encodeConfig(form.pledge),
    formed: form.formed === null ? undefined : encodeConfig(form.formed),
    joins: form.joins,
    refusal: form.rejection ?? '',
    isDamaged: form.isDamaged,
  }
}

function decodeForm(from: string, to: string | null, wire: WireForm): FormMessage {
  if (wire.address === '') throw new ProtocolError(`the first message of node ${from} has no address.`)
  return {
    to,
    from,
    address: wire.address,
    addresses: wire.addresses,
    pledge: wire.pledge === undefined ? null : decodeConfig(wire.pledge, 'pledge'),
    formed: wire.formed === undefined ? null : decodeConfig(wire.formed, 'formed configuration'),
    joins: wire.joins,
    ...(wire.isDamaged === true && { isDamaged: true }),
    ...(wire.refusal === '' ? {} : { rejection: wire.refusal.slice(0, PEER_TEXT_LENGTH_MAX) }),
  }
}

/** Converts a message body to its wire form. Most bodies already have the right fields and are used as they are. */
function encodeBody(body: MemberBody): WireBody {
  switch (body.type) {
    case 'prepare':
      return { $case: 'prepare', value: body }
    case 'promise': {
      const accepted = body.accepted === null ? undefined : encodeAcceptedDecree(body.accepted)
      return { $case: 'promise', value: { ...body, accepted, config: encodeConfig(body.config) } }
    }
    case 'accept': {
      const { ballot, slot, origin, decree, votesToAll } = body
      return { $case: 'accept', value: { ballot, slot, origin, decree: encodeDecree(decree), votesToAll } }
    }
    case 'voted':
      return { $case: 'voted', value: body }
    case 'missing':
      return { $case: 'missing', value: body }
    case 'refused':
      return { $case: 'refused', value: { ...body, config: encodeConfig(body.config) } }
    case 'heartbeat':
      return { $case: 'heartbeat', value: body }
    case 'heartbeatAck':
      return { $case: 'heartbeatAck', value: { ...body, collects: true } }
    case 'config':
      return { $case: 'config', value: encodeConfig(body.config) }
    case 'preVote':
      return { $case: 'preVote', value: body }
    case 'preVoteReply':
      return { $case: 'preVoteReply', value: body }
    case 'handoff':
      return { $case: 'handoff', value: body }
    case 'chosen':
      return { $case: 'chosen', value: { slot: body.slot, decree: encodeDecree(body.decree) } }
    case 'syncRequest':
      return { $case: 'syncRequest', value: { ...body, rows: [] } }
    case 'syncEnd':
      return { $case: 'syncEnd', value: body }
    case 'syncChunk':
      return { $case: 'syncChunk', value: { ...body, chunk: asBuffer(body.chunk) } }
    case 'repairRequest':
    case 'repairCopies':
    case 'compareRequest':
    case 'compareChunk':
      return encodeRowMessage(body)
    case 'fileRequest':
    case 'filePart':
    case 'fileDeclined':
      return encodeFileMessage(body)
    default:
      return body satisfies never
  }
}

function decodeBody(body: Exclude<WireBody, { $case: 'form' | 'ping' | 'pong' }>): MemberBody {
  switch (body.$case) {
    case 'prepare':
      return { type: 'prepare', ballot: decodeBallot(body.value.ballot) }
    case 'promise': {
      const accepted = body.value.accepted === undefined ? null : decodeAcceptedDecree(body.value.accepted)
      const ballot = decodeBallot(body.value.ballot)
      const config = decodeConfig(body.value.config)
      return { type: 'promise', ...body.value, ballot, accepted, config }
    }
    case 'accept':
      return { type: 'accept', ...decodeAcceptedDecree(body.value), votesToAll: body.value.votesToAll }
    case 'voted':
      return { type: 'voted', ballot: decodeBallot(body.value.ballot), slot: decodeSlot(body.value.slot) }
    case 'missing':
      // Do not validate the slot with `decodeSlot`, because slot 0 is allowed in this message.
      return { type: 'missing', ...body.value, ballot: decodeBallot(body.value.ballot) }
    case 'refused': {
      const ballot = decodeBallot(body.value.ballot)
      const config = decodeConfig(body.value.config)
      return { type: 'refused', ...body.value, ballot, promised: decodePromised(body.value), config }
    }
    case 'heartbeat':
      return { type: 'heartbeat', ...body.value, ballot: decodeBallot(body.value.ballot) }
    case 'heartbeatAck': {
      const { collects: _, ballot, ...rest } = body.value
      return { type: 'heartbeatAck', ...rest, ballot: decodeBallot(ballot) }
    }
    case 'config':
      return { type: 'config', config: decodeConfig(body.value) }
    case 'preVote':
      return { type: 'preVote', nonce: body.value.nonce, credentials: decodeCredentials(body.value.credentials) }
    case 'preVoteReply':
      return { type: 'preVoteReply', ...body.value, promised: decodePromised(body.value) }
    case 'handoff':
      return { type: 'handoff', ballot: decodeBallot(body.value.ballot) }
    case 'chosen':
      return { type: 'chosen', slot: decodeSlot(body.value.slot), decree: decodeDecree(body.value.decree) }
    case 'syncRequest':
      for (const cursor of [body.value.cursor, ...body.value.rows]) checkCursor(cursor)
      return decodeSyncRequest(body.value)
    case 'syncEnd':
      return { type: 'syncEnd', ...body.value }
    case 'syncChunk':
      checkCursor(body.value.cursor)
      return decodeSyncChunk(body.value)
    default:
      return body satisfies never
  }
}

function decodePromised({ promised }: { readonly promised: Ballot | undefined }): Ballot {
  return decodeBallot(promised, 'promised ballot')
}

/**
 * Validates a snapshot cursor, which is either empty or a table letter (`e` for entries, `s` for sessions) followed by
 * a key. Throws a ProtocolError if the cursor is malformed or too long.
 */
function checkCursor(cursor: string): void {
  if (!/^([es]|$)/.test(cursor)) {
    throw new ProtocolError(`the cursor is ${JSON.stringify(cursor.slice(0, 40))}, which begins with neither e nor s.`)
  }
  const bytes = Buffer.byteLength(cursor)
  if (bytes > CURSOR_BYTES_MAX) throw new ProtocolError(`the cursor has ${bytes} bytes; no key can be that long.`)
}

/** Maximum length of peer-supplied text in log messages and responses. */
const PEER_TEXT_LENGTH_MAX = 500

/** Maximum size of a snapshot cursor: one letter that identifies the table, plus the longest possible row key. */
const CURSOR_BYTES_MAX = 1 + LIMITS.rowKeyBytesMax

function encodeAcceptedDecree(accepted: Accepted): AcceptedDecree {
  return { ...accepted, decree: encodeDecree(accepted.decree) }
}

function decodeAcceptedDecree(wire: AcceptedDecree): Accepted {
  return decodeAccepted(wire, decodeDecree(wire.decree))
}

function decodeCredentials(wire: WireCredentials | undefined): Credentials {
  if (wire === undefined) throw new ProtocolError('a pre-vote request has no credentials.')
  return { ...wire, acceptedBallot: decodeBallot(wire.acceptedBallot, 'ballot of the credentials') }
}
