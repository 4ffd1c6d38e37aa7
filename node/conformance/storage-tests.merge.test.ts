import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { createMemoryDisk, createStorage, diskStorage, type Pair } from '../store/index.ts'
import { crashTests } from './crash-tests.ts'
import { storageTests } from './storage-tests.ts'
import { apply, MapBackend } from './testing/map-backend.ts'

describe('a data directory', () => {
  const create = () => {
    const directory = mkdtempSync(join(tmpdir(), 'decree-storage-'))
    return { storage: diskStorage(directory), remove: () => rmSync(directory, { recursive: true }) }
  }
  for (const { name, run } of storageTests(create)) test(name, run)
})

describe('the in-memory disk', () => {
  for (const { name, run } of storageTests(() => ({ storage: createMemoryDisk() }))) test(name, run)
  const create = () => {
    const storage = createMemoryDisk()
    const crash = () => {
      storage.crash()
      return storage
    }
    return { storage, crash }
  }
  for (const { name, run } of crashTests(create)) test(name, run)
})

/** Creates a test subject that stores its data in a `MapBackend`. The `change` function applies writes to the map. */
function createMapSubject(change = apply) {
  let backend = new MapBackend(change)
  const crash = () => {
    backend = backend.crash()
    return createStorage(backend)
  }
  return { storage: createStorage(backend), crash }
}

describe('a storage built on a backend', () => {
  for (const { name, run } of [...storageTests(createMapSubject), ...crashTests(createMapSubject)]) test(name, run)
})

test('a storage failure fails the running test immediately', async () => {
  const write = () => Promise.reject(new Error('the quota is used up'))
  const open = async () => ({ pairs: [], write, close: async () => undefined })
  const tests = storageTests(() => ({ storage: createStorage({ name: 'the bucket', open }) }))
  const results = await Promise.allSettled(tests.map(({ run }) => run()))
  const reasons = results.flatMap((result) => (result.status === 'rejected' ? [String(result.reason)] : []))
  expect(reasons.length).toBe(tests.length - 1)
  for (const reason of reasons) expect(reason).toContain('the quota is used up')
})

describe('the conformance suite', () => {
  const mutants: readonly (readonly [what: string, change: () => typeof apply])[] = [
    [
      'that forgets the last write',
      () => {
        let last: readonly Pair[] = []
        return (pairs, changes) => {
          apply(pairs, last)
          last = changes
        }
      },
    ],
    [
      'that reorders writes',
      () => {
        let last: readonly Pair[] = []
        return (pairs, changes) => {
          apply(pairs, changes)
          apply(pairs, last)
          last = changes
        }
      },
    ],
    ['that tears writes', () => (pairs, changes) => apply(pairs, changes.slice(0, 20))],
    [
      'that does not delete',
      () => (pairs, changes) =>
        apply(
          pairs,
          changes.filter(({ value }) => value !== null),
        ),
    ],
  ]
  test.each(mutants)('fails a backend %s', async (_, change) => {
    const tests = [...storageTests(() => createMapSubject(change())), ...crashTests(() => createMapSubject(change()))]
    const results = await Promise.allSettled(tests.map(({ run }) => run()))
    const failed = tests.filter((_test, index) => results[index]?.status === 'rejected')
    expect(failed.map(({ name }) => name)).not.toEqual([])
  })
})
