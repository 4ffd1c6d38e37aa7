import { expect, test } from 'vitest'
import { Random } from '../../test/support/random.ts'
import { Core } from './core.ts'
import type { Event } from './effects.ts'
import type { MessageBody } from './messages.ts'
import type { State } from './state.ts'
import { A, B, C, CONFIG, EMPTY } from './testing/cluster.ts'
import type { Ballot, Config, NodeId } from './types.ts'

const NON_MEMBER = '9'.padStart(16, '0')
const TICK: Event = { type: 'tick' }

/** Returns a core whose state is corrupted by `damage` during the next tick, to simulate a bug. */
function createCorruptedCore(damage: (state: State) => void): Core {
  const marks = { complete: 5, from: 6, applied: 5, floor: 2 }
  const core = new Core(A, { ...EMPTY, promised: { counter: 3, node: B }, marks })
  Object.defineProperty(core.state, 'collectMax', { set: () => damage(core.state) })
  return core
}

test.each<[string, Partial<State>]>([
  [
    `a promise never decreases; {"before":{"counter":3,"node":"${B}"},"after":{"counter":2,"node":"${C}"}}`,
    { promised: { counter: 2, node: C } },
  ],
  [
    'floor <= complete <= applied; {"floor":6,"complete":5,"applied":5}',
    { marks: { complete: 5, from: 6, applied: 5, floor: 6 } },
  ],
  ['floor, complete and applied never decrease', { marks: { complete: 5, from: 6, applied: 5, floor: 1 } }],
  ['durableComplete follows complete', { durableComplete: 6 }],
  ['only writes that were issued become durable', { durableToken: 1 }],
  ['a node is leader while it is established', { role: 'leader' }],
])('a step fails with "%s"', (message, change) => {
  expect(() => createCorruptedCore((state) => Object.assign(state, change)).step(TICK)).toThrow(
    `assertion failed: ${message}`,
  )
})

/**
 * Generates a well-formed message with random contents. Ballots and slots are usually close to the values that the
 * receiver expects.
 */
function arbitraryBody(random: Random, from: NodeId, state: Readonly<State>): MessageBody {
  const near = (number: number): number =>
    random.chance(0.002) ? Number.MAX_SAFE_INTEGER : Math.max(0, number + random.pick([0, 0, 0, 0, 1, 1, -1, 3, -4]))
  const anyBallot = (): Ballot => ({ counter: near(state.promised.counter), node: random.pick([from, from, A, B]) })
  const anySlot = (): number => near(random.pick([state.accepted?.slot ?? 0, state.marks.complete]))
  const members = CONFIG.members.filter(() => random.chance(0.8))
  const config: Config = random.chance(0.98)
    ? state.config
    : { ...CONFIG, version: near(state.config.version), members }
  const decree = { header: { config, collectable: 0, count: 0 }, body: new Uint8Array() }
  const ballot = random.chance(0.9) ? state.promised : anyBallot()
  const slot = anySlot()
  const complete = anySlot()
  const applied = anySlot()
  const floor = anySlot()
  const { phase, sync } = state
  const nonce = sync?.nonce ?? state.nonce
  const round = near(phase.type === 'leading' ? phase.round : 0)
  const accepted = random.chance(0.3) ? null : { ballot: anyBallot(), slot, origin: anyBallot(), decree }
  const cursor = random.pick(['', 'k'])
  return random.pick<MessageBody>([
    { type: 'prepare', ballot },
    { type: 'promise', ballot, accepted, applied, complete, floor, config },
    { type: 'accept', ballot, slot, origin: anyBallot(), decree, votesToAll: random.chance(0.5) },
    { type: 'voted', ballot, slot },
    { type: 'missing', ballot, slot, complete },
    { type: 'refused', ballot, promised: ballot, acceptedSlot: slot, config },
    { type: 'heartbeat', ballot, chosen: slot, round, collectable: floor },
    { type: 'heartbeatAck', ballot, round, complete, applied, configVersion: config.version },
    { type: 'config', config },
    { type: 'preVote', nonce, credentials: { acceptedSlot: slot, acceptedBallot: ballot, complete } },
    { type: 'preVoteReply', nonce, granted: true, promised: ballot },
    { type: 'handoff', ballot },
    { type: 'chosen', slot, decree },
    { type: 'syncRequest', nonce, after: slot, cursor, everything: random.chance(0.2), whole: random.chance(0.2) },
    { type: 'syncEnd', nonce, complete },
    { type: 'syncChunk', nonce, after: sync?.after ?? 0, cursor, upTo: slot, floor, chunk: new Uint8Array() },
  ])
}

function arbitraryEvent(random: Random, core: Core): Event {
  const { state } = core
  if (core.canPropose && random.chance(0.3)) return { type: 'propose', body: new Uint8Array(), count: 0 }
  if (state.durableToken < state.token && random.chance(0.3))
    return { type: 'persisted', token: state.durableToken + 1 }
  if (random.chance(0.15)) return TICK
  const from = random.pick([B, B, B, C, C, C, A, NON_MEMBER])
  return { type: 'message', message: { cluster: 'c', from, to: A, body: arbitraryBody(random, from, state) } }
}

test('no message from a peer makes an assertion fail', () => {
  const reached = new Set<string>()
  for (let seed = 1; seed <= 200; seed += 1) {
    const random = new Random(seed)
    const core = new Core(A, EMPTY, {}, seed)
    for (let steps = 0; steps < 500; steps += 1) {
      const { notices, persist } = core.step(arbitraryEvent(random, core))
      for (const { type } of [...notices, ...(persist?.writes ?? [])]) reached.add(type)
    }
  }
  const expected = ['leading', 'established', 'proposed', 'chosen', 'deposed', 'learned', 'merge', 'chunk']
  expect([...reached]).toEqual(expect.arrayContaining(expected))
})
