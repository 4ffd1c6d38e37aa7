import fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { compareKeys } from '../../../lang/value-operations.ts'
import { rounds } from '../../../test/support/rounds.ts'
import { NO_MARKS } from '../../core/types.ts'
import { encodeEntry, isDeadRow, slotOf } from '../format/rows.ts'
import { MemoryTables } from '../memory/memory-tables.ts'
import type { RowChange } from '../tables.ts'
import { Entries } from './entries.ts'

/**
 * The test keys. We need enough of them to test how scans skip long runs of tombstones (see `Gaps`). The last two
 * prefixes sort differently in UTF-8 and UTF-16.
 */
const KEYS = ['a', 'b', '\ue000', '😀'].flatMap((one) => Array.from({ length: 12 }, (_, n) => `${one}${n}`))

const key = fc.constantFrom(...KEYS)
const step = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.record({
      type: fc.constant('write'),
      key,
      count: fc.integer({ min: 1, max: 20 }),
      puts: fc.boolean(),
    }),
  },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('collect'), behind: fc.nat(10) }) },
  { weight: 4, arbitrary: fc.record({ type: fc.constant('checkpoint'), rows: fc.nat(60), last: fc.boolean() }) },
  {
    weight: 4,
    arbitrary: fc.record({
      type: fc.constant('scan'),
      prefix: fc.constantFrom('', 'a', 'a1', 'b', '😀'),
      from: fc.option(key, { nil: '' }),
      most: fc.constantFrom(1, 5, 99),
    }),
  },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('rows'), after: fc.option(key, { nil: '' }) }) },
)

test('throughout a checkpoint, scanLiving() returns the live entries and rows() adds tombstones above the floor', () => {
  fc.assert(
    fc.property(
      fc.array(step, { maxLength: 80, size: 'max' }),
      fc.constantFrom(0, 500, 20_000),
      (steps, cacheBytes) => {
        const tables = new MemoryTables('the test')
        const entries = new Entries(tables, NO_MARKS, [])
        entries.cacheBytes = cacheBytes
        const model = new Map<string, { readonly slot: number; readonly value: string | null }>()
        let slot = 0
        let floor = 0
        let changes: Iterator<RowChange | undefined> | null = null
        /** Changes that have been submitted to the disk but not yet committed. */
        const underWay: RowChange[] = []
        for (const one of steps) {
          switch (one.type) {
            case 'write': {
              slot += 1
              const first = KEYS.indexOf(one.key)
              for (const name of KEYS.slice(first, first + one.count)) {
                const row = { slot, value: one.puts ? `v${slot}` : null }
                entries.merge(name, { ...row, revision: slot, version: 0 })
                model.set(name, row)
              }
              break
            }
            case 'collect':
              floor = Math.max(floor, slot - one.behind)
              entries.collect(floor)
              break
            case 'checkpoint': {
              changes ??= entries.freeze(slot).changes[Symbol.iterator]()
              for (let left = one.rows; left > 0; left -= 1) {
                const { done, value } = changes.next()
                if (value !== undefined) underWay.push(value)
                if (!done) continue
                for (const change of underWay.splice(0)) tables.apply([change])
                entries.thaw()
                changes = null
                break
              }
              // Commits may become durable in any order.
              const landed = one.last ? underWay.splice(underWay.length / 2) : underWay.splice(0, underWay.length / 2)
              for (const change of landed) tables.apply([change])
              break
            }
            case 'scan': {
              const expected = [...model]
                .filter(
                  ([name, { value }]) =>
                    value !== null && name.startsWith(one.prefix) && compareKeys(name, one.from) >= 0,
                )
                .sort(([a], [b]) => compareKeys(a, b))
                .slice(0, one.most)
              const found: unknown[] = []
              for (const [name, { slot: its, value }] of entries.scanLiving([one.prefix, one.from])) {
                found.push([name, { slot: its, value }])
                if (found.length === one.most) break
              }
              expect(found).toEqual(expected)
              break
            }
            case 'rows': {
              const found = new Map(
                Array.from(entries.rows(Buffer.from(one.after)), ({ key: name, value }) => [
                  Buffer.from(name).toString(),
                  value,
                ]),
              )
              expect([...found.keys()]).toEqual([...found.keys()].sort(compareKeys))
              const wrong = [...model].filter(([name, { slot: its, value }]) => {
                const bytes = found.get(name)
                if (compareKeys(name, one.after) <= 0) return bytes !== undefined
                if (value === null && its <= floor) return bytes !== undefined && !isDeadRow('entries', bytes)
                return bytes === undefined || slotOf(bytes) !== its || isDeadRow('entries', bytes) !== (value === null)
              })
              expect(wrong).toEqual([])
              break
            }
            default:
              one satisfies never
          }
          const living = [...model].filter(([, { value }]) => value !== null)
          expect(entries.living).toBe(living.length)
          expect([...model.keys()].filter((name) => entries.get(name) !== undefined)).toEqual(
            living.map(([name]) => name),
          )
          // Every row written after slot `floor` must still exist, including tombstones. Without its tombstone, a deleted
          // key could be resurrected by a delayed write.
          expect(
            [...model].filter(
              ([name, row]) => row.slot > floor && entries.getIncludingDeleted(name)?.slot !== row.slot,
            ),
          ).toEqual([])
        }
      },
    ),
    { numRuns: rounds(100, 20) },
  )
})

