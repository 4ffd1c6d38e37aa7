import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { successorKey } from '../shared/sorted-keys.ts'
import type { Entry, Store } from './index.ts'
import { describeStores, merge, result } from './testing/conformance.ts'

/** Keys with characters of every UTF-8 length. Their UTF-8 and UTF-16 sort orders differ. */
const UNICODE_KEYS = [
  'a',
  'a\u0001',
  'aa',
  'a\u007f',
  'aé',
  'a\ud7ff',
  'a\ue000',
  'a\uffff',
  'a😀',
  'a\u{10ffff}',
  'a\u{10ffff}b',
  'b',
  '\u{10ffff}',
  '\u{10ffff}z',
]

const bytewise = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b))

const keysOf = (entries: Iterable<readonly [string, Entry]>): string[] => Array.from(entries, ([key]) => key)

const valuesOf = (entries: Iterable<readonly [string, Entry]>) =>
  Array.from(entries, ([key, { value }]) => [key, value])

/** Computes the expected scan result with `view.get`, without relying on the store's sort order. */
function expected(store: Store, keys: readonly string[], prefix: string, after: string) {
  return [...keys]
    .sort(bytewise)
    .filter((key) => key.startsWith(prefix) && (after === '' || bytewise(key, after) > 0))
    .flatMap((key) => {
      const entry = store.view.get(key)
      return entry === undefined ? [] : [[key, entry]]
    })
}

function expectScans(store: Store, keys: readonly string[]): void {
  for (const prefix of ['', ...keys, 'zz']) {
    for (const after of ['', '\u0001', ...keys, 'zz']) {
      const found = expected(store, keys, prefix, after)
      expect([...store.view.scan(prefix, successorKey(after))]).toEqual(found)
      expect([...store.view.scan(prefix, successorKey(after), '', true)]).toEqual(found.toReversed())
      const before = found.filter(([key]) => bytewise(String(key), 'a\uffff') < 0)
      expect([...store.view.scan(prefix, successorKey(after), 'a\uffff')]).toEqual(before)
      expect([...store.view.scan(prefix, successorKey(after), 'a\uffff', true)]).toEqual(before.toReversed())
    }
  }
}

const entriesOf = (keys: readonly string[], value: string | null) => Object.fromEntries(keys.map((key) => [key, value]))

