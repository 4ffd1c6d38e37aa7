import { beforeEach, describe, expect, it } from 'vitest'
import { COMMITTED } from '../api/testing/fixture.ts'
import type { Config, Core } from '../core/index.ts'
import type { Response } from '../exec/requests.ts'
import type { PeerMessage } from '../peer/index.ts'
import type { Measurements } from './exporter.ts'
import { Observer } from './observer.ts'

const A = '000000000000000a'
const B = '000000000000000b'
const C = '000000000000000c'
const CONFIG: Config = { cluster: 'c', version: 1, members: [A, B].map((id) => ({ id, address: `${id}:1` })) }

let nowMs: number
let measured: unknown[][]
let observer: Observer

beforeEach(() => {
  nowMs = 1_000
  measured = []
  const checkpointer =
    (what: string) =>
    (...values: readonly unknown[]): void =>
      void measured.push([what, ...values])
  const measurements: Measurements = {
    transaction: checkpointer('transaction'),
    slot: checkpointer('slot'),
    sync: checkpointer('sync'),
    roundTrip: checkpointer('roundTrip'),
    leading: checkpointer('leading'),
  }
  observer = new Observer(measurements, () => nowMs)
})

/** Creates a fake consensus core that is the leader in ballot `counter` and has `slot` in flight. */
function leading(counter: number, chosen: number, slot: number | null, stage = 'established'): Core {
  const phase = { type: 'leading', stage, ballot: { counter, node: A }, chosen, inFlight: slot && { slot } }
  return { state: { leader: A, phase } } as unknown as Core
}

const following = (leader: string | null) => ({ state: { leader, phase: { type: 'follower' } } }) as unknown as Core

describe('Observer', () => {
  it.each<[string, Response]>([
    ['committed', COMMITTED],
    ['aborted', { type: 'aborted', value: null, reads: new Map() }],
    ['redirected', { type: 'redirect', leader: null, proposed: false }],
    ['overloaded', { type: 'failed', code: 'overloaded', message: 'too many', outcome: 'none' }],
  ])('records the duration of a program that is %s', (outcome, response) => {
    observer.recordResponse(response, 7)
    expect(measured).toEqual([['transaction', outcome, 7]])
  })

  it('measures the time until a proposed slot is chosen, even if the next slot follows immediately', () => {
    observer.observe(leading(1, 0, null))
    observer.observe(leading(1, 0, 5))
    nowMs += 3
    observer.observe(leading(1, 0, 5))
    nowMs += 1
    observer.observe(leading(1, 5, 6))
    nowMs += 2
    observer.observe(leading(1, 6, null))
    expect(measured.slice(1)).toEqual([
      ['slot', 4],
      ['slot', 2],
    ])
  })

  it('does not measure a slot whose leader was deposed', () => {
    observer.observe(leading(1, 0, 5))
    observer.observe(following(B))
    observer.observe(leading(3, 5, null))
    expect(measured.map(([what]) => what)).toEqual(['leading', 'leading'])
  })

  it('distinguishes a handoff from an election after a failure', () => {
    const handoff = {
      type: 'core',
      message: { cluster: 'c', from: B, to: A, body: { type: 'handoff', ballot: { counter: 1, node: B } } },
    } as const
    observer.recordMessage(handoff, CONFIG)
    observer.observe(following(B))
    observer.observe(leading(2, 0, null, 'completing'))
    expect(measured).toEqual([])
    observer.observe(leading(2, 0, null))
    observer.observe(following(B))
    observer.observe(leading(4, 0, null))
    observer.recordMessage(handoff, CONFIG)
    // B hands off to A (the observed node), but C becomes the leader instead. A takes over only after C fails, so that
    // election must count as unplanned.
    observer.observe(following(C))
    observer.observe(following(null))
    observer.observe(leading(6, 0, null))
    expect(measured).toEqual([
      ['leading', true],
      ['leading', false],
      ['leading', false],
    ])
  })

  it('measures round trips only to members, and ignores pings sent before the process started', () => {
    const pong = (from: string, sentAtMs: number, response: [] | null = []): PeerMessage => ({
      type: 'ping',
      ping: { cluster: 'c', from, to: A, sentAtUs: sentAtMs * 1_000, clockMs: 0, response },
    })
    observer.recordMessage(pong(B, 998), CONFIG)
    observer.recordMessage(pong(B, 998, null), CONFIG)
    observer.recordMessage(pong(B, 2_000), CONFIG)
    observer.recordMessage(pong(C, 998), CONFIG)
    observer.recordMessage(pong(B, 998), null)
    expect(measured).toEqual([['roundTrip', `${B}:1`, 2]])
  })
})
