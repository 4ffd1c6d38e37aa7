import { expect, test } from 'vitest'
import { type Config, Core } from '../core/index.ts'
import { NO_MARKS } from '../core/types.ts'
import { openMemoryStore } from '../store/index.ts'
import { Watching } from './watching.ts'

const CONFIG: Config = {
  cluster: 'c0ffee',
  version: 1,
  members: ['a', 'b', 'c'].map((id) => ({ id, address: `${id}:1` })),
}
/** The interval between a member's ping responses: half a second, expressed in ticks. */
const PONG_TICKS = 50

/**
 * Runs a node for the given number of ticks, and returns the highest slot whose tombstones the node may drop.
 * `isWatched` determines whether the node's peer reports any watchers at a given tick.
 */
async function collectedAfter(ticks: number, isWatched: (tick: number) => boolean): Promise<number> {
  const { restored: nothing, merged, view } = await openMemoryStore()
  const restored = { ...nothing, config: CONFIG, marks: { ...NO_MARKS, complete: 9, applied: 9, from: 10 } }
  const core = new Core('a', restored, {}, 1)
  const watching = new Watching({ restored, merged, view }, () => core.state, { soon: () => undefined, nowMs: () => 0 })
  let collectMax = 0
  for (let tick = 1; tick <= ticks; tick += 1) {
    collectMax = watching.collectMax(core.state)
    core.step({ type: 'tick', collectMax })
    watching.tick(core)
    if (tick % PONG_TICKS === 0) watching.onPong('b', isWatched(tick))
  }
  return collectMax
}

test('a node keeps tombstones for a minute after startup, so that watchers have time to reconnect', async () => {
  expect(await collectedAfter(5_900, () => false)).toBe(0)
  expect(await collectedAfter(6_100, () => false)).toBe(Number.POSITIVE_INFINITY)
  expect(await collectedAfter(6_100, (tick) => tick === 3_000)).toBe(0)
})
