import { expect, it } from 'vitest'
import { describeStores, marks, merge } from './testing/conformance.ts'

const MiB = 2 ** 20

describeStores('the disk usage of a store', (subject) => {
  it('includes both the data in the log and the data in the tables', async () => {
    const empty = await subject.store.measure(false)
    expect(empty.usedBytes).toBeLessThan(0.5 * MiB)
    const entries = Object.fromEntries(Array.from({ length: 40 }, (_, n) => [`key ${n}`, 'x'.repeat(50_000)]))
    await subject.store.write([merge(1, { entries }), marks(1)])
    const written = await subject.store.measure(false)
    expect(written.usedBytes).toBeGreaterThan(2_000_000)
    await subject.reopen()
    const { usedBytes, fileBytes } = await subject.store.measure(true)
    expect(usedBytes).toBeGreaterThan(2_000_000)
    // The upper bound is generous because the store also keeps recent decrees, which contain copies of the values.
    expect(usedBytes).toBeLessThan(10_000_000)
    if (subject.hasFiles) expect(fileBytes).toBeGreaterThan(2_000_000)
    else expect(fileBytes).toBe(0)
  })

  it('drops at the checkpoint after a deletion, even if the files do not shrink', async () => {
    const keys = Array.from({ length: 100 }, (_, n) => `key ${n}`)
    const put = (value: string | null) => Object.fromEntries(keys.map((key) => [key, value]))
    await subject.store.write([merge(1, { entries: put('x'.repeat(50_000)) }), marks(1)])
    const full = await subject.store.measure(true)
    expect(full.usedBytes).toBeGreaterThan(5_000_000)
    // Deleting the entries should free almost all the space. The store normally keeps recent decrees as well, but the
    // decree that wrote these values was too large to keep.
    await subject.store.write([merge(2, { entries: put(null) }), marks(2, 2)])
    const empty = await subject.store.measure(true)
    expect(empty.usedBytes).toBeLessThan(500_000)
    if (!subject.hasFiles) return
    expect(empty.freeBytes).toBeGreaterThan(0)
    expect(empty.diskBytes).toBeGreaterThan(empty.freeBytes)
  })

  it('cannot be measured after the store is closed', async () => {
    const { store } = subject
    await store.close()
    await expect(store.measure(false)).rejects.toThrow('is closed')
    await subject.reopen()
  })
})
