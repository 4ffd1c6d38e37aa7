import { describe, expect, it, vi } from 'vitest'
import { openMemoryStore, type Store } from '../index.ts'
import { describeStores, marks, merge, type PatchParts, result } from '../testing/conformance.ts'
import { COMPARED_ROWS_MAX } from './compare-rows.ts'

/** Compares `store` with a second store that is built from the patches in `parts`. */
async function compare(store: Store, parts: readonly PatchParts[], bytesMax = 1_000_000) {
  const other = await openMemoryStore()
  await other.write([...parts.map((each, index) => merge(index + 1, each)), marks(parts.length)])
  const unequal = []
  for (let cursor = ''; ; ) {
    const snapshot = await other.snapshot(parts.length)
    expect(snapshot.complete).toBe(parts.length)
    const chunk = await snapshot.chunk(cursor, bytesMax)
    const compared = store.merged.compare(chunk.chunk, cursor, chunk.cursor)
    for (const row of compared?.unequal ?? []) {
      unequal.push({ at: row.at, own: row.own, deleted: row.deleted, other: row.other })
    }
    expect(compared?.through).toBe(chunk.cursor)
    cursor = chunk.cursor
    if (cursor === '') break
  }
  await other.close()
  return unequal
}

describeStores('comparing rows with another node', (subject) => {
  const CONTENT: PatchParts[] = [
    {
      entries: { a: 'A', b: 1n, c: 0.5, f: new Uint8Array([1]) },
      sessions: { s1: { results: new Map([[1, result('r')]]) } },
    },
    { entries: { a: null, d: [1n, new Map([['k', null]])] }, sessions: { s2: {}, s1: { acked: 2 } } },
  ]
  const fill = async (parts: readonly PatchParts[]) => {
    await subject.store.write([...parts.map((each, index) => merge(index + 1, each)), marks(parts.length)])
    // The comparison reads checkpointed rows, so force a checkpoint with `measure(true)`.
    await subject.store.measure(true)
  }

  it.each([1, 60, 1_000_000])('finds no differences between equal stores in chunks of %i bytes', async (bytesMax) => {
    await fill(CONTENT)
    expect(await compare(subject.store, CONTENT, bytesMax)).toEqual([])
    await subject.reopen()
    expect(await compare(subject.store, CONTENT, bytesMax)).toEqual([])
  })

  it('reports rows that have a different value, are newer, or are missing', async () => {
    await fill([...CONTENT, { entries: { c: 2n }, sessions: { s3: {} } }])
    const [first, second] = CONTENT as [PatchParts, PatchParts]
    const theirs = [{ ...first, entries: { ...first.entries, b: 2n, e: 'E' } }, second, { entries: { f: null } }]
    expect(await compare(subject.store, theirs)).toEqual([
      { at: 'eb', own: 1, deleted: 0, other: 1 },
      { at: 'ec', own: 3, deleted: 0, other: 1 },
      { at: 'ef', own: 1, deleted: 0, other: 0 },
      { at: 'ee', own: 0, deleted: 0, other: 1 },
      { at: 'ss3', own: 3, deleted: 0, other: 0 },
    ])
  })

  it('reports the tombstone of a locally deleted key', async () => {
    await fill([...CONTENT, { entries: { b: null } }])
    expect(await compare(subject.store, CONTENT)).toEqual([{ at: 'eb', own: 0, deleted: 3, other: 1 }])
  })
})

describe('a snapshot chunk', () => {
  it('is only partly compared if it spans too many local rows', async () => {
    const store = await openMemoryStore()
    const entries = Object.fromEntries(Array.from({ length: 2 * COMPARED_ROWS_MAX }, (_, n) => [`k${n + 10_000}`, 'v']))
    await store.write([merge(1, { entries }), marks(1)])
    await store.measure(true)
    const other = await openMemoryStore()
    await other.write([merge(1, { entries: { a: 'A', z: 'Z' } }), marks(1)])
    const { chunk } = await (await other.snapshot(1)).chunk('', 1_000)
    const onProgress = vi.fn()
    const first = store.merged.compare(chunk, '', '', onProgress)
    const last = `ek${COMPARED_ROWS_MAX + 9_999}`
    expect(first?.through).toBe(last)
    expect(first?.unequal).toHaveLength(COMPARED_ROWS_MAX + 1)
    expect(first?.unequal.at(-1)).toMatchObject({ at: 'ea', own: 0, other: 1 })
    expect(onProgress).toHaveBeenCalledTimes(COMPARED_ROWS_MAX + 1)
    await Promise.all([store.close(), other.close()])
  })

  it('is not compared if its format is unknown', async () => {
    const store = await openMemoryStore()
    expect(store.merged.compare(new Uint8Array([8, 99]), '', '')).toBeNull()
    await store.close()
  })
})
