import { describe, expect, it } from 'vitest'
import { PeerMessage as WireMessage } from '../../proto/gen/decree/v1/peer.ts'
import { ProtocolError } from '../codec/protocol-error.ts'
import { decodePeerMessage, encodePeerMessage } from './codec.ts'
import { trafficOf } from './frame.ts'
import type { PeerMessage } from './transport.ts'

const A = '000000000000000a'
const B = '000000000000000b'

const EMPTY_REPORT = {
  shortage: '',
  acceptedSlot: 0,
  configVersion: 0,
  watched: false,
  servedMs: 0,
  localAdmin: '',
  zoneRules: '',
  level: 0,
}

const ping = (response: { node: string; ms: number }[] | null): PeerMessage => ({
  type: 'ping',
  ping: {
    cluster: 'c',
    from: A,
    to: B,
    sentAtUs: 123_456_789,
    clockMs: response === null ? 0 : 1_700_000_000_000,
    response,
    ...(response === null ? {} : EMPTY_REPORT),
  },
})

describe('a ping', () => {
  it.each([
    ['a request', ping(null)],
    ['a response', ping([{ node: B, ms: 21.75 }])],
    ['a response without round-trip times', ping([])],
  ])('survives encoding and counts as liveness traffic: %s', (_, message) => {
    const bytes = WireMessage.encode(encodePeerMessage(message)).finish()
    expect(decodePeerMessage(WireMessage.decode(bytes))).toEqual(message)
    expect(trafficOf(message)).toBe('liveness')
  })

  it("carries the responder's out-of-space message, truncated if it is too long", () => {
    const full = (shortage: string): PeerMessage => {
      const { type, ping: response } = ping([]) as Extract<PeerMessage, { type: 'ping' }>
      return { type, ping: { ...response, shortage } }
    }
    expect(decodePeerMessage(encodePeerMessage(full('b:1 is full')))).toEqual(full('b:1 is full'))
    expect(decodePeerMessage(encodePeerMessage(full('x'.repeat(100_000))))).toEqual(full('x'.repeat(500)))
  })

  it("carries the responder's accepted slot and configuration version", () => {
    const { type, ping: response } = ping([]) as Extract<PeerMessage, { type: 'ping' }>
    const original: PeerMessage = { type, ping: { ...response, acceptedSlot: 7, configVersion: 1 } }
    expect(decodePeerMessage(encodePeerMessage(original))).toEqual(original)
  })

  it("carries the responder's level", () => {
    const { type, ping: response } = ping([]) as Extract<PeerMessage, { type: 'ping' }>
    const original: PeerMessage = { type, ping: { ...response, level: 3 } }
    const wire = encodePeerMessage(original)
    expect(decodePeerMessage(wire)).toEqual(original)
  })

  it.each([
    ['an invalid node id', [{ node: 'x', ms: 1 }]],
    ['a round-trip time of NaN', [{ node: B, ms: Number.NaN }]],
    ['a negative round-trip time', [{ node: B, ms: -1 }]],
  ])('is rejected if it contains %s', (_, response) => {
    expect(() => decodePeerMessage(encodePeerMessage(ping(response)))).toThrow(ProtocolError)
  })
})
