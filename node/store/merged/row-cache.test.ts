import { expect, test } from 'vitest'
import { Random } from '../../../test/support/random.ts'
import { RowCache } from './row-cache.ts'

const textOf = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString('latin1')

test.each([1, 200, 2_001, 50_000])('a cache of %i bytes returns the latest row of a key, or nothing', (bytes) => {
  const random = new Random(bytes)
  const keys = ['', '\0', '\u0100', '😀', 'k'.repeat(255)].flatMap((stem) => [
    stem,
    ...Array.from({ length: 20 }, (_, n) => stem + n),
  ])
  const cache = new RowCache(bytes)
  const model = new Map<string, string>()
  for (let step = 0; step < 20_000; step += 1) {
    const key = random.pick(keys)
    const found = textOf(cache.get(key))
    if (found !== undefined) expect(found).toBe(model.get(key))
    if (random.chance(0.2)) {
      cache.delete(key)
      model.delete(key)
    } else if (random.chance(0.5)) {
      // Zeros look like the record of the empty key.
      const row = Buffer.alloc(random.below(random.pick([4, 40, 40, 9_000])), random.pick([0, step]))
      cache.set(key, row)
      model.set(key, row.toString('latin1'))
      row.fill(1)
    }
  }
  expect(cache.hits > 0).toBe(bytes > 1)
})

test('the cache keeps nearly all of the latest rows that fit, and no others', () => {
  const cache = new RowCache(2 ** 20)
  const keys = Array.from({ length: 10_000 }, (_, n) => `ticket/${String(n).padStart(20, '0')}`)
  for (const key of keys) cache.set(key, Buffer.alloc(400))
  const cached = (some: readonly string[]) => some.filter((key) => cache.get(key) !== undefined).length
  expect(cached(keys.slice(-2_000))).toBeGreaterThan(1_900)
  expect(cached(keys.slice(0, -2_300))).toBe(0)
})
