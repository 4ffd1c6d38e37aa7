import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { DATA_FILE } from '../directory/directory.ts'
import { openDiskStore, type Store } from '../index.ts'
import { marks, merge } from '../testing/conformance.ts'
import { PageFile } from './pages/pages.ts'
import { COPY_DIRECTORY } from './replace/replacement.ts'
import { LmdbTables } from './tables.ts'

const KEYS = 2_000
const KEPT = 'kept '.repeat(70)
const SECRET = 'secret '.repeat(50)
const NEVER = new AbortController().signal

let directory: string
let store: Store
let slot: number

const path = () => join(directory, DATA_FILE)
const keyOf = (n: number) => `key ${10_000 + n}`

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

/** Runs `act` while the next compaction is writing its copy. */
function duringCopy(act: () => void): void {
  const { append } = LmdbTables.prototype
  const spy = vi.spyOn(LmdbTables.prototype, 'append').mockImplementationOnce(function (this: LmdbTables, rows) {
    act()
    append.call(this, rows)
  })
  onTestFinished(() => spy.mockRestore())
}

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'decree-space-'))
  slot = 0
  store = await openDiskStore(directory)
  await writeEach(1, (n) => (n % 2 === 0 ? SECRET : KEPT))
  await store.measure(true)
})

afterEach(async () => {
  await store.close()
  rmSync(directory, { recursive: true })
})

it('scattered deletions lower the used space, although they free no page', async () => {
  const before = await store.measure(true)
  await writeEach(2, () => null)
  const after = await store.measure(true)
  expect(before.usedBytes - after.usedBytes).toBeGreaterThan((KEYS / 2) * SECRET.length * 0.9)
  expect(after.slackBytes).toBeGreaterThan((KEYS / 2) * SECRET.length)
})

it('the running size of the entries equals the size measured at startup, for values of any size', async () => {
  for (const step of [1, 2, 5]) {
    await writeEach(step, (n) => (n % 7 === step ? null : 'v'.repeat(n % 4 === 0 ? 1_900 + n / 4 : (n * step) % 500)))
    await write({ a: 'v'.repeat(4_050 * step), b: step === 2 ? null : 'short key' })
    await store.measure(true)
  }
  const spy = vi.spyOn(LmdbTables.prototype, 'bytes')
  onTestFinished(() => spy.mockRestore())
  const entryBytes = () => store.measure(true).then(() => (spy.mock.contexts.at(-1) as LmdbTables).entryBytes)
  const running = await entryBytes()
  expect(running).toBeGreaterThan(1_000_000)
  await store.compact(NEVER)
  expect(await entryBytes()).toBe(running)
  await reopen()
  expect(await entryBytes()).toBe(running)
})

it('compaction shrinks the file, and removes deleted values even from recent decrees', async () => {
  await writeEach(2, () => null)
  const { bytesBefore, bytesAfter } = await store.compact(NEVER)
  expect(bytesAfter).toBeLessThan(bytesBefore / 2)
  expect(statSync(path()).size).toBeLessThan(bytesBefore / 2)
  expect(readFileSync(path()).includes('secret')).toBe(false)
  await reopen()
  expect([...store.view.scan('', '')].map(([, { value }]) => value)).toEqual(Array(KEYS / 2).fill(KEPT))
})

it('compaction leaves the file of a node without data as it is', async () => {
  await store.close()
  rmSync(directory, { recursive: true })
  store = await openDiskStore(directory)
  const { ino, size } = statSync(path())
  expect(await store.compact(NEVER)).toEqual({ bytesBefore: size, bytesAfter: size })
  expect(statSync(path()).ino).toBe(ino)
})

it('writes and checkpoints that overlap a compaction lose nothing', async () => {
  let checkpointed: Promise<unknown> | undefined
  duringCopy(() => {
    checkpointed = write({ [keyOf(0)]: null, late: 'x' }).then(() => store.measure(true))
  })
  const compacting = store.compact(NEVER)
  await expect(store.compact(NEVER)).rejects.toThrow('a compaction is already in progress')
  await compacting
  await checkpointed
  await reopen()
  expect([store.view.get(keyOf(0)), store.view.get('late')?.value]).toEqual([undefined, 'x'])
  expect(store.view.rowCounts.entries).toBe(KEYS)
})

it('compaction does not drop a row that it cannot read', async () => {
  await write({ single: 'only copy' })
  await store.compact(NEVER)
  const intact = readFileSync(path())
  writeFileSync(path(), intact.toString('latin1').replaceAll('only copy', 'lost copy'), {
    encoding: 'latin1',
    flag: 'r+',
  })
  await expect(store.compact(NEVER)).rejects.toThrow('a row in the table entries is damaged')
})

it('compaction ignores an old version of a row in a free page, even if its checksum is the current one', async () => {
  const value = 'current value'
  const livePosition = (): number => {
    const descriptor = openSync(path(), 'r')
    onTestFinished(() => closeSync(descriptor))
    for (const row of new PageFile(descriptor, 4_096).rows('entries'))
      if (Buffer.from(row.value).includes(value)) return row.position
    throw new Error('the row is not in the file')
  }
  const pageOf = (position: number) => Math.floor(position / 4_096)
  await write({ row: value })
  // Each write moves the row's page. Of several matching rows, the last one in the file would win.
  for (let moves = 0; ; moves += 1) {
    expect(moves).toBeLessThan(50)
    store.checkpointer.overlay.forgetDecrees()
    await write({ 'row neighbour': String(moves) }).then(() => store.measure(true))
    if (pageOf(readFileSync(path()).lastIndexOf(value)) > pageOf(livePosition())) break
  }
  // Adding the CRC's polynomial changes the value, but not its checksum.
  const bytes = readFileSync(path())
  const stale = bytes.subarray(bytes.lastIndexOf(value))
  for (const [n, bits] of [0x41, 0x06, 0x71, 0xdb, 0x01].entries()) stale.writeUInt8(stale.readUInt8(n) ^ bits, n)
  writeFileSync(path(), bytes, { flag: 'r+' })

  await store.compact(NEVER)
  await reopen()
  expect(store.view.get('row')?.value).toBe(value)
})

it('a measurement does not wait for a compaction', async () => {
  const finished: string[] = []
  let measuring: Promise<unknown> | undefined
  duringCopy(() => {
    const writing = write({ late: 'x' })
    measuring = Promise.all([writing, store.measure(true).then(() => finished.push('measurement'))])
  })
  await store.compact(NEVER).then(() => finished.push('compaction'))
  await measuring
  expect(finished).toEqual(['measurement', 'compaction'])
})

it.each(['fails', 'is cancelled', 'is interrupted by closing'])(
  'a compaction that %s keeps the old file',
  async (how) => {
    const { ino } = statSync(path())
    const cancelled = new AbortController()
    duringCopy(() => {
      if (how === 'fails') throw new Error('No space left on device')
      if (how === 'is cancelled') cancelled.abort()
      else void store.close()
    })
    await expect(store.compact(cancelled.signal)).rejects.toThrow(/No space|aborted|is closed/)
    expect([statSync(path()).ino, existsSync(join(directory, COPY_DIRECTORY))]).toEqual([ino, false])
    if (how !== 'is interrupted by closing') await write({ [keyOf(0)]: 'x' }).then(() => store.measure(true))
    await reopen()
    expect(store.view.rowCounts.entries).toBe(KEYS)
  },
)
