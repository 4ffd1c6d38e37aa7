import fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { compareKeys } from '../../../lang/value-operations.ts'
import { rounds } from '../../../test/support/rounds.ts'
import { NO_MARKS } from '../../core/types.ts'
import { MemoryTables } from '../memory/memory-tables.ts'
import { Entries } from './entries.ts'

const KEYS = ['a', 'b', '\ue000', '😀']
const key = fc.constantFrom(...KEYS)
const time = fc.integer({ min: 1, max: 6 })
const owner = fc.constantFrom('o', 'p')
const end = fc.oneof(fc.constant({}), fc.record({ expiresMs: time }), fc.record({ owner }))
const step = fc.oneof(
  { weight: 6, arbitrary: fc.record({ type: fc.constant('put'), key, end }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('delete'), key }) },
  { weight: 4, arbitrary: fc.record({ type: fc.constant('look'), untilMs: time, owner }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('checkpoint'), rows: fc.nat(6), isRest: fc.boolean() }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('crash') }) },
)

/** A minimal store on top of in-memory tables. It can simulate a crash and replay its log. */
class Node {
  readonly tables = new MemoryTables('the test')
  entries = this.#open()
  /** The writes made since the latest checkpoint started. They are replayed after a crash. */
  #log: Parameters<Entries['merge']>[] = []
  #previousLog: Parameters<Entries['merge']>[] = []
  #checkpoint: Iterator<unknown> | null = null

  #open(): Entries {
    const hasUsedExpiry = this.tables.get('expiries', Buffer.from('present')) !== undefined
    return new Entries(this.tables, NO_MARKS, hasUsedExpiry ? ['expiry'] : [])
  }

  write(...args: Parameters<Entries['merge']>): void {
    this.#log.push(args)
    this.entries.merge(...args)
  }

  /**
   * Advances the current checkpoint by the given number of rows, or finishes it if `isRest` is true. Starts a
   * checkpoint if none is running.
   */
  checkpoint(rows: number, isRest: boolean): void {
    if (this.#checkpoint === null) {
      this.#previousLog = this.#log
      this.#log = []
      this.#checkpoint = this.#changes()
    }
    for (let left = isRest ? Number.POSITIVE_INFINITY : rows; left > 0; left -= 1) {
      if (this.#checkpoint.next().done !== true) continue
      this.#checkpoint = null
      this.#previousLog = []
      return
    }
  }

  #changes(): Iterator<unknown> {
    const { entries, tables } = this
    // Write the expiry rows last, so that a simulated crash can leave entries on disk without their expiry rows.
    const parts = [entries.freeze(0).changes, entries.expiries.freeze().changes, entries.expiries.mark]
    return (function* () {
      for (const part of parts) {
        for (const change of part) {
          if (change !== undefined) tables.apply([change])
          yield
        }
      }
      entries.thaw()
      entries.expiries.thaw()
    })()
  }

  crash(): void {
    const log = [...this.#previousLog, ...this.#log]
    this.#checkpoint = null
    this.#previousLog = []
    this.#log = []
    this.entries = this.#open()
    for (const args of log) this.write(...args)
  }
}

test('finds keys by expiry time and by owner after any sequence of writes, deletions and crashes', () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
      const node = new Node()
      const model = new Map<string, { readonly expiresMs?: number; readonly owner?: string }>()
      let slot = 0
      for (const one of steps) {
        slot += 1
        switch (one.type) {
          case 'put': {
            const { key, end } = one
            node.write(key, { slot, revision: slot, version: 0, value: 1n, ...end })
            model.set(key, end)
            break
          }
          case 'delete':
            node.write(one.key, { slot, revision: slot, version: 0, value: null })
            model.delete(one.key)
            break
          case 'look': {
            const times = [...model].map(([key, { expiresMs = Number.POSITIVE_INFINITY }]) => [key, expiresMs] as const)
            const due = times.filter(([, expiresMs]) => expiresMs <= one.untilMs)
            const inOrder = due.sort(([a, x], [b, y]) => x - y || compareKeys(a, b)).map(([key]) => key)
            expect([...node.entries.expiring(one.untilMs)]).toEqual(inOrder)
            const owned = [...node.entries.expiries.ownedBy(one.owner)].filter(
              (key) => node.entries.get(key)?.owner === one.owner,
            )
            const expected = [...model].filter(([, { owner }]) => owner === one.owner).map(([key]) => key)
            expect(owned.sort()).toEqual(expected.sort())
            break
          }
          case 'checkpoint':
            node.checkpoint(one.rows, one.isRest)
            break
          case 'crash':
            node.crash()
            break
        }
      }
    }),
    { numRuns: rounds(500, 100) },
  )
})

test('rebuilds the index after an older version has dropped its table', () => {
  const node = new Node()
  node.write('lease', { slot: 1, revision: 1, version: 0, value: 1n, expiresMs: 5 })
  node.write('lasting', { slot: 1, revision: 1, version: 0, value: 1n })
  node.checkpoint(0, true)
  const rows = [...node.tables.scan('expiries', Buffer.from(''), Buffer.from(''))]
  node.tables.apply(rows.map(({ key }) => ({ table: 'expiries', key, value: null })))
  const entries = new Entries(node.tables, NO_MARKS, ['expiry'])
  expect([...entries.expiring(9)]).toEqual(['lease'])
})

test.each([3, 600])('with %i owners, all owned keys are found after many lookups of other keys', (count) => {
  const node = new Node()
  const own = (slot: number, owner: string): void =>
    node.write(`of ${owner}`, { slot, revision: slot, version: 0, value: 1n, owner })
  const owners = Array.from({ length: count }, (_, index) => `o${index}`)
  for (const owner of owners.slice(1)) own(1, owner)
  node.checkpoint(0, true)
  own(2, 'o0')
  const scan = vi.spyOn(node.tables, 'scan')
  for (let index = 0; index < 2_000; index++) expect([...node.entries.expiries.ownedBy(`k${index}`)]).toEqual([])
  // With 3 owners, the owner cache avoids most scans. With 600, there are too many owners to cache.
  expect(scan.mock.calls.length < 600).toBe(count === 3)
  own(3, 'late')
  for (const owner of [...owners, 'late']) expect([...node.entries.expiries.ownedBy(owner)]).toEqual([`of ${owner}`])
})
