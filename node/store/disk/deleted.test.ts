import { cpSync, existsSync, mkdtempSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { lockDirectory } from '../directory/lock.ts'
import type { DurableStore as Store } from '../durable-store.ts'
import { openStore } from '../durable-store.ts'
import { RewrittenError, StoreError } from '../errors.ts'
import type { OpenStorage, Storage } from '../storage.ts'
import { hashOf, marks, merge } from '../testing/conformance.ts'
import { sortedFilesIn } from '../testing/damage.ts'
import { CarryOver } from './deleted.ts'
import { diskStorage, openDiskStore } from './open.ts'

const IDENTITY = '0123456789abcdef'
const isNotLockFile = (path: string) => !path.includes('held-by-')
const promise = (counter: number) => ({ type: 'promised', ballot: { counter, node: IDENTITY } }) as const

describe('a store whose files are deleted while it is open', () => {
  let parent: string
  let directory: string
  const carryOver = new CarryOver()
  const onDeleted = vi.fn()

  beforeEach(() => {
    parent = mkdtempSync(join(tmpdir(), 'decree-deleted-'))
    directory = join(parent, 'data')
    onDeleted.mockClear()
  })

  afterEach(() => {
    carryOver.release()
    rmSync(parent, { recursive: true })
  })

  async function fill(storage = diskStorage(directory, { carryOver })): Promise<Store> {
    const store = await openStore(storage, { onDeleted })
    await store.write([{ type: 'identity', id: IDENTITY }])
    await store.write([merge(1, { entries: { a: 'A', m: 'M' }, sessions: { s1: {} } }), marks(1), promise(7)])
    return store
  }

  /** Wraps the storage so that the result of each `open` call is appended to the given array. */
  const spied = (opened: OpenStorage[]): Storage => ({
    open: async (failed) => {
      const one = await diskStorage(directory, { carryOver }).open(failed)
      opened.push(one)
      return one
    },
  })

  async function expectAll(hash: string, options = {}): Promise<void> {
    const store = await openDiskStore(directory, options)
    expect(await hashOf(store)).toBe(hash)
    expect(store.restored).toMatchObject({ identity: IDENTITY, marks: { applied: 1 } })
    // The store never acknowledged the promise for ballot 8, so it is allowed to lose that write.
    expect([promise(7).ballot, promise(8).ballot]).toContainEqual(store.restored.promised)
    // Check that the write-ahead log still accepts writes.
    await store.write([merge(2, { entries: { b: 'B' } }), marks(2)])
    await store.close()
    const next = await openDiskStore(directory)
    expect(next.view.get('b')?.slot).toBe(2)
    await next.close()
  }

  const rewritten = (store: Store) =>
    vi.waitFor(() => expect(store.measure(false)).rejects.toBeInstanceOf(RewrittenError), 20_000)

  it.each([
    ['all files', () => readdirSync(directory)],
    ['the log', () => readdirSync(directory).filter((name) => name.startsWith('journal-'))],
    ['the lock', () => readdirSync(directory).filter((name) => name.startsWith('held-by-'))],
    ['the stub', () => ['data.mdb']],
    ['the lists', () => ['list-1', 'list-2']],
    ['a sorted file', () => sortedFilesIn(directory).slice(-1)],
    ['the directory', () => ['']],
  ])('rewrites its files and stops after losing %s', async (_, names) => {
    const store = await fill()
    const hash = await hashOf(store)
    for (const name of names()) rmSync(join(directory, name), { recursive: true })
    // Once the files are deleted, a restart could lose any new write. The store must therefore stop acknowledging
    // writes, including those that are already in flight to the log.
    const late = vi.fn()
    store.write([promise(8)]).then(late, late)
    const measured = store.measure(false)
    store.write([promise(8)]).then(late, late)
    await measured
    expect(onDeleted.mock.calls).toEqual([[null]])
    await rewritten(store)
    expect(late.mock.calls).toEqual([[expect.any(RewrittenError)], [expect.any(RewrittenError)]])
    await store.close()
    await expectAll(hash)
  })

  it('rewrites its files if it is closed before it has detected the deletion', async () => {
    const store = await fill()
    const hash = await hashOf(store)
    rmSync(directory, { recursive: true })
    await store.close()
    await expectAll(hash)
  })

  it('detects the loss of a segment that is needed only for the next startup', async () => {
    const store = await openDiskStore(directory, { onDeleted, carryOver, firstSegmentBytes: 4096, segmentBytes: 4096 })
    await store.write([{ type: 'identity', id: IDENTITY }])
    const segment = (number: number) => join(directory, `journal-${number}`)
    for (let slot = 1; !existsSync(segment(3)); slot++) await store.write([merge(slot, { entries: { a: 'A' } })])
    rmSync(segment(1))
    await store.measure(false)
    expect(onDeleted.mock.calls).toEqual([[null]])
    await rewritten(store)
    await store.close()
  })

  it.each([
    ['all files', ''],
    ['the log', 'journal-'],
    ['the sorted files', 'sorted-'],
  ])('reopens intact or not at all if killed at any point after losing %s', async (_, prefix) => {
    const store = await fill()
    const hash = await hashOf(store)
    for (const name of readdirSync(directory)) if (name.startsWith(prefix)) rmSync(join(directory, name))
    const states = new Map<string, string>()
    const end = rewritten(store)
    const look = () => {
      const names = readdirSync(directory, { recursive: true }).map(String)
      const state = names
        .sort()
        .map((name) => `${name} ${statSync(join(directory, name)).size > 0}`)
        .join(' ')
      if (states.has(state)) return
      const copy = join(parent, `killed-${states.size}`)
      states.set(state, copy)
      cpSync(directory, copy, { recursive: true, filter: isNotLockFile })
    }
    for (let isOver = false; !isOver; ) {
      look()
      isOver = await Promise.race([end.then(() => true), new Promise<false>((resolve) => setImmediate(resolve, false))])
    }
    look()
    await store.close()
    const found: string[] = []
    for (directory of states.values()) {
      found.push(
        await expectAll(hash).then(
          () => 'whole',
          (thrown: unknown) => {
            expect(thrown).toMatchObject({ code: 'corrupt' })
            return 'refused'
          },
        ),
      )
    }
    expect(found.length).toBeGreaterThan(2)
    expect([found[0], found.at(-1)]).toEqual(['refused', 'whole'])
  })

  it('keeps its data if the rewritten files are deleted before it is reopened', async () => {
    const store = await fill()
    const hash = await hashOf(store)
    rmSync(directory, { recursive: true })
    await store.measure(false)
    await rewritten(store)
    await store.close()
    rmSync(directory, { recursive: true })
    await expectAll(hash, { carryOver })
  })

  it('rewrites its files if they are deleted during the final checkpoint on close', async () => {
    const opened: OpenStorage[] = []
    const store = await fill(spied(opened))
    const hash = await hashOf(store)
    await store.write([promise(8)])
    const { tables } = opened[0] as OpenStorage
    const commit = tables.commit.bind(tables)
    vi.spyOn(tables, 'commit').mockImplementationOnce((changes, done) => {
      rmSync(directory, { recursive: true })
      commit(changes, done)
    })
    await store.close()
    await expectAll(hash)
  })

  it('retries if the disk is full during the rewrite', async () => {
    const opened: OpenStorage[] = []
    const store = await fill(spied(opened))
    const hash = await hashOf(store)
    await store.write([promise(8)])
    for (const name of readdirSync(directory)) rmSync(join(directory, name))
    const commit = vi.spyOn((opened[0] as OpenStorage).tables, 'commit')
    commit.mockImplementationOnce((_, done) => done(new Error('no room')))
    vi.useFakeTimers({ toFake: ['setTimeout'] })
    try {
      await store.measure(false)
      await vi.waitFor(
        () => expect(onDeleted.mock.calls).toEqual([[null], [expect.objectContaining({ message: 'no room' })]]),
        50_000,
      )
      vi.advanceTimersByTime(10_000)
    } finally {
      vi.useRealTimers()
    }
    await rewritten(store)
    await store.close()
    await expectAll(hash)
  })

  it('rewrites its files if they are deleted just before a commit', async () => {
    const store = await fill()
    const hash = await hashOf(store)
    await store.write([promise(8)])
    const checkpointed = store.measure(true)
    rmSync(directory, { recursive: true })
    await checkpointed
    await rewritten(store)
    await store.close()
    expect(onDeleted.mock.calls).toEqual([[null]])
    await expectAll(hash)
  })

  it('saves the open files for a salvage, and stops, if a deleted file was not open', async () => {
    const store = await fill(diskStorage(directory, { carryOver, descriptors: 2 }))
    await hashOf(store)
    rmSync(directory, { recursive: true })
    await store.measure(false)
    await expect.poll(() => store.failure?.message).toMatch(/was deleted while it was not open/)
    await store.close()
    expect(sortedFilesIn(directory)).toHaveLength(2)
    await expect(openDiskStore(directory)).rejects.toMatchObject({ code: 'corrupt' })
  })

  it('does not overwrite a new store that another process has created in the directory', async () => {
    const store = await fill()
    const hash = await hashOf(store)
    for (const name of readdirSync(directory)) rmSync(join(directory, name))
    const other = await openDiskStore(directory)
    expect(other.restored.identity).toBeNull()
    await store.measure(false)
    await vi.waitFor(() => expect(onDeleted).toHaveBeenLastCalledWith(expect.any(StoreError)), 20_000)
    await other.close()
    await store.close()
    expect(onDeleted.mock.lastCall?.[0]).toMatchObject({
      message: expect.stringContaining('the files of another node are in'),
    })
    expect(await hashOf(await openDiskStore(directory))).not.toBe(hash)
  })

  it('stops if its lock was deleted and another process has locked the directory', async () => {
    const store = await fill()
    for (const name of readdirSync(directory)) if (name.startsWith('held-by-')) rmSync(join(directory, name))
    const other = await lockDirectory(directory)
    const write = store.write([promise(8)])
    await store.measure(false)
    await expect(write).rejects.toThrow(/is in use by this process/)
    await store.close()
    await other.unlock()
  })

  it('remains readable while the files cannot be rewritten', async () => {
    const store = await fill()
    rmSync(directory, { recursive: true })
    writeFileSync(directory, 'a file in its place')
    await store.measure(false)
    await vi.waitFor(() => expect(onDeleted).toHaveBeenLastCalledWith(expect.any(StoreError)), 20_000)
    const frozen = await store.snapshot()
    expect(frozen.state()).toMatchObject({ count: 2, isComplete: true })
    frozen.release()
    const hash = await hashOf(store)
    rmSync(directory)
    await store.close()
    await expectAll(hash)
  })

  it.each([
    ['only moved', () => undefined],
    [
      'moved, and copied back',
      () => cpSync(join(parent, 'elsewhere'), directory, { recursive: true, filter: isNotLockFile }),
    ],
  ])('stops if the files were %s, so that the data is not used twice', async (_, then) => {
    const store = await fill()
    const hash = await hashOf(store)
    renameSync(directory, join(parent, 'elsewhere'))
    then()
    await expect(store.measure(false)).rejects.toThrow(/were moved out of \S+ while it ran/)
    await store.close()
    directory = join(parent, 'elsewhere')
    await expectAll(hash)
  })
})
