import { describe, expect, it } from 'vitest'
import { collectingDelay } from './collecting.ts'
import { Core } from './core.ts'
import type { MessageBody } from './messages.ts'
import { DEFAULT_OPTIONS } from './options.ts'
import type { Follower, Leading, State } from './state.ts'
import { A, B, C, CONFIG, EMPTY } from './testing/cluster.ts'
import { NO_BALLOT, type NodeId } from './types.ts'

const { absentTicks, suspectTicksMax } = DEFAULT_OPTIONS
const NOW = 1_000_000
const FOLLOWER: Follower = {
  heardAt: NOW,
  returnedAt: 0,
  round: 9,
  complete: 500,
  lag: 0,
  voteTicks: 1,
  timedAt: 0,
  votedFrom: 0,
  votedTo: 0,
  configVersion: 1,
  resendAt: 0,
}

/**
 * Builds the state of leader A, which has merged all slots up to 500. `followers` overrides what A knows about each
 * follower.
 */
function leading(followers: Record<NodeId, Partial<Follower>>, more: Partial<State> = {}): State {
  const { state } = new Core(A, EMPTY)
  const phase: Leading = {
    type: 'leading',
    ballot: NO_BALLOT,
    promises: new Map(),
    reproposed: null,
    since: 0,
    ruling: CONFIG,
    busyMs: 0,
    extensions: 0,
    rulingSince: 0,
    requested: null,
    stage: 'established',
    union: null,
    chosen: 500,
    inFlight: null,
    round: 9,
    roundChosen: new Map(),
    flights: new Map(),
    confirmed: 9,
    wantsRound: false,
    followers: new Map([B, C].map((id) => [id, { ...FOLLOWER, ...followers[id] }])),
    handoff: null,
  }
  return { ...state, tick: NOW, durableComplete: 500, collectable: 400, phase, ...more }
}

const delay = (state: State) => collectingDelay(state, DEFAULT_OPTIONS)

describe('collectingDelay', () => {
  it('is null if all members are reachable and at most a few slots behind', () => {
    expect(delay(leading({}))).toBeNull()
    expect(delay(leading({ [B]: { complete: 492, lag: 8 } }))).toBeNull()
  })

  it('reports an unreachable member for up to an hour after it went silent', () => {
    const silent = { [C]: { heardAt: NOW - suspectTicksMax - 1, complete: 100 } }
    expect(delay(leading(silent))).toMatchObject({ member: C, why: 'away', slots: 400, awayTicks: 31 })
    const missed = (ticks: number) => leading(silent, { absentSince: new Map([[C, NOW - ticks]]) })
    expect(delay(missed(5_000))).toMatchObject({ awayTicks: 5_000, leftTicks: absentTicks - 5_000 })
    expect(delay(missed(absentTicks))).toMatchObject({ leftTicks: 0 })
    expect(delay(missed(absentTicks + 1))).toBeNull()
  })

  it('gives up on a member that has never responded', () => {
    const never = (ticks: number) =>
      leading({ [B]: { heardAt: 0, complete: -1 } }, { collectable: 0, absentSince: new Map([[B, NOW - ticks]]) })
    expect(delay(never(absentTicks - 5))).toMatchObject({ member: B, why: 'away', slots: null, leftTicks: 5 })
    expect(delay(never(absentTicks + 5))).toBeNull()
  })

  it('reports the member that is furthest behind', () => {
    const behind = { [B]: { complete: 300, lag: 200 }, [C]: { complete: 200, lag: 300 } }
    expect(delay(leading(behind))).toEqual({ member: C, why: 'behind', slots: 300, awayTicks: null, leftTicks: null })
    const away = { [B]: { complete: 100, heardAt: 0 }, [C]: { complete: 200, lag: 300 } }
    expect(delay(leading(away, { absentSince: new Map([[B, NOW - 100]]) }))).toMatchObject({ member: B, why: 'away' })
  })

  it('ignores members that have not responded in this ballot, and is null on a follower', () => {
    expect(delay(leading({ [B]: { complete: -1, round: 0 } }, { collectable: 0 }))).toBeNull()
    expect(delay(leading({ [C]: { complete: 0, lag: 500 } }, { phase: { type: 'follower' } }))).toBeNull()
  })
})

it("a leader tracks a member's absence across ballots, even if the member has never responded", () => {
  const core = new Core(A, EMPTY)
  const tick = (times: number) => {
    for (let n = 0; n < times; n += 1) {
      const { phase } = core.state
      if (phase.type === 'leading') {
        const body = { type: 'heartbeatAck', complete: 0, applied: 0, configVersion: 1 } as const
        receive(B, { ...body, ballot: phase.ballot, round: phase.round })
      }
      core.step({ type: 'tick' })
    }
  }
  const receive = (from: NodeId, body: MessageBody) => core.step(message(from, body))
  const lead = (counter: number) => {
    const { persist } = receive(B, { type: 'handoff', ballot: { counter, node: B } })
    core.step({ type: 'persisted', token: persist?.token ?? 0 })
    const ballot = { counter: counter + 1, node: A }
    const nothing = { accepted: null, applied: 0, complete: 0, floor: 0, config: CONFIG }
    receive(B, { type: 'promise', ballot, ...nothing })
  }
  lead(1)
  tick(100)
  expect(core.collectingDelay).toMatchObject({ member: C, why: 'away', awayTicks: 100 })
  receive(B, { type: 'heartbeat', ballot: { counter: 9, node: B }, chosen: 0, round: 1, collectable: 0 })
  expect(core.collectingDelay).toBeNull()
  lead(9)
  tick(100)
  expect(core.collectingDelay).toMatchObject({ member: C, why: 'away', awayTicks: 200 })
})

function message(from: NodeId, body: MessageBody) {
  return { type: 'message', message: { cluster: 'c', from, to: A, body } } as const
}
