import { expect, it } from 'vitest'
import { SlowDisks } from './slow-disks.ts'

/** Returns node `a`, and a function that runs it as the leader and lists its handoffs. Its peers are `b`, `c` and so on. */
function leader() {
  const disks = new SlowDisks('a')
  let nowMs = 0
  const run = (seconds: number, ownMs: number, peersMs: readonly (number | undefined | 'silent')[]): string[] => {
    const peers = peersMs.map((syncMs, n) => ({ id: 'bcde'.charAt(n), address: '', syncMs }))
    return Array.from({ length: seconds }).flatMap(() => {
      nowMs += 1_000
      const pong = { cluster: '', to: 'a', sentAtUs: 1_000 * nowMs, clockMs: 0, response: [] }
      for (const { id, syncMs } of peers) if (syncMs !== 'silent') disks.onPong({ ...pong, from: id, syncMs })
      return disks.check(ownMs, true, peers, nowMs) ?? []
    })
  }
  return { disks, run }
}

it('a slow leader waits three seconds, and then tries each member with a much faster disk', () => {
  const { run } = leader()
  expect(run(3, 600, [2, 200, 1, 0])).toEqual([])
  expect(run(3, 600, [2, 200, 1, 0])).toEqual(['b', 'd', 'b'])
})

it.each([
  ['all disks are slow', 600, [200, 700]],
  ['its disk is only relatively slow', 99, [1, 1]],
  ['no peer has a measurement', 600, [0, 0]],
])('the leader stays if %s', (_, ownMs, peersMs) => {
  const { disks, run } = leader()
  expect([run(100, ownMs, peersMs), disks.avoided]).toEqual([[], []])
})

it('the leader does not trust reports from the time before its disk became slow', () => {
  const { run } = leader()
  run(5, 1, [1, 1])
  expect(run(20, 600, ['silent', 'silent'])).toEqual([])
})

it('a member is avoided until its disk has been fast for 30 seconds', () => {
  const { disks, run } = leader()
  run(1, 1, [600, 1])
  expect([run(29, 600, [1, 'silent']), disks.avoided.includes('b')]).toEqual([[], true])
  expect(run(1, 600, [1, 'silent'])).toEqual(['b'])
})

it('a leader whose disk recovered waits three seconds again when it becomes slow once more', () => {
  const { run } = leader()
  expect([run(2, 600, [1]), run(60, 1, [1]), run(3, 600, [1])]).toEqual([[], [], []])
  expect(run(1, 600, [1])).toEqual(['b'])
})
