import { expect, test } from 'vitest'
import type { Core } from './core.ts'
import type { CoreOptions } from './options.ts'
import { RULES } from './rules.ts'
import { copyState } from './testing/copy-state.ts'
import { World } from './testing/world.ts'

/**
 * Creates a three-node cluster with an elected leader. The returned `pass` function advances every node by one tick and
 * then delivers all messages. `pass(true)` drops the messages instead of delivering them.
 */
function cluster(options: Partial<CoreOptions> = {}) {
  const world = new World(3, options, 10, RULES)
  const pass = (isCut = false): void => {
    for (const node of world.nodes) world.tick(node, 1)
    if (isCut) world.network = []
    for (let next = world.network[0]; next !== undefined; next = world.network[0]) world.deliver(next)
  }
  const cores = world.nodes.flatMap(({ core }) => core ?? [])
  for (let tick = 0; tick < 100; tick += 1) pass()
  const leader = cores.find(({ role }) => role === 'leader')
  const follower = cores.find(({ role }) => role === 'follower')
  if (leader === undefined || follower === undefined) throw new Error('there is no leader')
  return { cores, leader, follower, pass }
}

function expectNoEffectsWhileAsleep(core: Core): void {
  const fork = core.fork(copyState)
  for (let tick = 1; tick < core.restTicks(); tick += 1) {
    expect(fork.step({ type: 'tick' })).toEqual({ persist: null, send: [], notices: [] })
  }
}

test('an idle leader sleeps until its next heartbeat, and a follower until that heartbeat is overdue', () => {
  const { leader, follower, pass } = cluster()
  expect([leader.restTicks(), follower.restTicks()]).toEqual([5, 7])
  pass()
  expect([leader.restTicks(), follower.restTicks()]).toEqual([4, 6])
})

test('a leader with a slot in flight does not sleep', () => {
  const { leader } = cluster()
  leader.step({ type: 'propose', body: Uint8Array.of(1), count: 1 })
  expect(leader.restTicks()).toBe(1)
})

test('a follower that cannot reach its leader does not sleep', () => {
  const { leader, follower } = cluster()
  follower.step({ type: 'unreachable', node: leader.state.id })
  expect(follower.restTicks()).toBe(1)
})

test('a follower does not sleep while a write is pending', () => {
  const { leader, follower } = cluster()
  const { send } = leader.step({ type: 'propose', body: Uint8Array.of(1), count: 1 })
  const { persist } = follower.step({ type: 'message', message: send.find(({ to }) => to === follower.state.id)! })
  expect(follower.restTicks()).toBe(1)
  follower.step({ type: 'persisted', token: persist!.token })
  expect(follower.restTicks()).toBe(7)
})

test('no handoff starts on a tick that the host may sleep through', () => {
  const { cores, pass } = cluster({ rotateTicks: 123 })
  const leaders = new Set<Core>()
  for (let tick = 0; tick < 700; tick += 1) {
    for (const core of cores) expectNoEffectsWhileAsleep(core)
    pass()
    for (const core of cores) if (core.role === 'leader') leaders.add(core)
  }
  expect(leaders.size).toBe(3)
})

test('ticks that the host may sleep through have no effects, even during and after a partition', () => {
  const { cores, pass } = cluster()
  for (let tick = 0; tick < 150; tick += 1) {
    for (const core of cores) expectNoEffectsWhileAsleep(core)
    pass(tick > 10 && tick < 70)
  }
})
