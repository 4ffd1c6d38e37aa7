import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { PeerMessage as WireMessage } from '../../proto/gen/decree/v1/peer.ts'
import { Config as WireConfig } from '../../proto/gen/decree/v1/record.ts'
import { encoded } from '../../proto/wire/encode.ts'
import { ProtocolError } from '../codec/protocol-error.ts'
import { type Ballot, type Config, type Decree, NO_BALLOT } from '../core/types.ts'
import { decodePeerMessage, encodePeerMessage } from './codec.ts'
import { encodeFrame, helloOf } from './frame.ts'
import type { MemberBody } from './row-messages.ts'
import type { PeerMessage } from './transport.ts'

const nodeId = fc.bigInt({ min: 1n, max: (1n << 63n) - 1n }).map((n) => n.toString(16).padStart(16, '0'))
const count = fc.maxSafeNat()
const slot = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER })
const text = fc.string({ unit: 'binary' })
const cursor = fc.oneof(
  fc.constant(''),
  fc.tuple(fc.constantFrom('e', 's'), text).map(([table, key]) => table + key),
)
const bytes = fc.uint8Array({ maxLength: 100 })
const nonce = fc.integer({ min: 0, max: 2 ** 51 })
const rows = { upTo: count, floor: count, chunk: bytes }
const address = fc.string({ minLength: 1 })
const realBallot: fc.Arbitrary<Ballot> = fc.record({ counter: slot, node: nodeId })
const ballot: fc.Arbitrary<Ballot> = fc.oneof(fc.constant(NO_BALLOT), realBallot)
const members = fc
  .uniqueArray(fc.record({ id: nodeId, address }), { minLength: 1, maxLength: 5, selector: ({ id }) => id })
  .map((all) => all.sort((a, b) => (a.id < b.id ? -1 : 1)))
const member = fc.record({ id: nodeId, address })
const change = fc.oneof(
  fc.record({ add: member, remove: fc.option(nodeId), timeMs: count }),
  fc.record({ add: fc.constant(null), remove: nodeId, timeMs: count }),
)
const removed = fc.array(fc.record({ id: nodeId, address, timeMs: count }), { minLength: 1, maxLength: 3 })
const config: fc.Arbitrary<Config> = fc.record(
  { cluster: fc.string({ minLength: 1 }), version: slot, members, change, removed },
  { requiredKeys: ['cluster', 'version', 'members'] },
)
const uint32 = fc.nat({ max: 2 ** 32 - 1 })
const decree: fc.Arbitrary<Decree> = fc.record({
  header: fc.record(
    { config, next: config, collectable: count, count: uint32 },
    { requiredKeys: ['config', 'collectable', 'count'] },
  ),
  body: bytes,
})
const accepted = fc.record({ ballot, slot, origin: ballot, decree })

/** One generator per message type. Adding a message type without a generator causes a compile error. */
const bodies: { [Type in MemberBody['type']]: fc.Arbitrary<Extract<MemberBody, { type: Type }>> } = {
  prepare: fc.record({ type: fc.constant('prepare'), ballot }),
  promise: fc.record({
    type: fc.constant('promise'),
    ballot,
    accepted: fc.option(accepted),
    applied: count,
    complete: count,
    floor: count,
    config,
  }),
  accept: fc.record({
    type: fc.constant('accept'),
    ballot,
    slot,
    origin: ballot,
    decree,
    votesToAll: fc.boolean(),
  }),
  voted: fc.record({ type: fc.constant('voted'), ballot, slot }),
  missing: fc.record({ type: fc.constant('missing'), ballot, slot: count, complete: count }),
  refused: fc.record({ type: fc.constant('refused'), ballot, promised: ballot, acceptedSlot: count, config }),
  heartbeat: fc.record({ type: fc.constant('heartbeat'), ballot, chosen: count, round: count, collectable: count }),
  heartbeatAck: fc.record({
    type: fc.constant('heartbeatAck'),
    ballot,
    round: count,
    complete: count,
    applied: count,
    configVersion: count,
  }),
  config: fc.record({ type: fc.constant('config'), config }),
  preVote: fc.record({
    type: fc.constant('preVote'),
    nonce: count,
    credentials: fc.record({ acceptedSlot: count, acceptedBallot: ballot, complete: count }),
  }),
  preVoteReply: fc.record({
    type: fc.constant('preVoteReply'),
    nonce: count,
    granted: fc.boolean(),
    promised: ballot,
  }),
  handoff: fc.record({ type: fc.constant('handoff'), ballot }),
  chosen: fc.record({ type: fc.constant('chosen'), slot, decree }),
  syncRequest: fc.record({
    type: fc.constant('syncRequest'),
    nonce,
    after: count,
    cursor,
    everything: fc.boolean(),
    whole: fc.boolean(),
  }),
  repairRequest: fc.record({
    type: fc.constant('repairRequest'),
    version: fc.nat(),
    after: count,
    rows: fc.array(cursor, { minLength: 1 }),
  }),
  repairCopies: fc.record({ type: fc.constant('repairCopies'), version: fc.nat(), after: count, ...rows }),
  compareRequest: fc.record({ type: fc.constant('compareRequest'), id: nonce, cursor, slotMin: count }),
  compareChunk: fc.record({ type: fc.constant('compareChunk'), id: nonce, cursor, ...rows }),
  fileRequest: fc.record({
    type: fc.constant('fileRequest'),
    takesSorted: fc.boolean(),
    id: fc.nat(),
    tag: text,
    offset: count,
    length: fc.nat(),
  }),
  filePart: fc.record({
    type: fc.constant('filePart'),
    id: fc.nat(),
    tag: text,
    offset: count,
    fileBytes: count,
    keys: count,
    chunk: bytes,
  }),
  fileDeclined: fc.record({ type: fc.constant('fileDeclined'), id: fc.nat() }),
  syncEnd: fc.record({ type: fc.constant('syncEnd'), nonce: count, complete: count }),
  syncChunk: fc.record({ type: fc.constant('syncChunk'), nonce, after: count, cursor, ...rows }),
}

