import { expect, test } from 'vitest'
import { PREVIOUS_RELEASE, TOO_OLD } from '../../proto/wire/features.ts'
import type { Config, MessageBody } from '../core/index.ts'
import { NO_BALLOT } from '../core/types.ts'
import { storageOf } from '../engine-storage.ts'
import type { MemberBody, PeerMessage } from '../peer/index.ts'
import { encodePatch, openMemoryStore } from '../store/index.ts'
import { marks, merge } from '../store/testing/conformance.ts'
import { DEFERRED_TICKS_MAX } from './durable-writes.ts'
import { Engine } from './engine.ts'

const CONFIG: Config = {
  cluster: 'c0ffee',
  version: 1,
  members: ['a', 'b', 'c'].map((id) => ({ id, address: `${id}:1` })),
}
const LOG = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined }

/**
 * Creates the engine for node `a`, which has already agreed to form a cluster. Node `b` then notifies `a` that the
 * cluster has been formed.
 */
async function open(holdsStorage = () => true, comparisonTicks = 100) {
  const store = await openMemoryStore()
  const { restored, merged, view } = store
  const sent: PeerMessage[] = []
  const failures: unknown[] = []
  const clock = { nowMs: 0, stepMs: 0 }
  const addresses = CONFIG.members.map(({ address }) => address)
  const unsynced: (() => void)[] = []
  const disk = { syncs: 0 }
  const flush = (): void => {
    disk.syncs += 1
    for (const durable of unsynced.splice(0)) durable()
  }
  const engine = new Engine(
    {
      id: 'a',
      address: 'a:1',
      addresses,
      restored: { ...restored, pledge: CONFIG },
      merged,
      view,
      log: LOG,
      seed: 1,
      comparisonTicks,
      hash: () => 'c0ffee',
    },
    {
      write: (_, durable, isDeferred) => {
        unsynced.push(durable)
        if (isDeferred !== true) flush()
      },
      holdsStorage,
      isBacklogged: () => false,
      areSyncsCostly: () => false,
      flush,
      send: (_, message) => void sent.push(message),
      serve: () => undefined,
      shorten: () => null,
      storedChunk: () => undefined,
      files: storageOf(store, { isStopping: () => false, fail: () => undefined }).files,
      measure: () => undefined,
      soon: () => undefined,
      later: () => undefined,
      nowMs: () => {
        clock.nowMs += clock.stepMs
        return clock.nowMs
      },
      wallClockMs: () => 1_700_000_000_000 + clock.nowMs,
      uuid: () => '',
      parse: () => undefined,
      fatal: (why, error) => {
        failures.push(error)
        throw new Error(why, { cause: error })
      },
    },
  )
  engine.begin()
  const form = { from: 'b', address: 'b:1', addresses, pledge: null, formed: CONFIG, joins: false, to: 'a' }
  engine.receive({ type: 'form', form })
  return { engine, sent, clock, failures, disk }
}

const standing = { progress: 0, witnessed: 0, slot: 0, checksum: 0 }
const HEARTBEAT: Extract<PeerMessage, { type: 'core' }> = {
  type: 'core',
  standing,
  message: {
    cluster: 'c0ffee',
    from: 'b',
    to: 'a',
    body: { type: 'heartbeat', ballot: { counter: 9, node: 'b' }, chosen: 70, round: 1, collectable: 0 },
  },
}
const PING: PeerMessage = {
  type: 'ping',
  standing,
  ping: { cluster: 'c0ffee', from: 'b', to: 'a', sentAtUs: 1, clockMs: 0, response: null },
}

test('a founding member that was offline since its first start does not mistake the cluster for a new one', async () => {
  const { engine, sent, clock } = await open()
  clock.nowMs = 100
  engine.receive(HEARTBEAT)
  clock.nowMs = 200
  engine.receive(PING)
  expect(sent.at(-1)).toMatchObject({ type: 'ping', ping: { servedMs: 100 } })
})

const pongAt = (level: number): PeerMessage => ({
  type: 'ping',
  standing,
  ping: { cluster: 'c0ffee', from: 'b', to: 'a', sentAtUs: 0, clockMs: 1, response: [], level },
})

