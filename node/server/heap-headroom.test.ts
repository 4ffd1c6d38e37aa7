import { expect, test } from 'vitest'
import { growingPercent, Headroom, needsFullHeadroom, nextHeadroom } from './heap-headroom.ts'

const MiB = 2 ** 20

test("a small heap may grow to several times its size, and a large one uses V8's default", () => {
  const percents = [1, 32, 64, 128, 130, 2_000].map((mebibytes) => growingPercent(mebibytes * MiB, 64 * MiB))
  expect(percents).toEqual([400, 200, 100, 50, 0, 0])
})

test('only a busy node whose heap is not small keeps the full headroom', () => {
  expect(needsFullHeadroom(60 * MiB, 0.4)).toBe(true)
  expect(needsFullHeadroom(60 * MiB, 0.1)).toBe(false)
  expect(needsFullHeadroom(15 * MiB, 0.4)).toBe(false)
})

test('the headroom follows the rate at which garbage accumulates', () => {
  let bytes = 8 * MiB
  const settled = [500, 5, 0.5].map((mebibytesPerSecond) => {
    for (let n = 0; n < 3; n += 1) bytes = nextHeadroom(bytes, (1_000 * bytes) / MiB / mebibytesPerSecond)
    return bytes / MiB
  })
  expect(settled).toEqual([64, 20, 8])
})

test('a busy thread raises the headroom of the process until the thread is idle', () => {
  const headroom = new Headroom()
  expect([0, 100, 200, 300].map((nowMs) => headroom.afterCollection(1, nowMs) / MiB)).toEqual([8, 16, 32, 64])
  expect([400, 16_300, 60_000].map((nowMs) => headroom.afterCollection(0, nowMs) / MiB)).toEqual([64, 16, 8])
})

test('quiet threads that happen to collect together keep the smallest headroom', () => {
  const headroom = new Headroom()
  expect([0, 1, 5_000, 5_001].map((nowMs) => headroom.afterCollection(nowMs % 2, nowMs) / MiB)).toEqual([8, 8, 8, 8])
})
