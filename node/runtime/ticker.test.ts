import { afterEach, beforeEach, expect, test } from 'vitest'
import { Ticker } from './ticker.ts'

/** A fake clock and alarm, which the tests advance manually. */
const clock = { nowMs: 0, ringsAtMs: Number.POSITIVE_INFINITY, ring: (): void => undefined }

function alarmFor(run: () => void) {
  clock.ring = run
  const set = (ms: number): void => {
    clock.ringsAtMs = clock.nowMs + ms
  }
  return { nowMs: () => clock.nowMs, set, clear: () => set(Number.POSITIVE_INFINITY) }
}

let ticker: Ticker
/** The time of each tick. */
let ticks: number[]
let restTicks: () => number

beforeEach(() => {
  clock.nowMs = 0
  ticks = []
  restTicks = () => 1
  ticker = new Ticker({ tick: () => ticks.push(clock.nowMs), restTicks: () => restTicks() }, alarmFor)
})

afterEach(() => ticker.end())

function runUntil(ms: number): void {
  while (clock.ringsAtMs <= ms) {
    clock.nowMs = Math.max(clock.nowMs, clock.ringsAtMs)
    clock.ringsAtMs = Number.POSITIVE_INFINITY
    clock.ring()
  }
  clock.nowMs = ms
}

function stallUntil(ms: number): void {
  clock.nowMs = ms
  runUntil(ms)
}

const untilHeartbeat = () => 5 - (ticks.length % 5)

test('a busy node gets a tick every 10 ms until the ticker is stopped', () => {
  runUntil(35)
  ticker.end()
  runUntil(100)
  expect(ticks).toEqual([10, 20, 30])
})

test('a late timer makes up for one missed tick and drops the rest', () => {
  stallUntil(25)
  runUntil(30)
  stallUntil(500)
  runUntil(510)
  expect(ticks).toEqual([25, 25, 30, 500, 500, 510])
})

test('deferred ticks are delivered with the next time-critical tick', () => {
  restTicks = untilHeartbeat
  runUntil(100)
  expect(ticks).toEqual([10, 50, 50, 50, 50, 100, 100, 100, 100, 100])
})

test('deferred ticks are delivered before an event, and the next tick is on time', () => {
  restTicks = untilHeartbeat
  runUntil(35)
  ticker.wake()
  runUntil(40)
  expect(ticks).toEqual([10, 35, 35, 40])
})

test('a message can move the next time-critical tick earlier or later', () => {
  let dueAt = 7
  restTicks = () => Math.max(1, dueAt - ticks.length)
  const receive = (inTicks: number) => {
    ticker.catchUp()
    dueAt = ticks.length + inTicks
    ticker.rest()
  }
  runUntil(32)
  receive(7)
  runUntil(82)
  receive(1)
  runUntil(90)
  expect(ticks).toEqual([10, 32, 32, 82, 82, 82, 82, 82, 90])
})

test('after a stall, only the ticks that were planned to be deferred are delivered', () => {
  restTicks = () => Math.max(1, 7 - ticks.length)
  runUntil(10)
  stallUntil(5_000)
  expect(ticks).toHaveLength(7)
})

test('a busy node gets only two ticks after a stall, even if a message first allows deferring', () => {
  clock.nowMs = 500
  ticker.catchUp()
  restTicks = () => 7
  ticker.rest()
  runUntil(500)
  expect(ticks).toEqual([500, 500])
})

test('no tick is lost if a deferred tick makes the node busy', () => {
  restTicks = () => (ticks.length < 2 ? 9 : 1)
  runUntil(100)
  expect(ticks).toEqual([10, ...Array(9).fill(100)])
})