const form: fc.Arbitrary<PeerMessage> = fc.record({
  type: fc.constant('form'),
  form: fc.record({
    to: fc.option(nodeId),
    from: nodeId,
    address,
    addresses: fc.array(text),
    pledge: fc.option(config),
    formed: fc.option(config),
    joins: fc.boolean(),
  }),
})

function coreMessage(body: fc.Arbitrary<MemberBody>): fc.Arbitrary<PeerMessage> {
  const message = fc.record({ cluster: fc.string({ minLength: 1 }), from: nodeId, to: nodeId, body })
  return fc.record({ type: fc.constant('core'), message })
}

function overTheWire(message: PeerMessage): PeerMessage {
  return decodePeerMessage(WireMessage.decode(WireMessage.encode(encodePeerMessage(message)).finish()))
}

describe('a message survives encoding and decoding', () => {
  for (const [type, body] of Object.entries(bodies)) {
    test(type, () => {
      fc.assert(
        fc.property(coreMessage(body), (message) => expectUnchanged(message)),
        { numRuns: 50 },
      )
    })
  }

  test('form', () => {
    fc.assert(fc.property(form, (message) => expectUnchanged(message)))
  })
})

test.each([
  [
    { type: 'repairRequest', version: 3, after: 7, rows: ['ea'] },
    { nonce: 2 ** 53 - 2 ** 32 + 3, after: 7, cursor: '', compares: 0, rows: ['ea'] },
  ],
  [
    { type: 'compareRequest', id: 3, cursor: 'ea', slotMin: 7 },
    { nonce: 2 ** 52 + 3, after: 0, cursor: 'ea', compares: 7, rows: [] },
  ],
] as const)('%j has the encoding of released nodes', (body, fields) => {
  const encoded = encodePeerMessage({ type: 'core', message: { cluster: 'c', from: 'a', to: 'b', body } })
  expect(encoded.body).toMatchObject({ $case: 'syncRequest', value: { ...fields, everything: false, whole: true } })
})

/**
 * Asserts that a message survives encoding and decoding. We cannot use `toStrictEqual`, because fast-check generates
 * objects without a prototype.
 */
function expectUnchanged(message: PeerMessage): void {
  expect(overTheWire(message)).toEqual(message)
}

const A = '000000000000000a'
const wire = (body: WireMessage['body'], rest: Partial<WireMessage> = {}): WireMessage => ({
  cluster: 'c',
  from: A,
  to: A,
  body,
  ...rest,
})
const good = { counter: 1, node: A }
const goodConfig = {
  cluster: 'c',
  version: 1,
  members: [{ id: A, address: '127.0.0.1:1' }],
  change: undefined,
  removed: [],
}
const header = {
  format: 1,
  config: Buffer.from(encoded(WireConfig, goodConfig)),
  collectable: 0,
  count: 0,
  next: undefined,
}
const body = Buffer.alloc(0)

const syncRequest = (cursor: string): WireMessage =>
  wire({ $case: 'syncRequest', value: { nonce: 1, after: 0, cursor, everything: false, whole: false, rows: [] } })

