import { expect, test } from 'vitest'
import { growingPercent } from './heap-headroom.ts'

test('a small heap may grow by several times its size, and a large one as V8 decides', () => {
  const percents = [1, 17, 32, 64, 120, 130, 2_000].map((mebibytes) => growingPercent(mebibytes * 2 ** 20))
  expect(percents).toEqual([400, 400, 200, 100, 100, 0, 0])
})