describeStores('a store', (subject) => {
  describe('scanning', () => {
    it('returns stored rows of any size, including those between recently deleted rows', async () => {
      const valueAt = (index: number): string => String(index).repeat(index % 3 === 1 ? 5_000 : 1)
      await subject.store.write([
        merge(1, { entries: Object.fromEntries(UNICODE_KEYS.map((key, index) => [key, valueAt(index)])) }),
      ])
      await subject.reopen()
      await subject.store.write([merge(2, { entries: entriesOf(UNICODE_KEYS.slice(3, 6), null) })])
      expect(keysOf(subject.store.view.scan('', ''))).toHaveLength(UNICODE_KEYS.length - 3)
      expectScans(subject.store, UNICODE_KEYS)
    })

    it('can skip reading rows that the caller has replaced, without affecting later scans', async () => {
      await subject.store.write([merge(1, { entries: { a: 'A', b: 'B', c: 'C' } })])
      await subject.store.measure(true)
      const { view } = subject.store
      expect(valuesOf(view.scan('', '', '', false, (key) => key !== 'c')).flat()).toEqual([
        'a',
        true,
        'b',
        true,
        'c',
        'C',
      ])
      expect(valuesOf(view.scan('', '')).flat()).toEqual(['a', 'A', 'b', 'B', 'c', 'C'])
    })

    it('returns nothing from an empty store', () => {
      expect([...subject.store.view.scan('', '')]).toEqual([])
      expect([...subject.store.view.scan('a', successorKey('b'))]).toEqual([])
    })

    it('returns entries in byte order for any prefix and start key', async () => {
      await subject.store.write([merge(1, { entries: entriesOf(UNICODE_KEYS, 'v') })])
      expectScans(subject.store, UNICODE_KEYS)
      await subject.reopen()
      expectScans(subject.store, UNICODE_KEYS)
      expect(keysOf(subject.store.view.scan('a\uffff', ''))).toEqual(['a\uffff'])
      expect(keysOf(subject.store.view.scan('a\u{10ffff}', ''))).toEqual(['a\u{10ffff}', 'a\u{10ffff}b'])
      expect(keysOf(subject.store.view.scan('\u{10ffff}', successorKey('\u{10ffff}')))).toEqual(['\u{10ffff}z'])
      expect(keysOf(subject.store.view.scan('a', successorKey('b')))).toEqual([])
      expect(keysOf(subject.store.view.scan('b', successorKey('a')))).toEqual(['b'])
    })

    it('merges pending and durable writes, returning the latest state of each key once', async () => {
      const even = UNICODE_KEYS.filter((_, n) => n % 2 === 0)
      const some = UNICODE_KEYS.filter((_, n) => n % 3 === 0)
      await subject.store.write([merge(1, { entries: entriesOf(even, 'durable') })])
      const durable = subject.store.write([merge(2, { entries: entriesOf(some, 'dirty') })])
      expectScans(subject.store, UNICODE_KEYS)
      await durable
      expectScans(subject.store, UNICODE_KEYS)
    })

    it('skips deleted keys, whether or not the deletion is durable', async () => {
      await subject.store.write([merge(1, { entries: { a: 'A', b: 'B', c: 'C' } })])
      const durable = subject.store.write([merge(2, { entries: { b: null } })])
      const shown = [
        ['a', 'A'],
        ['c', 'C'],
      ]
      expect(valuesOf(subject.store.view.scan('', ''))).toEqual(shown)
      await durable
      await subject.reopen()
      expect(valuesOf(subject.store.view.scan('', ''))).toEqual(shown)
    })

    it('always agrees with get() while commits are in progress', async () => {
      const keys = Array.from({ length: 40 }, (_, n) => `k${n}`)
      const writes: Promise<void>[] = []
      for (let slot = 1; slot <= 60; slot += 1) {
        const some = keys.filter((_, n) => (n * slot) % 7 === 1)
        writes.push(
          subject.store.write([merge(slot, { entries: entriesOf(some, slot % 5 === 0 ? null : `v${slot}`) })]),
        )
        expect([...subject.store.view.scan('k', '')]).toEqual(expected(subject.store, keys, 'k', ''))
        if (slot % 3 === 0) await nextTurn()
        expect([...subject.store.view.scan('k1', successorKey('k11'))]).toEqual(
          expected(subject.store, keys, 'k1', 'k11'),
        )
      }
      await Promise.all(writes)
      expect([...subject.store.view.scan('', '')]).toEqual(expected(subject.store, keys, '', ''))
    })

    it('can be abandoned early or left unstarted any number of times', async () => {
      await subject.store.write([merge(1, { entries: entriesOf(UNICODE_KEYS, 'v') })])
      for (let n = 0; n < 500; n += 1) {
        subject.store.view.scan('a', '')
        for (const [key] of subject.store.view.scan('a', successorKey('a'))) {
          expect(key).toBe('a\u0001')
          break
        }
        // Run one scan nested inside another.
        for (const [outer] of subject.store.view.scan('', '')) {
          const [inner] = subject.store.view.scan('', successorKey(outer))
          expect(inner?.[0]).toBe('a\u0001')
          break
        }
      }
      await subject.store.write([merge(2, { entries: { a: 'new' } })])
      expect(subject.store.view.get('a')?.value).toBe('new')
      const [first] = subject.store.view.scan('', '')
      expect(first?.[1].value).toBe('new')
    })

    it('returns only entries, not sessions', async () => {
      await subject.store.write([
        merge(1, { entries: { s1: 'A' }, sessions: { s1: { results: new Map([[1, result('r')]]) } } }),
      ])
      expect(keysOf(subject.store.view.scan('', ''))).toEqual(['s1'])
    })
  })
})

describe('the test keys', () => {
  it('sort differently in UTF-8 and UTF-16', () => {
    expect([...UNICODE_KEYS].sort(bytewise)).not.toEqual([...UNICODE_KEYS].sort())
  })
})
