import { describe, expect, test } from 'vitest'
import { Core, type Message, type MessageBody, type NodeId } from './index.ts'
import type { Config, DurableState } from './types.ts'

const [A, B, C] = ['a', 'b', 'c'].map((letter) => letter.padStart(16, '0')) as [NodeId, NodeId, NodeId]
const CONFIG: Config = { cluster: 'c', version: 1, members: [A, B, C].map((id) => ({ id, address: `${id}:1` })) }
const BALLOT = { counter: 1, node: A }

/** A follower that has merged all slots up to 10. */
class Follower {
  readonly core: Core

  constructor() {
    const restored: DurableState = {
      config: CONFIG,
      promised: BALLOT,
      accepted: null,
      marks: { complete: 10, from: 11, applied: 10, floor: 0 },
      sync: null,
      recent: [],
    }
    this.core = new Core(C, restored, { suspectTicksMin: 5, suspectTicksMax: 5, heartbeatTicks: 1 })
  }

  receive(from: NodeId, body: MessageBody): readonly Message[] {
    return this.step({ type: 'message', message: { cluster: 'c', from, to: C, body } })
  }

  /**
   * Simulates a leader at slot 60. Delivers ticks and heartbeats until the follower sends a sync request, and returns
   * that request.
   */
  nextSyncRequest(): Message {
    for (let tick = 0; tick < 100; tick += 1) {
      this.receive(A, { type: 'heartbeat', ballot: BALLOT, chosen: 60, round: tick, collectable: 0 })
      const request = this.step({ type: 'tick' }).find(({ body }) => body.type === 'syncRequest')
      if (request !== undefined) return request
    }
    throw new Error('the follower sent no sync request')
  }

  step(event: Parameters<Core['step']>[0]): readonly Message[] {
    const { persist, send } = this.core.step(event)
    if (persist === null) return send
    return [...send, ...this.step({ type: 'persisted', token: persist.token })]
  }
}

test('a node that needs a whole snapshot falls back to the leader if its source is equally far behind', () => {
  const follower = new Follower()
  const { to, body } = follower.nextSyncRequest()
  expect([to, body]).toMatchObject([A, { after: 10 }])
  const { nonce } = body as { nonce: number }
  const chunk = new Uint8Array()
  // The follower is at slot 10, but node A has dropped its tombstones up to slot 50. An incremental sync could miss
  // deletions, so the follower needs a full snapshot.
  const [whole] = follower.receive(A, { type: 'syncChunk', nonce, after: 10, cursor: '', upTo: 60, floor: 50, chunk })
  expect(whole?.body).toMatchObject({ type: 'syncRequest', after: 0 })
  // The first source does not respond, so the follower asks node B. But B is also only at slot 10.
  const next = follower.nextSyncRequest()
  expect([next.to, next.body]).toMatchObject([B, { after: 0 }])
  const end = { type: 'syncEnd', nonce: (next.body as { nonce: number }).nonce, complete: 10 } as const
  expect(follower.receive(B, end)).toMatchObject([{ to: A, body: { type: 'syncRequest', after: 0 } }])
})

describe('a series of chunks', () => {
  /** Returns a follower that has requested the two chunks after the cursor `e1`, and a function that makes chunks. */
  const copying = () => {
    const follower = new Follower()
    follower.nextSyncRequest()
    const chunk = (from: number, continues: boolean): MessageBody => {
      const behind = from === 0 ? '' : `e${from}`
      const cursor = `e${from + 1}`
      const nonce = follower.core.state.sync!.nonce
      return {
        type: 'syncChunk',
        nonce,
        after: 10,
        behind,
        cursor,
        continues,
        upTo: 60,
        floor: 0,
        chunk: new Uint8Array(10),
      }
    }
    expect(follower.receive(A, chunk(0, false))).toMatchObject([{ body: { cursor: 'e1', seriesBytes: 20 } }])
    return { follower, chunk }
  }

  test.each([
    { ticks: 0, seriesBytes: 40 },
    { ticks: 5, seriesBytes: 10 },
  ])('that took $ticks ticks is followed by a request for $seriesBytes bytes', ({ ticks, seriesBytes }) => {
    const { follower, chunk } = copying()
    expect(follower.receive(A, chunk(1, true))).toEqual([])
    for (let tick = 0; tick < ticks; tick += 1) follower.step({ type: 'tick' })
    expect(follower.receive(A, chunk(2, false))).toMatchObject([{ body: { cursor: 'e3', seriesBytes } }])
  })

  test('is resumed at a gap, with a single chunk', () => {
    const { follower, chunk } = copying()
    const [request] = follower.receive(A, chunk(2, false))
    expect(request?.body).toMatchObject({ type: 'syncRequest', cursor: 'e1' })
    expect(request?.body).not.toHaveProperty('seriesBytes')
  })

  test.each([
    { upTo: 10, to: A, cursor: 'e1', kept: 60 },
    { upTo: 11, to: B, cursor: 'e2', kept: 11 },
  ])('continues with another source only if that is ahead (slot $upTo)', ({ upTo, to, cursor, kept }) => {
    const { follower, chunk } = copying()
    expect(follower.nextSyncRequest()).toMatchObject({ to: B, body: { cursor: 'e1' } })
    expect(follower.receive(B, Object.assign(chunk(1, false), { upTo }))).toMatchObject([{ to, body: { cursor } }])
    expect(follower.core.state.syncMark?.upTo).toBe(kept)
  })

  test('is not followed by a request until it is durable, however slow the disk is', () => {
    const { follower, chunk } = copying()
    const { core } = follower
    const sent = [
      ...core.step({ type: 'message', message: { cluster: 'c', from: A, to: C, body: chunk(1, false) } }).send,
    ]
    for (let tick = 0; tick < 100; tick += 1) sent.push(...core.step({ type: 'tick' }).send)
    expect(sent.filter(({ body }) => body.type === 'syncRequest')).toEqual([])
    expect(follower.step({ type: 'persisted', token: core.state.token })).toMatchObject([
      { to: A, body: { cursor: 'e2' } },
    ])
  })
})
