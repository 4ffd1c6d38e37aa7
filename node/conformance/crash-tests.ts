import assert from 'node:assert/strict'
import { setImmediate as turn } from 'node:timers/promises'
import type { Storage } from '../store/index.ts'
import { type NamedTest, type Subject, testOf } from './named-test.ts'
import { bytesOf, latin1Of, OpenSubject, put } from './open-subject.ts'
import { StoreModel } from './store-model.ts'

/** The storage under test. It starts empty and supports simulated crashes. */
export interface CrashSubject extends Subject {
  readonly storage: Storage
  /**
   * Simulates a power loss, possibly in the middle of a write. Durable data must survive; anything else may be kept or
   * lost. Returns the storage instance to use after the crash. The old instance is abandoned without being closed.
   */
  crash(): Storage | Promise<Storage>
}

/** How many event loop turns to wait before simulating a crash. The tests try each of these delays. */
const CRASH_DELAY_TURNS = [0, 1, 2, 3, 5, 8, 13, 21]

/**
 * Tests that data reported as durable survives a crash, and that commits are atomic. `create` returns a new, empty
 * storage for each test.
 */
export function crashTests(create: () => CrashSubject | Promise<CrashSubject>): readonly NamedTest[] {
  return Object.entries(TESTS).map(([name, run]) => testOf(create, name, run))
}

const TESTS: Readonly<Record<string, (subject: CrashSubject) => Promise<void>>> = {
  'after a crash, the log contains all durable records, and possibly some later ones': async (subject) => {
    let { storage } = subject
    const first = await OpenSubject.open(storage)
    const start = await first.begin()
    await first.close()
    let durable = 0
    let begun = 0
    for (const turns of CRASH_DELAY_TURNS) {
      const opened = await OpenSubject.open(storage)
      const records = (await opened.resume(start)).map((record) => Number(latin1Of(record)))
      assert.deepEqual(
        records,
        records.map((_, index) => index + 1),
      )
      assert.ok(records.length >= durable, `${durable} records were durable, but ${records.length} were found`)
      assert.ok(records.length <= begun, `${begun} records were written, but ${records.length} were found`)
      durable = records.length
      begun = durable + 10
      let isOver = false
      for (let number = durable + 1; number <= begun; number += 1) {
        const count = () => {
          if (!isOver) durable = number
        }
        opened.log.append(bytesOf(String(number)), count)
      }
      for (let waited = 0; waited < turns; waited += 1) await turn()
      isOver = true
      storage = await subject.crash()
    }
    await close(storage)
  },
  'after a crash, a commit is applied completely or not at all': async (subject) => {
    let { storage } = subject
    const keys = Array.from({ length: 30 }, (_, index) => `k${index}`)
    let durable = 0
    let begun = 0
    for (const turns of CRASH_DELAY_TURNS) {
      const opened = await OpenSubject.open(storage)
      const values = new Set(opened.rows('entries').map((row) => Number(row.replace(/^.*=/, ''))))
      const count = opened.opened.tables.count('entries')
      assert.ok(values.size <= 1, `a commit was partially applied: the rows have the values ${[...values].join(', ')}`)
      assert.ok(count === 0 || count === keys.length, `a commit was partially applied: ${count} of ${keys.length} rows`)
      const [found = 0] = values
      assert.ok(found >= durable && found <= begun, `commit ${durable} was durable, but ${found} was found`)
      durable = found
      begun = found
      let isOver = false
      const next = () => {
        begun += 1
        const number = begun
        opened.opened.tables.commit(
          keys.map((key) => put(key, String(number))),
          () => {
            if (isOver) return
            durable = number
            next()
          },
        )
      }
      next()
      for (let waited = 0; waited < turns; waited += 1) await turn()
      isOver = true
      storage = await subject.crash()
    }
    await close(storage)
  },
  'a store that crashes keeps every acknowledged write, and no partial write': async (subject) => {
    let { storage } = subject
    const model = new StoreModel()
    for (const turns of CRASH_DELAY_TURNS) {
      const store = await model.open(storage)
      await model.write(store, 20)
      // These writes are in flight during the crash, and may never complete.
      model.begin(store, 20).catch(() => undefined)
      for (let waited = 0; waited < turns; waited += 1) await turn()
      model.abandonPendingWrites()
      storage = await subject.crash()
    }
    const store = await model.open(storage)
    await store.close()
  },
}

async function close(storage: Storage): Promise<void> {
  const opened = await OpenSubject.open(storage)
  await opened.close()
}
