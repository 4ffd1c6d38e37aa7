import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { ScanRange } from '../../lang/index.ts'
import { naiveScan } from '../../lang/testing/scanned.ts'
import { rounds } from '../../test/support/rounds.ts'
import { Gaps, scanLive } from './gaps.ts'
import type { Keyed } from './merge-scans.ts'

/**
 * A model of a store. `keys` maps each written key to true if it is live, or false if it was deleted. `visited` counts
 * the keys that scans have read.
 */
class Model {
  readonly gaps = new Gaps()
  readonly keys = new Map<string, boolean>()
  visited = 0

  set(key: string, isLiving: boolean): void {
    this.keys.set(key, isLiving)
    if (isLiving) this.gaps.fill(key)
  }

  scan(prefix: string, from: string, most = Number.POSITIVE_INFINITY): string[] {
    return this.#taken([prefix, from], most)
  }

  scanBack(prefix: string, to: string, most = Number.POSITIVE_INFINITY): string[] {
    return this.#taken([prefix, '', to, true], most)
  }

  #taken(range: ScanRange, most: number): string[] {
    return taken(
      scanLive<string>(this.gaps, range, (part) => this.#open(part)),
      most,
    )
  }

  *#open(range: ScanRange): Iterable<Keyed<string | undefined>> {
    for (const [key, isLiving] of naiveScan(this.keys, ...range)) {
      this.visited += 1
      yield [key, isLiving ? key : undefined]
    }
  }
}

function taken(scan: Iterable<Keyed<string>>, most: number): string[] {
  const found: string[] = []
  if (most === 0) return found
  for (const [key] of scan) {
    found.push(key)
    if (found.length === most) break
  }
  return found
}

const numbered = (n: number) => `q/${String(n).padStart(5, '0')}`

test('a scan returns exactly the live keys after any sequence of puts, deletes and scans', () => {
  const key = fc.tuple(fc.constantFrom('a', 'b', 'b/'), fc.integer({ min: 0, max: 60 })).map(([a, n]) => a + String(n))
  const step = fc.oneof(
    { weight: 2, arbitrary: fc.record({ key, isLiving: fc.boolean(), count: fc.integer({ min: 1, max: 40 }) }) },
    fc.record({
      prefix: fc.constantFrom('', 'a', 'b', 'b/1'),
      bound: fc.oneof(fc.constant(''), key),
      most: fc.constantFrom(0, 1, 5, 99),
      isReverse: fc.boolean(),
    }),
  )
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
      const model = new Model()
      for (const one of steps) {
        if ('isLiving' in one) {
          for (let n = 0; n < one.count; n += 1) model.set(`${one.key}${n}`, one.isLiving)
          continue
        }
        const { prefix, bound, most, isReverse } = one
        const living = [...model.keys].filter(([, isLiving]) => isLiving)
        const expected = naiveScan(living, prefix, isReverse ? '' : bound, isReverse ? bound : '', isReverse)
        const found = isReverse ? model.scanBack(prefix, bound, most) : model.scan(prefix, bound, most)
        expect(found).toEqual(expected.slice(0, most).map(([name]) => name))
      }
    }),
    { numRuns: rounds(1_000, 200) },
  )
})

test('scanning the head of a queue does not reread deleted keys', () => {
  const model = new Model()
  for (let n = 0; n < 1_000; n += 1) model.set(numbered(n), true)
  for (let n = 0; n < 300; n += 1) {
    expect(model.scan('q/', '', 1)).toEqual([numbered(n)])
    model.set(numbered(n), false)
  }
  // Each scan reads only the most recently deleted key and the key after it.
  expect(model.visited).toBeLessThan(3 * 300 + 20)
})

test('scanning the top of a stack in reverse does not reread deleted keys', () => {
  const model = new Model()
  for (let n = 0; n < 1_000; n += 1) model.set(numbered(n), true)
  for (let n = 999; n >= 700; n -= 1) {
    expect(model.scanBack('q/', '', 1)).toEqual([numbered(n)])
    model.set(numbered(n), false)
  }
  expect(model.visited).toBeLessThan(3 * 300 + 20)
  model.visited = 0
  expect(model.scan('q/', numbered(701))).toEqual([])
  expect(model.visited).toBeLessThan(3)
})

test('a key written into a gap is found, and the rest of the gap is still skipped', () => {
  const model = new Model()
  for (let n = 0; n < 1_000; n += 1) model.set(numbered(n), n === 999)
  expect(model.scan('q/', '')).toEqual([numbered(999)])
  model.set(numbered(500), true)
  model.visited = 0
  expect(model.scan('q/', '')).toEqual([numbered(500), numbered(999)])
  expect(model.visited).toBeLessThan(10)
})

test('scans stay correct when there are more gaps than can be remembered', () => {
  const model = new Model()
  for (let n = 0; n < 50_000; n += 1) model.keys.set(numbered(n), n % 20 === 0)
  const all = model.scan('', '')
  expect(all).toHaveLength(2_500)
  expect(model.scan('', '')).toEqual(all)
})
