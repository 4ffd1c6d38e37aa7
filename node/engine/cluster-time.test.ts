import { beforeEach, expect, test } from 'vitest'
import type { Distances } from '../distance/index.ts'
import { ClusterTime } from './cluster-time.ts'

let nowMs: number
/** The time that the fake cluster clock returns. */
let clockMs: number | null
let time: ClusterTime

beforeEach(() => {
  nowMs = 0
  clockMs = null
  time = new ClusterTime({ read: () => clockMs, begin: () => 7 } as unknown as Distances['clock'], () => nowMs)
})

function ledAt(ms: number): void {
  nowMs = ms
  time.led()
}

function servedAt(ms: number): number {
  nowMs = ms
  return time.servedMs
}

function heardAt(ms: number, servedMs: number, askedAtMs: number): void {
  nowMs = ms
  time.onPong(servedMs, askedAtMs)
}

test("a cluster without a decree begins with this node's time", () => {
  expect([time.read(false), time.read(true)]).toEqual([null, 7])
  clockMs = 9
  expect([time.read(false), time.read(true)]).toEqual([9, 9])
})

test('a new cluster has nothing to renew', () => {
  nowMs = 1_000
  time.founded()
  ledAt(1_010)
  expect(servedAt(1_010)).toBe(Number.POSITIVE_INFINITY)
})

test('the time counts from the first leader after a start, over short pauses, and anew after a long one', () => {
  expect(servedAt(500)).toBe(0)
  ledAt(500)
  ledAt(1_500)
  expect(servedAt(1_600)).toBe(1_100)
  expect(servedAt(2_501)).toBe(0)
  ledAt(2_501)
  expect(servedAt(2_600)).toBe(99)
})

test('a node that has just started learns from the others that there was no outage', () => {
  heardAt(100, 60_000, 90)
  expect(servedAt(100)).toBe(0)
  ledAt(100)
  heardAt(200, 60_000, 190)
  expect(servedAt(200)).toBe(60_000)
  heardAt(300, 0, 290)
  heardAt(300, 5, 290)
  expect(servedAt(300)).toBe(60_100)
})

test('an answer from before an outage does not count', () => {
  ledAt(5_000)
  heardAt(5_000, 60_000, 3_999)
  expect(servedAt(5_000)).toBe(0)
})

test('if the clocks leap, the machines were suspended, and clients with them', () => {
  time.founded()
  expect(servedAt(0)).toBe(Number.POSITIVE_INFINITY)
  for (let ms = 0; ms < 5_000; ms += 500) {
    ledAt(ms)
    // Simulate small forward jumps. These occur when the cluster clock switches to a member whose clock is slightly
    // ahead.
    clockMs = 1_700_000_000_000 + ms * 1.5
    expect(servedAt(ms)).toBe(Number.POSITIVE_INFINITY)
  }
  clockMs = 1_700_000_060_000
  expect(servedAt(5_000)).toBe(0)
  clockMs += 100
  expect(servedAt(5_100)).toBe(100)
  // Another node has not noticed the clock jump yet.
  heardAt(5_200, 60_000, 5_190)
  clockMs += 100
  expect(servedAt(5_200)).toBe(200)
  // Only this node's clock has jumped.
  for (let ms = 5_500; ms <= 8_000; ms += 500) ledAt(ms)
  heardAt(8_000, 60_000, 7_990)
  clockMs += 2_800
  expect(servedAt(8_000)).toBe(60_000)
})
