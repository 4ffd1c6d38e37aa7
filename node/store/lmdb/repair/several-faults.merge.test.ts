import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type Region, tableRegions } from '../../../../test/damage/regions.ts'
import { Random } from '../../../../test/support/random.ts'
import { rounds, SEED } from '../../../../test/support/rounds.ts'
import type { FileTable } from '../../checked/checksum.ts'
import { openLmdbStore, unlessDamaged } from '../../index.ts'
import { marks, merge } from '../../testing/conformance.ts'
import { changeFile, changeTable, flipBitIn } from '../../testing/damage.ts'
import { PAGE_BYTES } from '../pages/meta.ts'

// The keys form zones, which are so large that faults in the middle of different zones share no page or block.
const ZONES = 4
const ZONE_KEYS = 400
const keyOf = (n: number): string => `key-${10_000 + n}`.padEnd(80, '.')
const NUMBERS = Array.from({ length: ZONES * ZONE_KEYS }, (_, n) => n)
/** The second checkpoint adds, deletes and changes keys throughout the store. */
const VERSIONS = [
  (n: number) => (n % 4 === 0 ? null : `old ${n}`),
  (n: number) => [`new ${n}`, null, `new ${n}`, `old ${n}`][n % 4]!,
]

const root = mkdtempSync(join(tmpdir(), 'decree-faults-'))
const original = join(root, 'original')
const directory = join(root, 'damaged')
const oldRows = new Map<FileTable, { key: Uint8Array; value: Uint8Array }[]>()

beforeAll(async () => {
  for (const [index, version] of VERSIONS.entries()) {
    const store = await openLmdbStore(original)
    const slot = index + 1
    const entries = Object.fromEntries(NUMBERS.map((n) => [keyOf(n), version(n)]))
    await store.write([merge(slot, { entries }), marks(slot, slot), { type: 'forget', through: slot }])
    await store.close()
    if (index === 0) {
      for (const table of ['entries', 'manifest'] as const)
        await changeTable(original, table, (rows) => oldRows.set(table, [...rows.getRange()]))
    }
  }
})
afterAll(() => rmSync(root, { recursive: true }))

function reset(): void {
  rmSync(directory, { recursive: true, force: true })
  cpSync(original, directory, { recursive: true })
}

const isAtOrBefore = (key: Uint8Array, n: number) =>
  String(key).includes('key-') && String(key).slice(String(key).indexOf('key-')) <= keyOf(n)

function revert(table: FileTable, n: number): Promise<void> {
  const { key, value } = oldRows.get(table)!.findLast((row) => isAtOrBefore(row.key, n))!
  return changeTable(directory, table, (rows) => rows.putSync(key, value))
}

type Fault = readonly [how: 'flip' | 'zero' | 'zero branches' | 'revert', table: 'entries' | 'manifest', n: number]

async function inject(faults: readonly Fault[]): Promise<void> {
  reset()
  for (const [how, table, n] of faults) if (how === 'revert') await revert(table, n)
  const intact = readFileSync(join(directory, 'data.mdb'))
  const regions = tableRegions(new Map([['data.mdb', intact]]))
  changeFile(directory, (file) => {
    const zero = ({ start }: Region) => file.subarray(start & -PAGE_BYTES).fill(0, 0, PAGE_BYTES)
    for (const [how, table, n] of faults) {
      const parts = (name: string) => regions.filter((region) => region.table === table && region.part === name)
      const key = parts('key').findLast(({ start, end }) => isAtOrBefore(intact.subarray(start, end), n))!
      if (how === 'flip') file.writeUInt8(intact.readUInt8(key.end + 1) ^ 1, key.end + 1)
      if (how === 'zero') zero(key)
      if (how === 'zero branches') parts('branch').forEach(zero)
    }
  })
}

/** Opens the store, checks that no read returns a wrong result, and returns the numbers of the damaged keys. */
async function damagedKeys(): Promise<readonly number[]> {
  const store = await openLmdbStore(directory)
  try {
    const values = NUMBERS.map((n) =>
      unlessDamaged(
        () => store.view.get(keyOf(n))?.value ?? null,
        () => undefined,
      ),
    )
    expect(NUMBERS.filter((n) => values[n] !== undefined && values[n] !== VERSIONS[1]!(n))).toEqual([])
    expect(store.view.rowCounts.entries).toBe(0.75 * NUMBERS.length)
    await store.write([marks(2, 2)])
    return NUMBERS.filter((n) => values[n] === undefined)
  } finally {
    await store.close()
  }
}

it('starts with faults in several places, and loses only the rows that they have hit', async () => {
  const random = new Random(SEED)
  for (let round = 0; round < rounds(200, 12); round += 1) {
    const faults = random.shuffled([0, 1, 2, 3]).map((zone, index): Fault => {
      const how = random.pick(index < 2 ? (['flip', 'zero', 'revert'] as const) : (['flip', 'zero'] as const))
      return [how, index % 2 === 0 ? 'manifest' : 'entries', ZONE_KEYS * zone + random.between(150, 250)]
    })
    await inject(faults)
    const damaged = await damagedKeys()
    const isHit = (key: number) => faults.some(([, table, n]) => table === 'entries' && Math.abs(n - key) < 60)
    expect(
      damaged.filter((key) => !isHit(key)),
      faults.join(' '),
    ).toEqual([])
    expect(await damagedKeys(), faults.join(' ')).toEqual(damaged)
  }
})

it.each<[string, Fault[]]>([
  ['the branches of the manifest', [['zero branches', 'manifest', 100]]],
  [
    'a block and the branches above its rows',
    [
      ['flip', 'manifest', 100],
      ['zero branches', 'entries', 100],
    ],
  ],
])('starts without %s, although a row is damaged too', async (_, faults) => {
  await inject(faults)
  flipBitIn(directory, 'new 1000')
  expect(await damagedKeys()).toEqual([1_000])
})

it('starts with a flipped bit in the summary, although a row is damaged too', async () => {
  reset()
  flipBitIn(directory, ` ${0.75 * NUMBERS.length} 0 `)
  flipBitIn(directory, 'new 1000')
  expect(await damagedKeys()).toEqual([1_000])
})

it('does not start if a block and one of its own rows are damaged, because a key would be unknown', async () => {
  await inject([
    ['flip', 'manifest', 1_000],
    ['flip', 'entries', 1_000],
  ])
  await expect(damagedKeys()).rejects.toThrow('its rows contradict its manifest')
})