describe('decodePeerMessage rejects', () => {
  const cases: readonly (readonly [string, WireMessage, RegExp])[] = [
    ['a message without a body', wire(undefined), /a missing or unknown body\.$/],
    ['a sender that is not a node id', wire(undefined, { from: 'me' }), /^the sender is "me", not 16 lower-case/],
    [
      'a message without a cluster',
      wire({ $case: 'handoff', value: { ballot: good } }, { cluster: '' }),
      /has no cluster id/,
    ],
    [
      'a message without a receiver',
      wire({ $case: 'handoff', value: { ballot: good } }, { to: '' }),
      /^the receiver is ""/,
    ],
    ['a missing ballot', wire({ $case: 'prepare', value: { ballot: undefined } }), /^the ballot is missing\.$/],
    [
      'a ballot with an upper-case node id',
      wire({ $case: 'prepare', value: { ballot: { counter: 1, node: A.toUpperCase() } } }),
      /^the node of the ballot is "000000000000000A"/,
    ],
    ['a vote without a slot', wire({ $case: 'voted', value: { ballot: good, slot: 0 } }), /^the slot is missing\.$/],
    [
      'an accept without an origin',
      wire({
        $case: 'accept',
        value: { ballot: good, slot: 1, origin: undefined, decree: { header, body }, votesToAll: false },
      }),
      /^the origin of the accepted decree is missing\.$/,
    ],
    ['a missing decree', wire({ $case: 'chosen', value: { slot: 1, decree: undefined } }), /^the decree is missing\.$/],
    [
      'a decree without a header',
      wire({ $case: 'chosen', value: { slot: 1, decree: { header: undefined, body } } }),
      /^the decree has no header\.$/,
    ],
    [
      'a decree of a newer format',
      wire({ $case: 'chosen', value: { slot: 1, decree: { header: { ...header, format: 3 }, body } } }),
      /^the decree has format 3; this node reads formats up to 2\.$/,
    ],
    [
      'a decree without a configuration',
      wire({ $case: 'chosen', value: { slot: 1, decree: { header: { ...header, config: Buffer.alloc(0) }, body } } }),
      /^the configuration of the decree is missing\.$/,
    ],
    [
      'a decree with a malformed configuration',
      wire({ $case: 'chosen', value: { slot: 1, decree: { header: { ...header, config: Buffer.from([7]) }, body } } }),
      /^the configuration of the decree cannot be read: /,
    ],
    [
      'a configuration with a duplicate member',
      wire({
        $case: 'refused',
        value: {
          ballot: good,
          promised: good,
          acceptedSlot: 0,
          config: { ...goodConfig, members: [...goodConfig.members, ...goodConfig.members] },
        },
      }),
      /members must be sorted and unique\.$/,
    ],
    [
      'missing credentials',
      wire({ $case: 'preVote', value: { nonce: 1, credentials: undefined } }),
      /has no credentials\.$/,
    ],
    [
      'a snapshot request with an invalid cursor',
      syncRequest('zz'),
      /^the cursor is "zz", which begins with neither e/,
    ],
    [
      'a snapshot request with an oversized cursor',
      syncRequest(`e${'k'.repeat(2_000)}`),
      /^the cursor has 2001 bytes; no key can be that long\.$/,
    ],
    [
      'a snapshot chunk with an invalid cursor',
      wire({
        $case: 'syncChunk',
        value: { nonce: 1, after: 0, cursor: '\u00e9', upTo: 1, floor: 0, chunk: body },
      }),
      /^the cursor is "\u00e9"/,
    ],
  ]
  test.each(cases)('%s', (_, message, sentence) => {
    expect(() => decodePeerMessage(message)).toThrow(ProtocolError)
    expect(() => decodePeerMessage(message)).toThrow(sentence)
  })
})

test('unknown fields are ignored', () => {
  const message: PeerMessage = {
    type: 'core',
    message: { cluster: 'c', from: A, to: A, body: { type: 'handoff', ballot: good } },
  }
  const known = WireMessage.encode(encodePeerMessage(message)).finish()
  // An unknown protobuf field: number 1,000, wire type 2, with a three-byte payload.
  const unknown = Uint8Array.of(0xc2, 0x3e, 3, 1, 2, 3)
  expect(decodePeerMessage(WireMessage.decode(Buffer.concat([known, unknown])))).toStrictEqual(message)
})

test('a frame with a hello has its own buffer', () => {
  fc.assert(
    fc.property(coreMessage(bodies.voted), (message) => {
      const frame = encodeFrame(message, helloOf('a:1', false))
      expect(frame.buffer.byteLength).toBe(frame.length)
    }),
  )
})
