import fc from 'fast-check'
import { expect, it } from 'vitest'
import { Random } from '../../../test/support/random.ts'
import { rounds, SEED } from '../../../test/support/rounds.ts'
import { seek, withItem, withoutItem } from '../../shared/byte-map/block.ts'
import { runToCompletion } from '../tables.ts'
import type { Listing } from './listing.ts'
import { Manifest } from './manifest.ts'

/** Keys from a small alphabet, so that many are prefixes of others. The padding makes blocks split. */
const KEY = fc
  .tuple(fc.array(fc.constantFrom('00', '61', 'ff'), { minLength: 1, maxLength: 4 }), fc.constantFrom(0, 0, 90, 1_900))
  .map(([bytes, padding]) => bytes.join('') + '61'.repeat(padding))
const CHANGES = fc.array(fc.tuple(KEY, fc.option(fc.nat(2 ** 32 - 1), { nil: undefined, freq: 3 })), {
  maxLength: 150,
  size: 'max',
})

const bytesOf = (key: string): Buffer => Buffer.from(key, 'hex')

function list(listing: Listing, from = '', to = '', isReverse = false) {
  return Array.from(listing.items(bytesOf(from), bytesOf(to), isReverse), ({ key, checksum }) => [
    Buffer.from(key).toString('hex'),
    checksum,
  ])
}

it('behaves like a sorted map, even after being stored', () => {
  fc.assert(
    fc.property(fc.array(CHANGES, { minLength: 2, maxLength: 3 }), KEY, KEY, (commits, from, to) => {
      let manifest = new Manifest()
      const model = new Map<string, number>()
      const sorted = () => [...model].sort(([a], [b]) => (a < b ? -1 : 1))
      const stored = new Map<string, Uint8Array>()
      for (const changes of commits) {
        for (const [key, checksum] of changes) {
          expect(manifest.get('entries', bytesOf(key))).toBe(model.get(key))
          manifest.set('entries', bytesOf(key), checksum)
          manifest.verify()
          if (checksum === undefined) model.delete(key)
          else model.set(key, checksum)
        }
        for (const { key, value } of manifest.takeChanges().filter(({ table }) => table === 'manifest')) {
          if (value === null) stored.delete(Buffer.from(key).toString('hex'))
          else stored.set(Buffer.from(key).toString('hex'), value)
        }
        const { summary } = manifest
        manifest = runToCompletion(Manifest.load(Array.from(stored, ([key, value]) => ({ key: bytesOf(key), value }))))
        manifest.verify()
        expect(manifest.summary).toBe(summary)
        expect(list(manifest.of('entries'))).toEqual(sorted())
        const range = sorted().filter(([key]) => key >= from && key < to)
        expect(list(manifest.of('entries'), from, to)).toEqual(range)
        expect(list(manifest.of('entries'), from, to, true)).toEqual(range.toReversed())
      }
    }),
    { numRuns: 50 },
  )
})

it.each([
  [400, 0],
  [1_000, 0],
  [0, 400],
  [500, 500],
])('stores keys with %i common and %i distinct bytes with little overhead', (common, distinct) => {
  const manifest = new Manifest()
  for (let n = 0; n < 1_000; n += 1)
    manifest.set('entries', Buffer.from(`${'a'.repeat(common)}${(n * 617) % 1_000}${'z'.repeat(distinct)}`), n)
  const blocks = [...manifest.of('entries').blocks()]
  const bytes = blocks.reduce((sum, { low, items }) => sum + low.length + items.length, 0)
  expect(blocks.length).toBeLessThan(130)
  expect(bytes / 1_000).toBeLessThan(distinct + common / 4 + 16)
})

it('encodes a block in the same way, whatever the order of the changes', () => {
  const splicing = (block: Buffer) => (start: number, end: number, size: number) =>
    Buffer.concat([block.subarray(0, start), Buffer.alloc(size), block.subarray(end)])
  const changed = (block: Buffer, [key, checksum]: readonly [string, number | undefined]): Buffer => {
    const bytes = bytesOf(key)
    const place = seek(block, bytes)
    const rest = place.value === undefined ? block : withoutItem(block, place, bytes, splicing(block))
    return checksum === undefined ? rest : withItem(rest, seek(rest, bytes), bytes, checksum, splicing(rest))
  }
  fc.assert(
    fc.property(CHANGES, (changes) => {
      const sorted = [...new Map(changes)].sort(([a], [b]) => (a < b ? -1 : 1))
      expect(changes.reduce(changed, Buffer.alloc(0)).equals(sorted.reduce(changed, Buffer.alloc(0)))).toBe(true)
    }),
  )
})

