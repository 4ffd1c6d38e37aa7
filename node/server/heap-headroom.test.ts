import { expect, test } from 'vitest'
import { growingPercent } from './heap-headroom.ts'

test("a small heap may grow to several times its size, and a large one uses V8's default", () => {
  const percents = [1, 17, 32, 64, 120, 130, 2_000].map((mebibytes) => growingPercent(mebibytes * 2 ** 20))
  expect(percents).toEqual([400, 400, 200, 100, 100, 0, 0])
})
