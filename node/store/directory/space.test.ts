import { expect, it } from 'vitest'
import { MiB } from '../../../proto/util/size.ts'
import { hasSpaceFor, reserveOf } from './space.ts'

it.each([
  [400, 100],
  [1_024, 256],
  [Number.POSITIVE_INFINITY, 256],
])('a disk of %d MiB has a reserve of %d MiB, which a new file must leave free', (diskMiB, reserveMiB) => {
  const space = { diskBytes: diskMiB * MiB, freeBytes: 3 * reserveMiB * MiB }
  const reserve = reserveOf(space)
  expect(reserve).toBe(reserveMiB * MiB)
  expect(hasSpaceFor(2 * reserve, space)).toBe(true)
  expect(hasSpaceFor(2 * reserve + 1, space)).toBe(false)
  expect(hasSpaceFor(reserve, space, 2)).toBe(true)
  expect(hasSpaceFor(reserve + 1, space, 2)).toBe(false)
})
