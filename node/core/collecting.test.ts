import { expect, test } from 'vitest'
import { Core, type Message, type MessageBody, type NodeId } from './index.ts'
import type { Config, DurableState } from './types.ts'

const [A, B, C] = ['a', 'b', 'c'].map((letter) => letter.padStart(16, '0')) as [NodeId, NodeId, NodeId]
const CONFIG: Config = { cluster: 'c', version: 1, members: [A, B, C].map((id) => ({ id, address: `${id}:1` })) }
const OPTIONS = { heartbeatTicks: 1, suspectTicksMin: 5, suspectTicksMax: 5, rotateTicks: 0, absentTicks: 50 }

/** A leader that has merged all slots up to 9. */
class Leader {
  readonly core: Core
  #round = 0

  constructor(floor = 0) {
    const marks = { complete: 9, from: 10, applied: 9, floor }
    const restored: DurableState = {
      config: CONFIG,
      promised: { counter: 0, node: '' },
      accepted: null,
      marks,
      sync: null,
      recent: [],
    }
    this.core = new Core(A, restored, OPTIONS)
    while (this.core.state.phase.type !== 'preparing') {
      this.#step({ type: 'tick' })
      for (const from of [B, C]) {
        const { phase } = this.core.state
        if (phase.type !== 'preVoting') continue
        this.receive(from, { type: 'preVoteReply', nonce: phase.nonce, granted: true, promised: restored.promised })
      }
    }
    const { ballot } = this.core.state.phase
    this.receive(B, { type: 'promise', ballot, accepted: null, applied: 9, complete: 9, floor: 0, config: CONFIG })
  }

  receive(from: NodeId, body: MessageBody): void {
    this.#step({ type: 'message', message: { cluster: 'c', from, to: A, body } })
  }

  /**
   * Advances time by `ticks`. Only the members listed in `complete` acknowledge heartbeats. For example, `{ B: 3 }`
   * means that C stays silent while B reports that it has merged all slots up to 3.
   *
   * Returns the last heartbeat's `collectable` slot. Members may drop tombstones up to that slot.
   */
  advance(ticks: number, complete: Readonly<Partial<Record<'B' | 'C', number>>>): number {
    let collectable = -1
    for (let tick = 0; tick < ticks; tick += 1) {
      for (const { body } of this.#step({ type: 'tick' })) {
        if (body.type !== 'heartbeat') continue
        collectable = body.collectable
        this.#round = body.round
      }
      const { ballot } = this.core.state.phase as { ballot: { counter: number; node: NodeId } }
      for (const [id, slot] of [
        [B, complete.B],
        [C, complete.C],
      ] as const) {
        if (slot === undefined) continue
        // Always report `applied: 0`. If we reported a slot that the leader has not proposed yet, the leader would
        // assume that it had been replaced and would step down.
        this.receive(id, {
          type: 'heartbeatAck',
          ballot,
          round: this.#round,
          complete: slot,
          applied: 0,
          configVersion: 1,
        })
      }
    }
    return collectable
  }

  #step(event: Parameters<Core['step']>[0]): readonly Message[] {
    const { persist, send } = this.core.step(event)
    if (persist === null) return send
    return [...send, ...this.#step({ type: 'persisted', token: persist.token })]
  }
}

test('tombstones may be dropped up to the slot that all members have reached', () => {
  const leader = new Leader()
  expect(leader.advance(2, { B: 9, C: 7 })).toBe(7)
  expect(leader.advance(2, { B: 8, C: 9 })).toBe(8)
  // `collectable` never decreases, even if members later report lower slots.
  expect(leader.advance(2, { B: 3, C: 3 })).toBe(8)
})

test('the leader keeps tombstones for an absent member, but not forever', () => {
  const leader = new Leader()
  leader.advance(2, { B: 9, C: 4 })
  expect(leader.advance(50, { B: 9 })).toBe(4)
  expect(leader.advance(20, { B: 9 })).toBe(9)
})

test('a member that has never responded holds back the tombstones only for a while', () => {
  const leader = new Leader()
  expect(leader.advance(2, { B: 9 })).toBe(0)
  expect(leader.advance(70, { B: 9 })).toBe(9)
})
