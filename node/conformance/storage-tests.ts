import assert from 'node:assert/strict'
import { type Storage, TABLES } from '../store/index.ts'
import { type NamedTest, type Subject, testOf } from './named-test.ts'
import { bytesOf, latin1Of, OpenSubject, put, textsOf } from './open-subject.ts'
import { StoreModel } from './store-model.ts'

/** The storage under test. It must start empty. */
export interface StorageSubject extends Subject {
  readonly storage: Storage
}

const NONE = new Uint8Array()
/** The maximum length of a row key, in bytes. */
const KEY_BYTES_MAX = 1_978
/** A size that exceeds the largest possible decree, including framing. */
const LARGE_BYTES = 5 * 2 ** 20

/**
 * Tests that an implementation satisfies the `Storage` contract. `create` returns a new, empty storage for each test.
 * Call each test's `run` from any test runner. See also `crashTests`.
 */
export function storageTests(create: () => StorageSubject | Promise<StorageSubject>): readonly NamedTest[] {
  return Object.entries(TESTS).map(([name, run]) => testOf(create, name, ({ storage }) => run(storage)))
}

const TESTS: Readonly<Record<string, (storage: Storage) => Promise<void>>> = {
  'a new storage is empty': (storage) =>
    withOpenStorage(storage, async (subject) => {
      const { tables, log, measure } = subject.opened
      for (const table of TABLES) {
        assert.deepEqual(subject.rows(table), [])
        assert.equal(tables.count(table), 0)
        assert.equal(tables.get(table, bytesOf('a')), undefined)
      }
      assert.equal(log.hasRecords(), false)
      const { fileBytes, freeBytes, diskBytes } = measure.call(subject.opened)
      for (const bytes of [fileBytes, freeBytes, diskBytes]) assert.ok(bytes >= 0)
    }),
  'a commit changes rows of several tables, and deletes some': (storage) =>
    withOpenStorage(storage, async (subject) => {
      await subject.commit([put('a', '1'), put('b', '2'), put('a', '3', 'sessions')])
      await subject.commit([put('a', null), put('absent', null), put('b', '4'), put('c', '')])
      const { tables } = subject.opened
      assert.deepEqual(subject.rows('entries'), ['b=4', 'c='])
      assert.deepEqual(subject.rows('sessions'), ['a=3'])
      assert.equal(tables.get('entries', bytesOf('a')), undefined)
      assert.equal(latin1Of(tables.get('entries', bytesOf('b')) ?? NONE), '4')
      assert.equal(tables.get('entries', bytesOf('c'))?.length, 0)
      assert.deepEqual([tables.count('entries'), tables.count('sessions')], [2, 1])
    }),
  'commits may overlap': (storage) =>
    withOpenStorage(storage, async (subject) => {
      const names = Array.from({ length: 50 }, (_, index) => String(index).padStart(2, '0'))
      await Promise.all(names.map((name) => subject.commit([put(name, name), put(name, name, 'expiries')])))
      const rows = names.map((name) => `${name}=${name}`)
      assert.deepEqual([subject.rows('entries'), subject.rows('expiries')], [rows, rows])
    }),
  'rows are read in byte order of their keys, starting at any key': (storage) =>
    withOpenStorage(storage, async (subject) => {
      const keys = ['a', 'a\0', 'a\xff', 'aa', 'ab', 'b', '\x7f', '\x80', '\xff', '\xff\xff']
      await subject.commit([...keys].reverse().map((key) => put(key, '')))
      const { tables } = subject.opened
      const scan = (prefix: string, from: string) =>
        textsOf(tables.scan('entries', bytesOf(prefix), bytesOf(from))).map((text) => text.slice(0, -1))
      const sorted = ['a', 'a\0', 'aa', 'ab', 'a\xff', 'b', '\x7f', '\x80', '\xff', '\xff\xff']
      assert.deepEqual(scan('', ''), sorted)
      assert.deepEqual(scan('a', ''), sorted.slice(0, 5))
      assert.deepEqual(scan('a', 'ab'), ['ab', 'a\xff'])
      assert.deepEqual(scan('\x80', ''), ['\x80'])
      assert.deepEqual(scan('c', ''), [])
      const scanBack = (prefix: string, to: string) =>
        textsOf(tables.scanBack?.('entries', bytesOf(prefix), bytesOf(to)) ?? []).map((text) => text.slice(0, -1))
      if (tables.scanBack !== undefined) {
        assert.deepEqual(scanBack('', ''), sorted.toReversed())
        assert.deepEqual(scanBack('', 'ab'), ['aa', 'a\0', 'a'])
        assert.deepEqual(scanBack('a', ''), sorted.slice(0, 5).reverse())
        assert.deepEqual(scanBack('a', 'ab'), ['aa', 'a\0', 'a'])
        assert.deepEqual(scanBack('a', 'b'), sorted.slice(0, 5).reverse())
        assert.deepEqual(scanBack('b', 'a'), [])
      }
      for (const { key } of tables.scan('entries', NONE, NONE)) {
        assert.equal(latin1Of(key), 'a')
        break
      }
      const snapshot = tables.snapshot()
      assert.deepEqual(textsOf(snapshot.rows('entries', NONE)).length, sorted.length)
      assert.deepEqual(textsOf(snapshot.rows('entries', bytesOf('ab'))), [
        'a\xff=',
        'b=',
        '\x7f=',
        '\x80=',
        '\xff=',
        '\xff\xff=',
      ])
      snapshot.release()
    }),
  'a snapshot does not change': (storage) =>
    withOpenStorage(storage, async (subject) => {
      await subject.commit([put('a', '1'), put('b', '1'), put('c', '1')])
      const { tables } = subject.opened
      const snapshot = tables.snapshot()
      await subject.commit([put('a', null), put('b', '2'), put('bb', '2')])
      const later = tables.snapshot()
      await subject.commit([put('a', '3'), put('c', null)])
      assert.deepEqual(textsOf(snapshot.rows('entries', NONE)), ['a=1', 'b=1', 'c=1'])
      assert.deepEqual(textsOf(snapshot.rows('entries', bytesOf('a'))), ['b=1', 'c=1'])
      assert.equal(latin1Of(snapshot.get('entries', bytesOf('a')) ?? NONE), '1')
      assert.equal(snapshot.get('entries', bytesOf('bb')), undefined)
      snapshot.release()
      assert.deepEqual(textsOf(later.rows('entries', NONE)), ['b=2', 'bb=2', 'c=1'])
      later.release()
      assert.deepEqual(subject.rows('entries'), ['a=3', 'b=2', 'bb=2'])
    }),
  'keys can be up to 1,978 bytes, and values several MiB': async (storage) => {
    const keys = [
      'k'.repeat(KEY_BYTES_MAX),
      Array.from({ length: 256 }, (_, code) => String.fromCharCode(code)).join(''),
    ]
    const value = 'v'.repeat(LARGE_BYTES)
    await withOpenStorage(storage, (subject) => subject.commit(keys.map((key) => put(key, value))))
    await withOpenStorage(storage, async ({ opened: { tables } }) => {
      for (const key of keys) {
        assert.ok(latin1Of(tables.get('entries', bytesOf(key)) ?? NONE) === value, 'a row is missing or has changed')
      }
    })
  },
  'the log acknowledges records in order, and its position advances': (storage) =>
    withOpenStorage(storage, async (subject) => {
      await subject.begin()
      const { log } = subject
      const reported: number[] = []
      const before = [log.position.sequence, log.bytes] as const
      const numbers = Array.from({ length: 100 }, (_, index) => index)
      const durable = numbers.map(
        (number) =>
          new Promise<void>((resolve) => {
            log.append(recordOf(number), () => {
              reported.push(number)
              resolve()
            })
          }),
      )
      assert.deepEqual(reported, [])
      await subject.withTimeout(Promise.all(durable), 'not all records are reported as durable')
      assert.deepEqual(reported, numbers)
      assert.ok(log.position.sequence > before[0])
      assert.ok(log.bytes >= before[1] + numbers.reduce((sum, number) => sum + recordOf(number).length, 0))
      await new Promise<void>((resolve) => log.whenQuiet(resolve))
    }),
  'all durable data survives reopening the storage': async (storage) => {
    const start = await withOpenStorage(storage, async (subject) => {
      const position = await subject.begin()
      await subject.commit([put('a', '1'), put('b', '1')])
      await Promise.all([1, 2, 3].map((number) => subject.append(recordOf(number))))
      await subject.commit([put('a', null), put('c', '2')])
      await subject.append(recordOf(4))
      return position
    })
    for (const next of [5, 6]) {
      await withOpenStorage(storage, async (subject) => {
        assert.deepEqual(subject.rows('entries'), ['b=1', 'c=2'])
        assert.equal(subject.opened.log.hasRecords(), true)
        const numbers = Array.from({ length: next - 1 }, (_, index) => index + 1)
        assert.deepEqual((await subject.resume(start)).map(latin1Of), numbers.map(recordOf).map(latin1Of))
        await subject.append(recordOf(next))
      })
    }
  },
  'the log can be read after each position, even if it was truncated there': async (storage) => {
    const position = await withOpenStorage(storage, async (subject) => {
      await subject.begin()
      for (const number of [1, 2]) await subject.append(recordOf(number))
      const { position } = subject.log
      for (const number of [3, 4]) await subject.append(recordOf(number))
      return position
    })
    const end = await withOpenStorage(storage, async (subject) => {
      assert.deepEqual((await subject.resume(position)).map(latin1Of), [3, 4].map(recordOf).map(latin1Of))
      subject.log.truncate(position)
      await subject.append(recordOf(5))
      return subject.log.position
    })
    await withOpenStorage(storage, async (subject) => {
      assert.deepEqual((await subject.resume(position)).map(latin1Of), [3, 4, 5].map(recordOf).map(latin1Of))
      subject.log.truncate(end)
    })
    await withOpenStorage(storage, async (subject) => {
      assert.deepEqual(await subject.resume(end), [])
      await subject.append(recordOf(6))
    })
    await withOpenStorage(storage, async (subject) => {
      assert.deepEqual((await subject.resume(end)).map(latin1Of), [latin1Of(recordOf(6))])
    })
  },
  'only one node at a time can open the storage': (storage) =>
    withOpenStorage(storage, async (subject) => {
      await assert.rejects(storage.open(() => undefined))
      await subject.commit([put('a', '1')])
    }),
  'a store keeps its data when it is repeatedly closed and reopened': async (storage) => {
    const model = new StoreModel()
    for (let round = 0; round < 5; round += 1) {
      const store = await model.open(storage)
      await model.write(store, 30)
      await store.close()
    }
    const store = await model.open(storage)
    await store.close()
  },
}

/** Returns a test record whose size depends on `number`. Record 3 is large. */
function recordOf(number: number): Uint8Array {
  return bytesOf(`${number} `.repeat(number === 3 ? 500_000 : 1 + (number % 7) * 40))
}

/** Opens the storage, runs `act`, and closes the storage again. */
async function withOpenStorage<T>(storage: Storage, act: (subject: OpenSubject) => Promise<T>): Promise<T> {
  const subject = await OpenSubject.open(storage)
  let result: T
  try {
    result = await act(subject)
  } catch (thrown) {
    // Ignore any error from closing, because the original error is more informative.
    await Promise.allSettled([subject.close()])
    throw thrown
  }
  await subject.close()
  return result
}