test.each([
  ['reports a level below the previous release', pongAt(PREVIOUS_RELEASE.level - 1)],
  ['sends no standing', { type: 'core', message: HEARTBEAT.message } as const],
])('a peer that %s is only pinged, until it has been upgraded', async (_, message) => {
  const { engine, sent, clock } = await open()
  engine.receive(message)
  sent.length = 0
  engine.receive(HEARTBEAT)
  engine.receive(PING)
  expect([engine.leader, sent]).toEqual([null, []])
  for (; clock.nowMs < 2_000; clock.nowMs += 10) engine.tick()
  const sentTo = (id: string) =>
    sent.flatMap((each) => {
      const head = each.type === 'core' ? each.message : each.type === 'ping' ? each.ping : undefined
      return head?.to === id ? each.type : []
    })
  expect([new Set(sentTo('b')), new Set(sentTo('c'))]).toEqual([new Set(['ping']), new Set(['ping', 'core'])])

  const responses: unknown[] = []
  const backing = { node: 'b', promised: { counter: 9, node: 'b' } }
  const forwarded = { session: '', number: 1, acked: 0, deadlineMs: 9_000, kind: { type: 'open' }, backing } as const
  engine.submit(forwarded, (response) => responses.push(response))
  expect(responses).toMatchObject([{ code: 'version_mismatch', message: expect.stringContaining(TOO_OLD) }])

  engine.receive(pongAt(PREVIOUS_RELEASE.level))
  engine.receive(HEARTBEAT)
  expect(engine.leader?.id).toBe('b')
})

test('a follower redirects to the new address of a leader that has moved', async () => {
  const { engine } = await open()
  engine.receive(HEARTBEAT)
  const members = CONFIG.members.with(1, { id: 'b', address: 'b:2' })
  const body = { type: 'config', config: { ...CONFIG, version: 2, members } } as const
  engine.receive({ ...HEARTBEAT, message: { ...HEARTBEAT.message, body } })
  const responses: unknown[] = []
  const request = { session: '', number: 1, acked: 0, deadlineMs: 9_000, kind: { type: 'open' } } as const
  engine.submit(request, (response) => responses.push(response))
  expect(responses).toMatchObject([{ type: 'redirect', leader: { id: 'b', address: 'b:2' } }])
})

test("a merge shares the next vote's sync, unless a message needs it or no vote follows", async () => {
  const { engine, sent, disk } = await open()
  const ballot = { counter: 9, node: 'b' }
  const body = encodePatch({ revision: 0, timeMs: 1, entries: new Map(), sessions: new Map() })
  const decree = { header: { config: CONFIG, collectable: 0, count: 0 }, body }
  const receive = (body: MessageBody) =>
    engine.receive({ type: 'core', standing, message: { cluster: 'c0ffee', from: 'b', to: 'a', body } })
  const accept = (slot: number) => receive({ type: 'accept', ballot, slot, origin: ballot, decree, votesToAll: false })
  const choose = (slot: number) => {
    accept(slot)
    receive({ type: 'heartbeat', ballot, chosen: slot, round: slot, collectable: 0 })
  }
  disk.syncs = 0
  for (const slot of [1, 2, 3]) choose(slot)
  expect(disk.syncs).toBe(3)
  expect(sent.at(-1)).toMatchObject({ message: { body: { type: 'heartbeatAck', applied: 3, complete: 2 } } })
  accept(3)
  expect(sent.at(-1)).toMatchObject({ message: { body: { type: 'voted', slot: 3 } } })
  choose(4)
  expect(engine.restTicks).toBeGreaterThan(1)
  for (let tick = 0; tick < DEFERRED_TICKS_MAX; tick += 1) engine.tick()
  expect([disk.syncs, engine.core!.state.durableComplete]).toEqual([6, 4])
})

test('a failed assertion stops the node before it responds, and reports the values', async () => {
  const { engine, sent, failures } = await open()
  sent.length = 0
  Object.assign(engine.core!.state, { durableToken: 7 })
  engine.receive(HEARTBEAT)
  expect(failures).toEqual([
    new Error('assertion failed: only writes that were issued become durable; {"durableToken":7,"token":0}'),
  ])
  expect(engine.core).toBeNull()
  expect(sent).toEqual([])
})

test('a node that may have lost its storage to another process stops reporting its consensus state', async () => {
  let isHeld = true
  const { engine, sent } = await open(() => isHeld)
  const responses = () => {
    sent.length = 0
    engine.receive(HEARTBEAT)
    engine.receive(PING)
    return {
      heartbeats: sent.filter((one) => one.type === 'core' && one.message.body.type === 'heartbeatAck').length,
      versions: sent.flatMap((one) => (one.type === 'ping' ? [one.ping.configVersion] : [])),
      backs: engine.backing !== null,
    }
  }
  expect(responses()).toEqual({ heartbeats: 1, versions: [1], backs: true })
  isHeld = false
  expect(responses()).toEqual({ heartbeats: 0, versions: [0], backs: false })
})

/**
 * Creates an engine for node `a` and makes it the leader. If a test sets `clock.stepMs`, the clock advances by that
 * amount each time it is read.
 */
