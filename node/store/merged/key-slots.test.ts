import { expect, it } from 'vitest'
import { Random } from '../../../test/support/random.ts'
import { rounds, SEED } from '../../../test/support/rounds.ts'
import { KeySlots } from './key-slots.ts'

const byBytes = (a: string, b: string) => Buffer.compare(Buffer.from(a), Buffer.from(b))

it('behaves like a sorted map, whether or not the keys arrive in order', () => {
  const random = new Random(SEED)
  const slots = new KeySlots()
  const model = new Map<string, number>()
  const drawKey = () => {
    const number = random.below(5_000)
    return `${['a', 'ü', '\0', '😀'][number % 4]}${number}`.padEnd(number % 100 === 0 ? 1_900 : number % 40, '.')
  }
  expect([...slots.rows(Buffer.alloc(0))]).toEqual([])
  for (let round = 0; round < rounds(300, 30); round += 1) {
    const keys = Array.from({ length: random.pick([1, 30, 1_000]) }, drawKey)
    for (const key of random.chance(0.8) ? keys.sort(byBytes) : keys) {
      model.set(key, random.below(2 ** 20) * 2 ** 20 + round)
      slots.set(Buffer.from(key), model.get(key) as number)
    }
    if (random.chance(0.5)) continue
    const from = random.pick(['', drawKey()])
    const expected = [...model.keys()].filter((key) => byBytes(key, from) >= 0).sort(byBytes)
    expect([...slots.rows(Buffer.from(from))]).toEqual(expected.map((key) => [key, { slot: model.get(key) }]))
  }
  const keyBytes = [...model.keys()].reduce((total, key) => total + Buffer.byteLength(key), 0)
  expect(slots.bytes).toBeGreaterThan(keyBytes / 2)
  expect(slots.bytes).toBeLessThan(2 * keyBytes)
})
