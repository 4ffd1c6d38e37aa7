import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest'
import { Random } from '../../../test/support/random.ts'
import { rounds } from '../../../test/support/rounds.ts'
import { markDamaged, openLmdbStore, type Store } from '../index.ts'
import { marks, merge } from '../testing/conformance.ts'
import { createDataFile, PAGE_SIZES, pageSizeIn } from '../testing/damage.ts'

let directory: string
let store: Store
let slot: number
let model: Map<string, string>
let rewrites: (readonly [fault: string, isDamaged: boolean])[]

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-splits-'))
  slot = 0
  model = new Map()
  rewrites = []
})

afterEach(async () => {
  await store.close()
  rmSync(directory, { recursive: true })
})

async function open(): Promise<void> {
  store = await openLmdbStore(directory, { onRewrite: (...why) => rewrites.push(why) })
}

/** Writes the entries to the data file. */
async function write(entries: readonly (readonly [key: string, value: string | null])[]): Promise<void> {
  slot += 1
  await store.write([merge(slot, { entries: Object.fromEntries(entries) }), marks(slot, slot)])
  await store.measure(true)
  for (const [key, value] of entries) {
    if (value === null) model.delete(key)
    else model.set(key, value)
  }
}

async function verifyAfterRestart(): Promise<void> {
  await store.close()
  await open()
  expect([...model].filter(([key, value]) => store.view.get(key)?.value !== value)).toEqual([])
  expect([...store.view.scan('', '')]).toHaveLength(model.size)
}

/** Changes lmdb's default page size for one test. lmdb's native code also finds options that are inherited. */
function imitateMachine(pageBytes: number): void {
  Object.defineProperty(Object.prototype, 'pageSize', { value: pageBytes, writable: true, configurable: true })
  onTestFinished(() => void Reflect.deleteProperty(Object.prototype, 'pageSize'))
}

it.each([
  ...PAGE_SIZES.map((size) => ['a new', size] as const),
  ['an existing', 16_384] as const,
  ['an existing', 65_536] as const,
])(
  'stores random mixes of key and value sizes in %s file, on a machine with pages of %i bytes',
  async (file, pageBytes) => {
    const random = new Random(9806)
    imitateMachine(pageBytes)
    if (file === 'an existing') await createDataFile(directory, pageBytes)
    await open()
    for (let mix = 0; mix < rounds(60, 8); mix += 1) {
      // Splits are most uneven where a run of small rows meets a run of rows that are about a sixteenth of a page.
      const runs = Array.from({ length: 40 }, (_, run) => ({
        keyBytes: random.chance(0.85) ? 0 : random.below(1_000),
        valueBytes: run % 2 === 0 ? 0 : random.chance(0.8) ? pageBytes / 17 - 40 : random.below(pageBytes / 2),
      }))
      for (let round = 0; round < 4; round += 1) {
        await write(
          runs.flatMap(({ keyBytes, valueBytes }, run) =>
            Array.from({ length: random.below(20) }, () => {
              const key = `${mix}/${10 + run}${random.below(100)}`.padEnd(keyBytes, '.')
              return [key, random.chance(0.05) ? null : 'x'.repeat(valueBytes)] as const
            }),
          ),
        )
      }
    }
    await verifyAfterRestart()
    expect(rewrites).toEqual(file === 'a new' ? [] : [['makes lmdb fail', false]])
    expect(pageSizeIn(directory)).toBe(4096)
  },
)

it('splits a branch page in which tiny keys lie next to long ones', async () => {
  await open()
  // Each row gets its own leaf, so the branch page holds 18 tiny keys, followed by 16 keys that nearly fill it.
  const value = 'x'.repeat(1_600)
  const long = (number: number) => [`z${100 + number}`.padEnd(230, '.'), value] as const
  await write([...'abcdefghijklmnopqr'].map((key) => [key, value]))
  await write(Array.from({ length: 17 }, (_, number) => long(10 * number)))
  await write([long(51), long(52)])
  await verifyAfterRestart()
  expect(rewrites).toEqual([])
})

it.each([1, 4, 5, 6])(
  'splits branch pages with keys of %i bytes next to keys of any critical length',
  async (short) => {
    await open()
    const value = 'x'.repeat(1_600)
    // The longest key for which lmdb splits by count has 244 bytes.
    for (const length of [184, 200, 220, 230, 238, 240, 242, 244]) {
      const long = (number: number) => [`z${1_000 + number}`.padEnd(length, '.'), value] as const
      await write([...'abcdefghijklmnopqr'].map((key) => [key.repeat(short), value]))
      await write(Array.from({ length: Math.floor(3_800 / (length + 10)) + 2 }, (_, number) => long(10 * number)))
      await write([51, 52, 53, 54].map(long))
      await verifyAfterRestart()
      await write([...model.keys()].map((key) => [key, null]))
    }
    expect(rewrites).toEqual([])
  },
)

it('splits a branch page of sessions, whose names clients can choose', async () => {
  await open()
  const results = new Map([[1, Buffer.alloc(1_600)]])
  const long = (number: number) => `z${100 + number}`.padEnd(230, '.')
  const groups = [[...'abcdefghijklmnopqr'], Array.from({ length: 17 }, (_, n) => long(10 * n)), [long(51), long(52)]]
  for (const names of groups) {
    slot += 1
    const sessions = Object.fromEntries(names.map((name) => [name, { results }]))
    await store.write([merge(slot, { sessions }), marks(slot, slot)])
    await store.measure(true)
  }
  await verifyAfterRestart()
  expect(groups.flat().filter((name) => store.view.session(name) === undefined)).toEqual([])
  expect(rewrites).toEqual([])
})

it('opens a directory that 0.3.0 marked as damaged after a failed split', async () => {
  await createDataFile(directory, 16_384)
  await open()
  await write([['a', 'kept']])
  const error = 'MDB_BAD_TXN: Transaction must abort, has a child, or is invalid'
  markDamaged(directory, `the data file in ${directory}/compacted.tmp is damaged: ${error}.`)
  await verifyAfterRestart()
})