async function openLeader(comparisonTicks?: number) {
  const { engine, sent, clock } = await open(undefined, comparisonTicks)
  const bodies = () => sent.splice(0).flatMap((each) => (each.type === 'core' ? [each.message.body] : []))
  const reply = (body: MemberBody) =>
    engine.receive({ type: 'core', standing, message: { cluster: 'c0ffee', from: 'b', to: 'a', body } })
  for (let tick = 0; tick < 100 && engine.core?.role !== 'leader'; tick++) {
    engine.tick()
    for (const body of bodies()) {
      if (body.type === 'preVote')
        reply({ type: 'preVoteReply', nonce: body.nonce, granted: true, promised: NO_BALLOT })
      if (body.type !== 'prepare') continue
      reply({ type: 'promise', ballot: body.ballot, accepted: null, applied: 0, complete: 0, floor: 0, config: CONFIG })
    }
  }
  expect(engine.core?.role).toBe('leader')
  sent.length = 0
  const heartbeats = (): number => bodies().filter(({ type }) => type === 'heartbeat').length
  return { engine, sent, clock, reply, heartbeats }
}

test('a leader sends heartbeats after each long event loop turn, although it gets only two ticks', async () => {
  const { engine, clock, heartbeats } = await openLeader()
  for (let turn = 0; turn < 5; turn++) {
    clock.nowMs += 80
    engine.tick()
    engine.tick()
    expect(heartbeats()).toBeGreaterThanOrEqual(2)
  }
})

test('a leader sends heartbeats between messages that leave no time for a tick', async () => {
  const { clock, reply, heartbeats } = await openLeader()
  for (let nonce = 1; nonce <= 5; nonce++) {
    clock.nowMs += 80
    reply({ type: 'preVoteReply', nonce, granted: false, promised: NO_BALLOT })
    expect(heartbeats()).toBe(2)
  }
})

test('a leader with short event loop turns sends no extra heartbeats', async () => {
  const { engine, clock, heartbeats } = await openLeader()
  for (let tick = 0; tick < 20; tick++) {
    clock.nowMs += 10
    engine.tick()
  }
  expect(heartbeats()).toBe(2 * 4)
})

test('a leader sends heartbeats while a long program runs', async () => {
  const { engine, clock, heartbeats } = await openLeader()
  clock.stepMs = 20
  const kind = { type: 'program', text: 'for i in range(30000) { x = i; }', parameters: new Map() } as const
  engine.submit({ session: 'r1', number: 1, acked: 0, deadlineMs: 60_000, kind }, () => undefined)
  expect(heartbeats()).toBeGreaterThanOrEqual(2 * 3)
})

test('a leader sends heartbeats while it compares many rows with another member', async () => {
  const { engine, sent, clock, reply, heartbeats } = await openLeader(1)
  const other = await openMemoryStore()
  const entries = Object.fromEntries(Array.from({ length: 100 }, (_, n) => [`k${n}`, 'v']))
  await other.write([merge(1, { entries }), marks(1)])
  const snapshot = await other.snapshot(1)
  const rows = await snapshot.chunk('', 64 * 1024).finally(snapshot.release)
  await other.close()
  const bodies = () =>
    sent.flatMap((each) => (each.type === 'core' && each.message.to === 'b' ? [each.message.body] : []))
  const findRequest = () => bodies().find((body) => body.type === 'compareRequest')
  for (let tick = 0; tick < 1_000 && findRequest() === undefined; tick++) engine.tick()
  const { id } = findRequest()!
  sent.length = 0
  clock.stepMs = 20
  reply({ type: 'compareChunk', id, ...rows, upTo: 1, floor: 0 })
  expect(heartbeats()).toBeGreaterThanOrEqual(2 * 20)
})

test('a deposed leader does not resend heartbeats', async () => {
  const { engine, clock, reply, heartbeats } = await openLeader()
  reply({ type: 'prepare', ballot: { counter: 99, node: 'b' } })
  clock.nowMs += 80
  engine.tick()
  expect(heartbeats()).toBe(0)
})

test('after a fork, watches and administrative requests are rejected with that reason', async () => {
  const { engine } = await open()
  const body = encodePatch({ revision: 0, timeMs: 1, entries: new Map(), sessions: new Map() })
  const decree = { header: { config: CONFIG, collectable: 0, count: 0 }, body }
  const message = { cluster: 'c0ffee', from: 'b', to: 'a', body: { type: 'chosen', slot: 1, decree } } as const
  engine.receive({ type: 'core', message, standing })
  engine.receive({ type: 'core', message, standing: { progress: 0, witnessed: 0, slot: 1, checksum: 7 } })
  const why = 'the members disagree about slot 1, so this node has stopped serving.'
  expect(engine.watches.accept({} as never)).toBe(why)
  const responses: unknown[] = []
  engine.administer({ type: 'undoRestore' }, (response) => responses.push(response))
  expect(responses).toMatchObject([{ type: 'failed', code: 'overloaded', message: why }])
})
