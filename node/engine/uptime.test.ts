import { beforeEach, expect, test } from 'vitest'
import { Uptime } from './uptime.ts'

let nowMs: number
/** The time that the fake cluster clock returns. */
let clockMs: number | null
let time: Uptime

beforeEach(() => {
  nowMs = 0
  clockMs = null
  time = new Uptime({ read: () => clockMs, readInitial: () => 7, aheadMs: 0 }, () => nowMs)
})

function ledAt(ms: number): void {
  nowMs = ms
  time.recordAvailable()
}

function uptimeAt(ms: number): number {
  nowMs = ms
  return time.servedMs
}

function receivePongAt(ms: number, servedMs: number, askedAtMs: number): void {
  nowMs = ms
  time.onPong(servedMs, askedAtMs)
}

test("a cluster without any decree falls back to this node's clock", () => {
  expect([time.read(false), time.read(true)]).toEqual([null, 7])
  clockMs = 9
  expect([time.read(false), time.read(true)]).toEqual([9, 9])
})

test('a new cluster needs no grace period for renewing keys', () => {
  nowMs = 1_000
  time.skipGracePeriod()
  ledAt(1_010)
  expect(uptimeAt(1_010)).toBe(Number.POSITIVE_INFINITY)
})

test('uptime starts with the first leader, continues over short gaps, and restarts after a long one', () => {
  expect(uptimeAt(500)).toBe(0)
  ledAt(500)
  ledAt(1_500)
  expect(uptimeAt(1_600)).toBe(1_100)
  expect(uptimeAt(2_501)).toBe(0)
  ledAt(2_501)
  expect(uptimeAt(2_600)).toBe(99)
})

test('skipped time counts as uptime, even before the first tick after a start or an outage', () => {
  for (const atMs of [100, 5_000]) {
    nowMs = atMs
    time.advance(60_000)
    ledAt(atMs + 10)
    expect(time.servedMs).toBe(60_010)
  }
})

test('a node that has just started learns from its peers that there was no outage', () => {
  receivePongAt(100, 60_000, 90)
  expect(uptimeAt(100)).toBe(0)
  ledAt(100)
  receivePongAt(200, 60_000, 190)
  expect(uptimeAt(200)).toBe(60_000)
  receivePongAt(300, 0, 290)
  receivePongAt(300, 5, 290)
  expect(uptimeAt(300)).toBe(60_100)
})

test('a response from before an outage is ignored', () => {
  ledAt(5_000)
  receivePongAt(5_000, 60_000, 3_999)
  expect(uptimeAt(5_000)).toBe(0)
})

test('a clock jump counts as an outage, because the machines and their clients were suspended', () => {
  time.skipGracePeriod()
  expect(uptimeAt(0)).toBe(Number.POSITIVE_INFINITY)
  for (let ms = 0; ms < 5_000; ms += 500) {
    ledAt(ms)
    // Small clock jumps must not count as outages. They are normal when cluster time switches from one member's clock
    // to another's.
    clockMs = 1_700_000_000_000 + ms * 1.5
    expect(uptimeAt(ms)).toBe(Number.POSITIVE_INFINITY)
  }
  clockMs = 1_700_000_060_000
  expect(uptimeAt(5_000)).toBe(0)
  clockMs += 100
  expect(uptimeAt(5_100)).toBe(100)
  // This node treated the clock jump as an outage and reset its uptime. A peer still reports 60 seconds of uptime, but
  // the node ignores the report, because the peer might not have noticed the jump yet.
  receivePongAt(5_200, 60_000, 5_190)
  clockMs += 100
  expect(uptimeAt(5_200)).toBe(200)
  // A real outage would have reset the peer's uptime too. Three seconds later, the peer still reports a long uptime, so
  // the node treats the clock jump as a false alarm and adopts the peer's value.
  for (let ms = 5_500; ms <= 8_000; ms += 500) ledAt(ms)
  receivePongAt(8_000, 60_000, 7_990)
  clockMs += 2_800
  expect(uptimeAt(8_000)).toBe(60_000)
})
