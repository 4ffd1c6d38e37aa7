import { describe, expect, it } from 'vitest'
import { describeStores, marks, merge, result } from './testing/conformance.ts'

describeStores('a store', (subject) => {
  describe('merging entries', () => {
    it('keeps the higher revision, regardless of arrival order', async () => {
      await subject.store.write([merge(5, { entries: { a: 'five', b: 'five' } })])
      await subject.store.write([merge(3, { entries: { a: 'three', c: 'three' } })])
      await subject.store.write([merge(5, { entries: { a: 'five', b: 'five' } })])
      expect(subject.store.view.get('a')).toEqual({ slot: 5, revision: 5, version: 0, value: 'five' })
      expect(subject.store.view.get('c')?.value).toBe('three')
      expect(subject.store.view.revision).toBe(5)
      expect(subject.store.view.timeMs).toBe(50)
    })

    it('hides a deleted key, and keeps a tombstone that blocks delayed writes', async () => {
      await subject.store.write([merge(1, { entries: { a: 'A' } })])
      await subject.store.write([merge(3, { entries: { a: null } })])
      expect(subject.store.view.get('a')).toBeUndefined()
      await subject.reopen()
      expect(subject.store.view.rowCounts).toMatchObject({ entries: 0, tombstones: 1 })
      await subject.store.write([merge(2, { entries: { a: 'late' } })])
      expect(subject.store.view.get('a')).toBeUndefined()
      await subject.store.write([merge(4, { entries: { a: 'new' } })])
      expect(subject.store.view.get('a')?.value).toBe('new')
    })
  })

  describe('obsolete tombstones', () => {
    it.each([false, true])('are dropped only after earlier decrees are merged (reopened: %s)', async (isReopened) => {
      await subject.store.write([merge(1), marks(1)])
      const gone = merge(3, { entries: { a: null }, sessions: { s2: { dropped: true } } })
      await subject.store.write([gone, { type: 'marks', complete: 1, from: 3, applied: 3, floor: 0 }])
      // This read forces the pending patches to be merged.
      expect(subject.store.view.get('a')).toBeUndefined()
      // Slot 2 arrives late and writes the rows that slot 3 deleted. The store must merge slot 2 before dropping slot
      // 3's tombstones, or the rows would reappear.
      await subject.store.write([merge(2, { entries: { a: 'late' }, sessions: { s2: {} } }), marks(3, 3)])
      if (isReopened) await subject.reopen()
      expect(subject.store.view.get('a')).toBeUndefined()
      expect(subject.store.view.session('s2')).toBeUndefined()
      expect(subject.store.view.rowCounts).toMatchObject({ entries: 0, sessions: 0 })
    })
  })

  describe('merging sessions', () => {
    it('keeps the union of all results numbered at or above the highest `acked`', async () => {
      const results = (numbers: number[]) => new Map(numbers.map((number) => [number, result(`r${number}`)]))
      await subject.store.write([merge(1, { sessions: { s1: { acked: 1, results: results([2, 1]) } } })])
      await subject.store.write([merge(3, { sessions: { s1: { acked: 3, results: results([4]) } } })])
      await subject.store.write([merge(2, { sessions: { s1: { acked: 2, results: results([3]) } } })])
      const expected = { slot: 3, timeMs: 30, dropped: false, acked: 3, results: results([3, 4]) }
      expect(subject.store.view.session('s1')).toEqual(expected)
      await subject.reopen()
      expect(subject.store.view.session('s1')).toEqual(expected)
      expect([...(subject.store.view.session('s1')?.results.keys() ?? [])]).toEqual([3, 4])
    })

    it('keeps a session dropped even if an older update arrives later', async () => {
      await subject.store.write([merge(4, { sessions: { s1: { dropped: true } } })])
      await subject.store.write([merge(3, { sessions: { s1: { results: new Map([[1, result('late')]]) } } })])
      await subject.store.write([merge(5, { sessions: { s1: {} } })])
      expect(subject.store.view.session('s1')).toBeUndefined()
      await subject.reopen()
      expect(subject.store.view.session('s1')).toBeUndefined()
    })

    it.each(['l', 'x'])('lets a single-request session (%s…) be reopened in a later slot', async (letter) => {
      await subject.store.write([merge(4, { sessions: { [`${letter}7`]: { dropped: true } } })])
      await subject.store.write([
        merge(6, { sessions: { [`${letter}7`]: { results: new Map([[1, result('new')]]) } } }),
      ])
      await subject.store.write([
        merge(2, { sessions: { [`${letter}7`]: { results: new Map([[1, result('old')]]) } } }),
      ])
      expect(subject.store.view.session(`${letter}7`)).toMatchObject({
        slot: 6,
        dropped: false,
        results: new Map([[1, result('new')]]),
      })
    })

    it('lists the last modification time of each live session in id order', async () => {
      const times = (after: string) =>
        [...subject.store.view.sessionTimes(after)].filter(([, timeMs]) => timeMs !== undefined)
      await subject.store.write([merge(1, { sessions: { s1: {}, l1: {} } })])
      await subject.store.write([merge(2, { sessions: { s2: {}, s3: {} } })])
      await subject.reopen()
      await subject.store.write([merge(4, { sessions: { s1: { acked: 2 }, s3: { dropped: true } } })])
      const all = [
        ['l1', 10],
        ['s1', 40],
        ['s2', 20],
      ]
      expect(times('')).toEqual(all)
      expect(times('l1')).toEqual(all.slice(1))
      expect(times('s1')).toEqual(all.slice(2))
      await subject.reopen()
      expect(times('')).toEqual(all)
      expect(times('s2')).toEqual([])
    })
  })
})
