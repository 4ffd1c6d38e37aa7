import { describe, expect, it } from 'vitest'
import { Core } from './core.ts'
import type { Effects, Event } from './effects.ts'
import type { Message, MessageBody } from './messages.ts'
import { A, B, C, CONFIG, EMPTY, IDS } from './testing/cluster.ts'
import { NO_BALLOT, type NodeId } from './types.ts'

const from = (sender: NodeId, to: NodeId, body: MessageBody): Event => ({
  type: 'message',
  message: { cluster: 'c', from: sender, to, body },
})

function tick(core: Core, times: number): Effects[] {
  return Array.from({ length: times }, () => core.step({ type: 'tick' }))
}

/** Makes `core` believe that it has fallen behind, and returns its sync request. */
function triggerSyncRequest(core: Core): Extract<MessageBody, { type: 'syncRequest' }> {
  for (let n = 0; n < 20; n += 1) {
    core.step(
      from(B, A, { type: 'heartbeat', ballot: { counter: 1, node: B }, chosen: 10, round: n + 1, collectable: 0 }),
    )
    for (const { send } of tick(core, 1)) {
      for (const { body } of send) if (body.type === 'syncRequest') return body
    }
  }
  throw new Error('the core sent no sync request')
}

describe('Core', () => {
  it('ignores the response to a sync request that it sent before a restart', () => {
    const { nonce, after } = triggerSyncRequest(new Core(A, EMPTY, {}, 1))
    const restarted = new Core(A, EMPTY, {}, 2)
    const own = triggerSyncRequest(restarted)
    const last = { type: 'syncChunk', after, cursor: '', upTo: 10, floor: 0, chunk: new Uint8Array() } as const
    expect(restarted.step(from(B, A, { ...last, nonce })).persist).toBeNull()
    expect(restarted.state.marks.complete).toBe(0)
    // The restarted node accepts the response to its own request.
    expect(restarted.step(from(B, A, { ...last, nonce: own.nonce })).persist).not.toBeNull()
    expect(restarted.state.marks.complete).toBe(10)
  })

  it("caches the decree for a snapshot's last slot once that decree is re-proposed and chosen", () => {
    const core = new Core(A, { ...EMPTY, marks: { complete: 10, from: 11, applied: 10, floor: 0 } }, {}, 1)
    const ballot = { counter: 2, node: B }
    const origin = { counter: 1, node: C }
    const decree = { header: { config: CONFIG, collectable: 0, count: 1 }, body: new Uint8Array([1]) }
    core.step(from(B, A, { type: 'accept', ballot, slot: 10, origin, decree, votesToAll: false }))
    expect(core.state.recent.get(10)).toBeUndefined()
    core.step(from(B, A, { type: 'heartbeat', ballot, chosen: 10, round: 1, collectable: 0 }))
    expect(core.state.recent.get(10)).toBe(decree)
  })

  it('sends the latest decree on request, but no second copy while the first may be in transit', () => {
    const core = electedCore()
    const ballot = { counter: 2, node: A }
    const proposed = core.step({ type: 'propose', body: new Uint8Array(5_000), count: 1 })
    core.step({ type: 'persisted', token: proposed.persist?.token ?? 0 })
    core.step(from(B, A, { type: 'voted', ballot, slot: 1 }))
    const copiesAfter = (ticks: number) => {
      tick(core, ticks)
      const { send } = core.step(from(C, A, { type: 'missing', ballot, slot: 1, complete: 1 }))
      return send.filter(({ body }) => body.type === 'chosen').length
    }
    expect([1, 3, 1].map(copiesAfter)).toEqual([1, 0, 1])
  })

  it('accepts a handoff even from a leader whose ballot it has not seen', () => {
    const core = new Core(A, EMPTY)
    const { persist } = core.step(from(B, A, { type: 'handoff', ballot: { counter: 5, node: B } }))
    expect(persist?.writes).toEqual([{ type: 'promised', ballot: { counter: 6, node: A } }])
  })

  it('notifies a removed node of its removal, even if that node addresses the previous owner of the address', () => {
    const gone = '9'.padStart(16, '0')
    const config = { ...CONFIG, version: 5, removed: [{ id: gone, address: 'x:1', timeMs: 1 }] }
    const decree = { header: { config, collectable: 0, count: 0 }, body: new Uint8Array() }
    const core = new Core(A, { ...EMPTY, config, recent: [{ slot: 3, decree }] })
    const credentials = { acceptedSlot: 1, acceptedBallot: NO_BALLOT, complete: 1 }
    const preVote: MessageBody = { type: 'preVote', nonce: 1, credentials }
    // A removed node may send either a pre-vote or its outdated configuration. In both cases, it must receive the new
    // configuration in reply.
    const older: MessageBody = { type: 'config', config: { ...CONFIG, version: 4 } }
    for (const question of [preVote, older]) {
      expect(core.step(from(gone, '8'.padStart(16, '0'), question)).send).toMatchObject([
        { to: gone, body: { type: 'config', config: { version: 5 } } },
      ])
      expect(core.step(from(B, '8'.padStart(16, '0'), question)).send).toEqual([])
    }
  })

  it('sends its configuration after a failed pre-vote, because a member may not know the others', () => {
    const sent = tick(new Core(A, EMPTY), 200).flatMap(({ send }) => send)
    const [first, second] = new Set(sent.flatMap(({ body }) => (body.type === 'preVote' ? [body.nonce] : [])))
    const startOf = (nonce?: number) => sent.findIndex(({ body }) => body.type === 'preVote' && body.nonce === nonce)
    const between = sent.slice(startOf(first), startOf(second))
    expect(between.filter(({ body }) => body.type === 'config')).toMatchObject(
      [B, C].map((to) => ({ to, body: { config: CONFIG } })),
    )
  })

  it('reports immediately that further reads must wait for the current heartbeat round', () => {
    const core = electedCore()
    core.step({ type: 'confirm' })
    expect(core.awaitsRound).toBe(false)
    core.step({ type: 'confirm' })
    expect(core.awaitsRound).toBe(true)
  })

  it('confirms a forwarded read if it forms a majority with the sender, which has promised no higher ballot', () => {
    const three = electedCore()
    const follower = new Core(A, EMPTY)
    const own = three.state.promised
    const backing = (node: NodeId, promised = own) => ({ node, promised })
    const higher = { counter: own.counter + 1, node: B }
    expect(three.isBackedBy(backing(B))).toBe(true)
    // B missed the election, so it has promised nothing.
    expect(three.isBackedBy(backing(B, NO_BALLOT))).toBe(true)
    expect(three.isBackedBy(backing(B, higher))).toBe(false)
    expect(three.isBackedBy(backing(A))).toBe(false)
    expect(three.isBackedBy(backing('9'.padStart(16, '0')))).toBe(false)
    expect(follower.isBackedBy(backing(B))).toBe(false)
    const more = ['4', '5'].map((digit) => digit.padStart(16, '0')).map((id) => ({ id, address: `${id}:1` }))
    expect(electedCore({ ...CONFIG, members: [...CONFIG.members, ...more] }).isBackedBy(backing(B))).toBe(false)
  })

  it('stays leader and does not resend a large decree that is still crossing a slow link', () => {
    const core = electedCore()
    const accepts = (effects: readonly Effects[]) =>
      effects.flatMap(({ send }) => send).filter(({ to, body }) => to === B && body.type === 'accept').length
    const proposed = core.step({ type: 'propose', body: new Uint8Array(500_000), count: 1 })
    expect(accepts([proposed])).toBe(1)
    core.step({ type: 'persisted', token: proposed.persist?.token ?? 0 })
    for (let ticks = 0; ticks < 400; ticks += 1) {
      const [effects] = tick(core, 1)
      if (effects === undefined) throw new Error('no effects')
      expect(accepts([effects])).toBe(0)
      for (const { to, body } of effects.send) {
        if (to !== B || body.type !== 'heartbeat') continue
        core.step(from(B, A, { ...body, type: 'heartbeatAck', complete: 0, applied: 0, configVersion: 1 }))
      }
    }
    expect(core.role).toBe('leader')
    expect(accepts(tick(core, 30))).toBe(1)
  })

  it.each([1, 10, 40, 100, 150])(
    'is elected and gets decrees chosen when a durable write takes %i ticks',
    (writeTicks) => {
      const cores = IDS.map((id, index) => new Core(id, EMPTY, { rotateTicks: 0 }, index + 1))
      const due: { at: number; core: Core; event: Event }[] = []
      let network: Message[] = []
      let now = 0
      const chosen = new Set<number>()
      const perform = (core: Core, { persist, send, notices }: Effects) => {
        for (const notice of notices) if (notice.type === 'chosen') chosen.add(notice.slot)
        if (persist !== null)
          due.push({ at: now + writeTicks, core, event: { type: 'persisted', token: persist.token } })
        network.push(...send)
      }
      for (; now < 20_000; now += 1) {
        for (const core of cores) perform(core, core.step({ type: 'tick' }))
        for (const { core, event } of due.filter(({ at }) => at <= now)) perform(core, core.step(event))
        due.splice(0, due.length, ...due.filter(({ at }) => at > now))
        const arriving = network
        network = []
        for (const message of arriving) {
          const core = cores[IDS.indexOf(message.to)]
          if (core !== undefined) perform(core, core.step({ type: 'message', message }))
        }
        for (const core of cores) {
          if (core.canPropose)
            perform(core, core.step({ type: 'propose', body: new Uint8Array([now % 256]), count: 1 }))
        }
      }
      expect(chosen.size).toBeGreaterThan(5)
    },
  )
})

/** Returns a leader elected with its own promise and B's. No slot has been accepted yet. */
function electedCore(config = CONFIG): Core {
  const core = new Core(A, { ...EMPTY, config })
  const handoff = core.step(from(B, A, { type: 'handoff', ballot: { counter: 1, node: B } }))
  core.step({ type: 'persisted', token: handoff.persist?.token ?? 0 })
  for (const sender of [B, C]) {
    core.step(
      from(sender, A, {
        type: 'promise',
        ballot: { counter: 2, node: A },
        accepted: null,
        applied: 0,
        complete: 0,
        floor: 0,
        config,
      }),
    )
  }
  // A new leader immediately starts its first heartbeat round. Let B acknowledge that round.
  core.step(
    from(B, A, {
      type: 'heartbeatAck',
      ballot: { counter: 2, node: A },
      round: 1,
      complete: 0,
      applied: 0,
      configVersion: 1,
    }),
  )
  expect(core.role).toBe('leader')
  return core
}
