import { describe, expect, it } from 'vitest'
import type { SyncMark, WholeRange, Write } from '../core/index.ts'
import { successorKey } from '../shared/sorted-keys.ts'
import { openMemoryStore, type Store } from './index.ts'
import { describeStores, hashOf, marks, merge } from './testing/conformance.ts'

const keysOf = (store: Store): string[] => Array.from(store.view.scan('', ''), ([key]) => key)

const entries = (keys: readonly string[], value: string | null) => Object.fromEntries(keys.map((key) => [key, value]))

/** Reads one snapshot chunk from `source`, and returns a write that installs it in another store. */
async function readChunkAsWrite(
  source: Store,
  after: number,
  { cursor = '', bytesMax = 1_000_000, upTo = 9 } = {},
): Promise<{ write: Extract<Write, { type: 'chunk' }>; next: string }> {
  const { chunk, cursor: next } = await source.chunk(after, cursor, bytesMax)
  const sync: SyncMark | null = next === '' ? null : { cursor: next, upTo, floor: upTo }
  const whole: WholeRange = { behind: cursor, through: next, upTo }
  return { write: { type: 'chunk', after, chunk, sync, whole }, next }
}

describeStores('a store', (subject) => {
  describe('tombstones', () => {
    it('survive a restart, and leave no trace once the floor rises', async () => {
      const { store } = subject
      const before = await hashOf(store)
      const keys = Array.from({ length: 300 }, (_, n) => `k${n}`)
      const sessions = Object.fromEntries(keys.map((_, n) => [`l${n}`, {}]))
      const dropped = Object.fromEntries(keys.map((_, n) => [`l${n}`, { dropped: true }]))
      await store.write([merge(1, { entries: entries(keys, 'v'), sessions }), marks(1)])
      await store.write([merge(2, { entries: entries(keys, null), sessions: dropped }), marks(2)])
      expect(store.view.rowCounts).toEqual({ entries: 0, tombstones: 300, sessions: 0, expiredSessions: 300 })
      await subject.reopen()
      expect(subject.store.view.rowCounts).toEqual({ entries: 0, tombstones: 300, sessions: 0, expiredSessions: 300 })
      await subject.store.write([merge(3), marks(3, 2)])
      expect(keysOf(subject.store)).toEqual([])
      expect(await hashOf(subject.store)).toBe(before)
      await subject.reopen()
      expect(subject.store.view.rowCounts).toEqual({ entries: 0, tombstones: 0, sessions: 0, expiredSessions: 0 })
      expect(keysOf(subject.store)).toEqual([])
      expect(await hashOf(subject.store)).toBe(before)
    })

    it('are kept for slots above the floor', async () => {
      await subject.store.write([merge(1, { entries: { a: 'A', b: 'B' } })])
      await subject.store.write([merge(2, { entries: { a: null } }), merge(3, { entries: { b: null } }), marks(3, 2)])
      expect(subject.store.view.rowCounts.tombstones).toBe(1)
      await subject.store.write([merge(1, { entries: { b: 'late' } })])
      expect(keysOf(subject.store)).toEqual([])
    })
  })

  it.each([
    { isWhole: true, valueBytes: 1, droppedMax: 12 },
    { isWhole: true, valueBytes: 60_000, droppedMax: 1 },
    { isWhole: false, valueBytes: 20_000, droppedMax: 2 },
  ])('catches up with a large deletion in bounded steps: %o', async ({ isWhole, valueBytes, droppedMax }) => {
    const { store } = subject
    const source = await openMemoryStore()
    const all = Array.from({ length: 30 }, (_, n) => `k${10 + n}`)
    const first = merge(1, { entries: entries(all, 'v'.repeat(valueBytes)), sessions: { s1: {}, s2: {} } })
    const changes = { ...entries(all.slice(0, -1), null), k35: 'new', z: 'Z' }
    const end = marks(2, isWhole ? 2 : 0)
    await source.write([first, merge(2, { entries: changes, sessions: { s1: { dropped: true } } }), end])
    await store.write([first, marks(1)])
    // Hashing writes the rows to disk.
    expect(await hashOf(store)).not.toBe(await hashOf(source))
    const dropped: number[] = []
    let behind = ''
    do {
      const sent = await source.chunk(isWhole ? 0 : 1, behind, 1_000_000)
      const { chunk, cursor } = store.merged.shorten(sent, isWhole ? behind : null, 50_000) ?? sent
      const before = store.view.rowCounts.entries
      const whole = isWhole ? { behind, through: cursor, upTo: 2 } : null
      await store.write([{ type: 'chunk', after: 1, chunk, sync: null, whole }])
      dropped.push(before - store.view.rowCounts.entries)
      behind = cursor
    } while (behind !== '')
    await store.write([end])
    expect(Math.max(...dropped)).toBe(droppedMax)
    expect(keysOf(store)).toEqual(['k35', 'k39', 'z'])
    expect(await hashOf(store)).toBe(await hashOf(source))
    await source.close()
  })

  describe('a whole snapshot', () => {
    it.each([1, 60, 1_000_000])(
      'makes the store equal to the source when sent in chunks of %i bytes',
      async (bytesMax) => {
        const { store } = subject
        const source = await openMemoryStore()
        const all = Array.from({ length: 12 }, (_, n) => `k${String(n).padStart(2, '0')}`)
        const first = merge(1, { entries: entries(all, 'v'), sessions: { s1: {}, s2: {}, l9: {} } })
        const second = merge(2, { entries: entries(all.slice(2, 9), null), sessions: { s1: { dropped: true } } })
        const third = merge(3, { entries: { k01: 'new', z: 'Z' }, sessions: { l9: { dropped: true } } })
        await source.write([first, second, third, marks(3, 3)])
        await store.write([first])
        for (let cursor = '', isOver = false; !isOver; ) {
          const { write, next } = await readChunkAsWrite(source, 0, { cursor, bytesMax, upTo: 3 })
          await store.write([{ ...write, after: 1 }])
          cursor = next
          isOver = next === ''
        }
        await store.write([marks(3, 3)])
        expect(keysOf(store)).toEqual(['k00', 'k01', 'k09', 'k10', 'k11', 'z'])
        expect(await hashOf(store)).toBe(await hashOf(source))
        await source.close()
      },
    )

    it('keeps local rows that are newer than the source', async () => {
      const source = await openMemoryStore()
      await source.write([merge(1, { entries: { a: 'A' } })])
      await subject.store.write([merge(5, { entries: { b: 'new' }, sessions: { s5: {} } })])
      const { write } = await readChunkAsWrite(source, 0, { upTo: 4 })
      await subject.store.write([write])
      expect(keysOf(subject.store)).toEqual(['a', 'b'])
      expect(subject.store.view.session('s5')).toBeDefined()
      await source.close()
    })

    it('deletes a key even if the source has only an outdated tombstone for it', async () => {
      await subject.store.write([merge(1, { entries: { a: 'A' }, sessions: { s1: {} } })])
      await subject.store.write([merge(2, { entries: { a: null }, sessions: { s1: { dropped: true } } }), marks(2)])
      await subject.reopen()
      const third = merge(3, { entries: { a: 'again' }, sessions: { s1: {} } })
      await subject.store.write([third])
      await subject.store.write([merge(4, { entries: { a: null }, sessions: { s1: { dropped: true } } }), marks(4, 4)])
      const store = await openMemoryStore()
      await store.write([third])
      await store.write([(await readChunkAsWrite(subject.store, 0, { upTo: 4 })).write])
      expect(keysOf(store)).toEqual([])
      expect(store.view.session('s1')).toBeUndefined()
      await store.close()
    })

    it('propagates deletions that the source itself inferred from a snapshot', async () => {
      const first = merge(1, { entries: { a: 'A' }, sessions: { s1: {} } })
      const empty = await openMemoryStore()
      const store = await openMemoryStore()
      await subject.store.write([first, marks(1)])
      await store.write([first, marks(1)])
      // An empty snapshot makes `subject` delete key `a` and session `s1`. These deletions are tagged with slot 1. They
      // must still propagate to `store`, even though `store` has already merged that slot.
      await subject.store.write([(await readChunkAsWrite(empty, 0, { upTo: 4 })).write])
      const { write } = await readChunkAsWrite(subject.store, 0, { upTo: 4 })
      await store.write([{ ...write, after: 1 }])
      expect(keysOf(store)).toEqual([])
      expect(store.view.session('s1')).toBeUndefined()
      await Promise.all([empty.close(), store.close()])
    })

    it('is not undone by a late decree for keys that it has already covered', async () => {
      const source = await openMemoryStore()
      await source.write([merge(1, { entries: entries(['a', 'b', 'c', 'd'], 'v') })])
      await source.write([merge(2, { entries: { a: null, d: null } }), marks(2, 2)])
      const { write, next } = await readChunkAsWrite(source, 0, { bytesMax: 1, upTo: 2 })
      expect(next).toBe('eb')
      await subject.store.write([write])
      // Slot 2 deleted `a`, and the tombstone is gone. When the decree for slot 1 arrives late, it must not resurrect
      // `a`.
      await subject.store.write([merge(1, { entries: entries(['a', 'b', 'c', 'd'], 'v') })])
      expect(keysOf(subject.store)).toEqual(['b', 'c', 'd'])
      await subject.reopen()
      expect(keysOf(subject.store)).toEqual(['b', 'c', 'd'])
      const last = await readChunkAsWrite(source, 0, { cursor: next, upTo: 2 })
      await subject.store.write([last.write])
      expect(keysOf(subject.store)).toEqual(['b', 'c'])
      await source.close()
    })
  })

  it('skips any number of deleted keys in a scan, on disk and in memory', async () => {
    const keys = Array.from({ length: 3_000 }, (_, n) => `q/${String(n).padStart(5, '0')}`)
    await subject.store.write([merge(1, { entries: entries(keys, 'v') })])
    await subject.reopen()
    const first = (): string | undefined => subject.store.view.scan('q/', '')[Symbol.iterator]().next().value?.[0]
    for (let slot = 2; slot < 30; slot += 1) {
      const from = (slot - 2) * 100
      expect(first()).toBe(keys[from])
      await subject.store.write([merge(slot, { entries: entries(keys.slice(from, from + 100), null) })])
    }
    expect(Array.from(subject.store.view.scan('q/', successorKey(keys[2_900] ?? '')))).toHaveLength(99)
    expect(subject.store.view.rowCounts.entries).toBe(200)
  })
})