test('rows() does not read ahead through stored rows that have changed since the checkpoint', () => {
  const tables = new MemoryTables('the test')
  const entries = new Entries(tables, NO_MARKS, [])
  const writeAll = (slot: number): void => {
    for (const name of KEYS) entries.merge(name, { slot, value: 'v', revision: slot, version: 0 })
  }
  writeAll(1)
  for (const change of entries.freeze(1).changes) if (change !== undefined) tables.apply([change])
  entries.thaw()
  writeAll(2)
  let visited = 0
  const scan = tables.scan.bind(tables)
  vi.spyOn(tables, 'scan').mockImplementation(function* (...range) {
    for (const row of scan(...range)) {
      visited += 1
      yield row
    }
  })
  const [first] = entries.rows(new Uint8Array())
  expect(first && slotOf(first.value)).toBe(2)
  expect(visited).toBe(1)
})

/** Returns entries whose only key, `a`, is both stored and cached. */
function withCachedRow() {
  const tables = new MemoryTables('the test')
  const store = (value: Uint8Array) => tables.apply([{ table: 'entries', key: Buffer.from('a'), value }])
  store(Buffer.from(encodeEntry({ slot: 2, revision: 2, version: 0, value: 'stored' })))
  const entries = new Entries(tables, NO_MARKS, [])
  entries.cacheBytes = 1_000
  entries.get('a')
  return { tables, entries, store }
}

test('after a row was read, further reads and merges do not look it up', () => {
  const { tables, entries } = withCachedRow()
  const lookups = vi.spyOn(tables, 'get')
  entries.merge('a', { slot: 1, revision: 1, version: 0, value: 'older' })
  expect(entries.get('a')?.value).toBe('stored')
  entries.merge('a', { slot: 3, revision: 3, version: 1, value: 'newer' })
  expect(entries.get('a')?.value).toBe('newer')
  expect(lookups).not.toHaveBeenCalled()
})

test('comparisons and syncs see the stored row instead of the cached one', () => {
  const { entries, store } = withCachedRow()
  const garbled = Buffer.alloc(20, 0xff)
  store(garbled)
  expect(entries.get('a')?.value).toBe('stored')
  expect([...entries.stored('')]).toEqual([['a', garbled]])
  expect(() => entries.encodedRow('a')).toThrow(expect.objectContaining({ code: 'corrupt' }))
})