it('resumes searches correctly in ascending runs, across changes and splits', () => {
  const RUN = fc.tuple(fc.constantFrom('entries' as const, 'sessions' as const), CHANGES, KEY)
  fc.assert(
    fc.property(fc.array(RUN, { minLength: 4 }), (runs) => {
      const manifest = new Manifest()
      const model = new Map<string, number | undefined>()
      for (const [table, changes, probe] of runs) {
        const check = (key: string) => expect(manifest.get(table, bytesOf(key))).toBe(model.get(table + key))
        const sorted = changes.toSorted(([a], [b]) => (a < b ? -1 : 1))
        for (const [n, [key, checksum]] of sorted.entries()) {
          manifest.set(table, bytesOf(key), checksum)
          manifest.verify()
          model.set(table + key, checksum)
          if (n % 7 === 3) check(probe)
        }
        for (const [key] of [...sorted, ...changes]) check(key)
      }
    }),
    { numRuns: 30 },
  )
})

/** A key that is long enough for a few thousand to fill several pages of the directory. */
const longKey = (n: number): Buffer => Buffer.from(String(100_000 + n).padEnd(200, '.'))
const numbersIn = (items: Iterable<{ key: Uint8Array; checksum: number }>): string =>
  Array.from(items, ({ key, checksum }) => [Number.parseInt(String(key), 10) - 100_000, checksum]).join(' ')

it('stays sorted while the directory grows and shrinks', () => {
  const manifest = new Manifest()
  const model = new Map<number, number>()
  const random = new Random(SEED)
  const stored = new Map<string, { key: Uint8Array; value: Uint8Array }>()
  for (let round = 0; round < 30; round += 1) {
    const first = random.below(10_000)
    const isDeleting = round % 4 === 3
    for (let step = 0; step < 3_000; step += 1) {
      const n = isDeleting ? first + step : random.below(12_000)
      manifest.set('entries', longKey(n), isDeleting ? undefined : round)
      if (isDeleting) model.delete(n)
      else model.set(n, round)
      if (step % rounds(10, 500) === 0) manifest.verify()
    }
    const sorted = [...model].sort(([a], [b]) => a - b)
    expect(numbersIn(manifest.of('entries').items())).toBe(sorted.join(' '))
    const range = sorted.filter(([n]) => n >= first && n < first + 4_000).reverse()
    expect(numbersIn(manifest.of('entries').items(longKey(first), longKey(first + 4_000), true))).toBe(range.join(' '))
    for (const { key, value } of manifest.takeChanges().slice(1))
      if (value === null) stored.delete(String(key))
      else stored.set(String(key), { key, value })
  }
  expect(stored.size).toBeGreaterThan(512)
  const loaded = runToCompletion(Manifest.load(stored.values())).of('entries')
  expect(numbersIn(loaded.items())).toBe(numbersIn(manifest.of('entries').items()))
  const rankOf = runToCompletion(loaded.ranking())
  expect([...loaded.items()].every(({ key }, rank) => rankOf(key) === rank)).toBe(true)
})

it('returns the memory of deleted keys', () => {
  const manifest = new Manifest()
  const write = (checksum: number | undefined) => {
    for (let n = 0; n < 50_000; n += 1) manifest.set('entries', longKey(n), checksum)
  }
  write(0)
  const { bytes } = manifest.arena
  write(undefined)
  expect(manifest.arena.bytes).toBeLessThan(bytes / 3)
})

it.each([
  ['random', (_: number, random: Random) => random.below(2 ** 32)],
  ['ascending', (n: number) => n],
])('stops growing when %s keys replace randomly chosen ones', (_, numberOf) => {
  const manifest = new Manifest()
  const random = new Random(SEED)
  let created = 0
  const create = (): Buffer => {
    const key = Buffer.from(String(numberOf(created++, random)).padStart(10, '0').padEnd(60, '.'))
    manifest.set('entries', key, 0)
    return key
  }
  const keys = Array.from({ length: 2_000 }, create)
  const blocksAfter = (turnovers: number): number => {
    for (let step = 0; step < turnovers * keys.length; step += 1) {
      const index = random.below(keys.length)
      manifest.set('entries', keys[index]!, undefined)
      keys[index] = create()
    }
    manifest.verify()
    return [...manifest.of('entries').blocks()].length
  }
  const settled = blocksAfter(10)
  expect(blocksAfter(50)).toBeLessThan(1.25 * settled)
})

it('verify notices totals that do not match the blocks', () => {
  const manifest = new Manifest()
  manifest.set('entries', longKey(1), 5)
  manifest.of('entries').sum = 6
  expect(() => manifest.verify()).toThrow('the sum matches the blocks; {"sum":5,"recorded":6}')
  manifest.of('entries').count = 2
  expect(() => manifest.verify()).toThrow('the count matches the blocks; {"count":1,"recorded":2}')
})
