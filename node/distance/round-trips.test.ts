import { describe, expect, it } from 'vitest'
import type { Config } from '../core/index.ts'
import type { PingMessage } from '../peer/index.ts'
import { createRoundTrips } from './round-trips.ts'

const A = '000000000000000a'
const B = '000000000000000b'
const C = '000000000000000c'
const CONFIG: Config = {
  cluster: 'c',
  version: 1,
  members: [A, B, C].map((id) => ({ id, address: `${id}:1` })),
}
const pong = (from: string, sentAtMs: number, theirs: Record<string, number> = {}): PingMessage => ({
  cluster: 'c',
  from,
  to: A,
  sentAtUs: sentAtMs * 1_000,
  clockMs: 0,
  response: Object.entries(theirs).map(([node, ms]) => ({ node, ms })),
})

describe('the round-trip tracker', () => {
  it('pings every peer, answers pings, and times the responses', () => {
    const sent: PingMessage[] = []
    const trips = createRoundTrips(
      A,
      (ping) => sent.push(ping),
      () => 1_700,
    )
    trips.ask(CONFIG, 5)
    expect(sent.map(({ to, response, sentAtUs }) => [to, response, sentAtUs])).toEqual([
      [B, null, 5_000],
      [C, null, 5_000],
    ])
    trips.onPing(pong(B, 5), CONFIG, 27)
    trips.onPing({ ...pong(B, 77), response: null }, CONFIG, 30)
    const response = [{ node: B, ms: 22 }]
    expect(sent[2]).toEqual({ cluster: 'c', from: A, to: B, sentAtUs: 77_000, clockMs: 1_700, response })
  })

  it('uses the shortest recent sample, because longer ones include unrelated delays', () => {
    const trips = createRoundTrips(
      A,
      () => undefined,
      () => 0,
    )
    for (const ms of [30, 22, 90]) trips.onPing(pong(B, 0), CONFIG, ms)
    expect(trips.between(A, B)).toBe(22)
    for (let times = 0; times < 8; times += 1) trips.onPing(pong(B, 0), CONFIG, 40)
    expect(trips.between(B, A)).toBe(40)
  })

  it('reports how long a peer has been silent', () => {
    const trips = createRoundTrips(
      A,
      () => undefined,
      () => 0,
    )
    expect(trips.silence(B, 100)).toBeNull()
    trips.onPing(pong(B, 0), CONFIG, 30)
    expect([trips.silence(B, 100), trips.silence(C, 100)]).toEqual([70, null])
  })

  it('knows the round trips between peers, and from each node to a majority', () => {
    const trips = createRoundTrips(
      A,
      () => undefined,
      () => 0,
    )
    expect(trips.majority(A, CONFIG)).toBeNull()
    trips.onPing(pong(B, 0, { [C]: 189 }), CONFIG, 22)
    expect(trips.between(C, B)).toBe(189)
    expect(trips.majority(A, CONFIG)).toBe(22)
    expect(trips.majority(C, CONFIG)).toBe(189)
    trips.onPing(pong(C, 0), CONFIG, 169)
    expect(trips.majority(C, CONFIG)).toBe(169)
    expect(trips.majority(B, CONFIG)).toBe(22)
  })

  it('ignores non-members, other clusters, and responses to pings sent before a restart', () => {
    const trips = createRoundTrips(
      A,
      () => undefined,
      () => 0,
    )
    trips.onPing({ ...pong(B, 0), cluster: 'other' }, CONFIG, 1)
    trips.onPing(pong('000000000000000d', 0), CONFIG, 1)
    trips.onPing({ ...pong(B, 0), to: C }, CONFIG, 1)
    trips.onPing(pong(B, 1_000), CONFIG, 1)
    expect(trips.between(A, B)).toBeNull()
  })
})
