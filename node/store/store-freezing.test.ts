import { expect, it } from 'vitest'
import { decodeEntry } from './format/rows.ts'
import { describeStores, marks, merge } from './testing/conformance.ts'
import type { StoreSnapshot } from './transfer/snapshot.ts'

function read(snapshot: StoreSnapshot): readonly (readonly [key: string, value: unknown])[] {
  const found: [string, unknown][] = []
  for (const rows of snapshot.entries()) {
    for (const { key, value } of rows) found.push([Buffer.from(key).toString(), decodeEntry(value).value])
  }
  return found
}

describeStores('the entries in a snapshot of a store', (subject) => {
  it('reflect a single slot, regardless of later writes', async () => {
    const { store } = subject
    // Do not await the write: a snapshot must include all earlier writes, even those that are not durable yet.
    const durable = store.write([
      merge(1, { entries: { b: 'B', a: 'A', z: 'Z' } }),
      merge(2, { entries: { z: null } }),
      marks(2),
    ])
    const entries = await store.snapshot()
    await durable
    await store.write([merge(3, { entries: { a: 'new', c: 'C', b: null } }), marks(3)])
    await store.measure(true)
    expect(entries.state()).toMatchObject({ slot: 2, isComplete: true, revision: 2, timeMs: 20, count: 2 })
    expect(read(entries)).toEqual([
      ['a', 'A'],
      ['b', 'B'],
    ])
    entries.release()
    entries.release()
    const later = await store.snapshot()
    expect(read(later).map(([key]) => key)).toEqual(['a', 'c'])
    later.release()
  })

  it('are marked incomplete while decrees are missing', async () => {
    const gap = { type: 'marks', complete: 1, from: 3, applied: 3, floor: 0 } as const
    await subject.store.write([merge(1, { entries: { a: 'A' } }), merge(3, { entries: { c: 'C' } }), gap])
    const entries = await subject.store.snapshot()
    expect(entries.state()).toMatchObject({ slot: 3, isComplete: false })
    entries.release()
  })

  it.each([
    ['entries', { c: 'C' }],
    ['deletes', { a: null }],
  ])('cannot be read if an abandoned sync left %s from later slots', async (_, entries) => {
    await subject.store.write([merge(1, { entries: { a: 'A' } }), marks(1), merge(5, { entries })])
    const frozen = await subject.store.snapshot()
    expect(() => read(frozen)).toThrow('contains entries written after slot 1')
    frozen.release()
  })

  it('cannot be read after the store is closed', async () => {
    const { store } = subject
    await store.write([merge(1, { entries: { a: 'A' } }), marks(1)])
    const entries = await store.snapshot()
    await store.close()
    expect(() => read(entries)).toThrow('is closed')
    await subject.reopen()
  })
})
