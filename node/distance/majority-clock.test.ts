import { expect, test } from 'vitest'
import type { Config } from '../core/index.ts'
import { MajorityClock } from './majority-clock.ts'

const A = '000000000000000a'
const B = '000000000000000b'
const C = '000000000000000c'
const T = 1_700_000_000_000
const HOUR = 3_600_000

function config(...ids: string[]): Config {
  return { cluster: 'c', version: 1, members: ids.map((id) => ({ id, address: `${id}:1` })) }
}

/**
 * Creates the cluster clock of node `A`, whose local clock reads `T + ownMs`. `peers` maps each responding peer to its
 * clock's offset from `T`.
 */
function clockOf(ownMs: number, peers: Readonly<Record<string, number>>, members = [A, B, C]): MajorityClock {
  const clock = new MajorityClock(A, () => T + ownMs)
  for (const [id, ms] of Object.entries(peers)) clock.recordSample(id, T + ms, 0, 0)
  clock.compareClocks(config(...members), 0)
  return clock
}

test.each([
  ['all agree', 0, { [B]: 0, [C]: 0 }, 0, 0],
  ['the local clock is a little off', 400, { [B]: 0, [C]: 0 }, 400, 0],
  ['the local clock is far ahead', HOUR, { [B]: 0, [C]: 10 }, 10, HOUR - 10],
  ['the local clock is far behind', -HOUR, { [B]: 0, [C]: 10 }, 0, -HOUR],
  ['a peer is far ahead', 0, { [B]: HOUR, [C]: 0 }, 0, 0],
  ['a peer is far ahead, and one node is down', 0, { [B]: HOUR }, 0, 0],
  ['the local clock is far ahead, and one node is down', HOUR, { [B]: 0 }, 0, HOUR],
])('the cluster time is one that a majority of the clocks has reached: %s', (_, own, peers, time, ahead) => {
  const clock = clockOf(own, peers)
  expect(clock.read(0)).toBe(T + time)
  expect(clock.aheadMs).toBe(ahead)
})

test('the cluster time is unknown without a majority', () => {
  expect(clockOf(0, {}).read(0)).toBeNull()
  expect(clockOf(0, {}, [A]).read(0)).toBe(T)
})

test("a new cluster starts from its leader's clock and ignores later jumps", () => {
  let own = T
  const clock = new MajorityClock(A, () => own)
  expect(clock.readInitial(10)).toBe(T)
  own = T + HOUR
  expect(clock.readInitial(30)).toBe(T + 20)
})

test('a jump of the local clock has no effect before or after the next comparison', () => {
  let own = T
  const clock = new MajorityClock(A, () => own)
  for (const id of [B, C]) clock.recordSample(id, T, 0, 0)
  clock.compareClocks(config(A, B, C), 0)
  own = T + HOUR
  expect(clock.read(300)).toBe(T + 300)
  for (const id of [B, C]) clock.recordSample(id, T + 500, 0, 500)
  clock.compareClocks(config(A, B, C), 500)
  expect(clock.read(500)).toBe(T + 500)
  expect(clock.aheadMs).toBe(HOUR - 500)
})

test('stale samples and samples with a long round trip are ignored', () => {
  const clock = new MajorityClock(A, () => T)
  for (const id of [B, C]) clock.recordSample(id, T, 900, 0)
  clock.compareClocks(config(A, B, C), 0)
  expect(clock.read(0)).toBeNull()
  for (const id of [B, C]) clock.recordSample(id, T, 10, 0)
  clock.compareClocks(config(A, B, C), 10_000)
  expect(clock.read(10_000)).toBeNull()
})
