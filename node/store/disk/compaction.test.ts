import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { openDiskStore, type Store } from '../index.ts'
import { LocalJobs } from '../sorted/jobs.ts'
import { marks, merge } from '../testing/conformance.ts'
import { destroyBlockWith, storedBytesIn } from '../testing/damage.ts'

const KEYS = 2_000
const KEPT = 'kept '.repeat(70)
const SECRET = 'secret '.repeat(50)
const NEVER = new AbortController().signal

let directory: string
let store: Store
let slot: number

const keyOf = (n: number) => `key ${10_000 + n}`
const storedBytes = () => storedBytesIn(directory)

function write(entries: Record<string, string | null>): Promise<void> {
  slot += 1
  return store.write([merge(slot, { entries }), marks(slot, slot)])
}

/** Writes every `step`-th key. */
function writeEach(step: number, valueAt: (n: number) => string | null): Promise<void> {
  return write(Object.fromEntries(Array.from({ length: KEYS / step }, (_, n) => [keyOf(step * n), valueAt(n)])))
}

async function reopen(): Promise<void> {
  await store.close()
  store = await openDiskStore(directory)
}

/** Delays the next step of a merge until `act` has finished. */
function duringMerge(act: () => unknown): void {
  const { merge } = LocalJobs.prototype
  vi.spyOn(LocalJobs.prototype, 'merge').mockImplementationOnce(async function (this: LocalJobs, ...step) {
    await act()
    return merge.apply(this, step)
  })
}

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'decree-compaction-'))
  store = await openDiskStore(directory)
  slot = 0
  await writeEach(1, (n) => (n % 2 === 0 ? SECRET : KEPT))
  await store.measure(true)
})

afterEach(async () => {
  vi.restoreAllMocks()
  await store.close()
  rmSync(directory, { recursive: true })
})

it('scattered deletions lower the used space before any merge', async () => {
  const before = await store.measure(true)
  await writeEach(2, () => null)
  await store.write([{ type: 'forget', through: slot }])
  const after = await store.measure(true)
  expect(after.usedBytes).toBeLessThan(0.55 * before.usedBytes)
  expect(after.garbageBytes).toBeGreaterThan(0.45 * before.usedBytes)
})

it('compaction shrinks the files, and removes deleted values even from recent decrees', async () => {
  await writeEach(2, () => null)
  const { bytesBefore, bytesAfter } = await store.compact(NEVER)
  expect(bytesAfter).toBeLessThan(bytesBefore / 2)
  expect(storedBytes().length).toBeLessThan(bytesBefore / 2)
  expect(storedBytes().includes('secret')).toBe(false)
  await reopen()
  expect([...store.view.scan('', '')].map(([, { value }]) => value)).toEqual(Array(KEYS / 2).fill(KEPT))
})

it('writes and checkpoints continue during a compaction', async () => {
  duringMerge(() => write({ [keyOf(0)]: null, late: 'x' }).then(() => store.measure(true)))
  const compacting = store.compact(NEVER)
  await expect(store.compact(NEVER)).rejects.toThrow('a compaction is already in progress')
  await compacting
  await reopen()
  expect([store.view.get(keyOf(0)), store.view.get('late')?.value]).toEqual([undefined, 'x'])
  expect(store.view.rowCounts.entries).toBe(KEYS)
})

it('compaction does not drop a block that it cannot read', async () => {
  destroyBlockWith(directory, 'secret')
  await expect(store.compact(NEVER)).rejects.toThrow('is damaged')
  await reopen().then(
    () => expect(() => store.view.get(keyOf(0))).toThrow('is damaged'),
    (error: unknown) => expect(error).toMatchObject({ code: 'corrupt' }),
  )
})

it.each(['fails', 'is cancelled', 'is interrupted by closing'])('a compaction that %s loses nothing', async (how) => {
  const cancelled = new AbortController()
  duringMerge(() => {
    if (how === 'fails') throw Object.assign(new Error('No space left on device'), { syscall: 'write' })
    if (how === 'is cancelled') cancelled.abort()
    else void store.close()
  })
  await expect(store.compact(cancelled.signal)).rejects.toThrow(/No space|aborted|is closed/)
  if (how !== 'is interrupted by closing') await write({ [keyOf(0)]: 'x' }).then(() => store.measure(true))
  await reopen()
  expect(store.view.rowCounts.entries).toBe(KEYS)
})
