import {
  chownSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { Random } from '../../../test/support/random.ts'
import { rounds, SEED } from '../../../test/support/rounds.ts'
import {
  type DiskStoreOptions,
  hashState,
  LostEntryError,
  openDiskStore,
  Salvage,
  type Store,
  textOf,
} from '../index.ts'
import { stubFile } from '../lmdb/stub.ts'
import { Loader } from '../sorted/loader.ts'
import { TABLES } from '../tables.ts'
import { CONFIG, hashOf, marks, merge, NODE, type PatchParts } from '../testing/conformance.ts'
import { changeFile, withTables } from '../testing/damage.ts'
import { type OldFormat, toOldFormat, withLmdb } from '../testing/old-store.ts'

const NOTHING = new Uint8Array()
const LATEST: OldFormat = { release: '0.9.0' }
const ENTRIES = Object.fromEntries(Array.from({ length: 300 }, (_, n) => [`key ${n}`, `value ${n} `.repeat(n % 50)]))

let parent: string
let directory: string

beforeEach(() => {
  parent = mkdtempSync(join(tmpdir(), 'decree-conversion-'))
  directory = join(parent, 'data')
})

afterEach(() => {
  vi.restoreAllMocks()
  rmSync(parent, { recursive: true })
})

const dataFile = () => join(directory, 'data.mdb')
const filesOf = () =>
  Object.fromEntries(readdirSync(directory).map((name) => [name, crc32(readFileSync(join(directory, name)))]))
const allRows = () =>
  withTables(directory, (tables) =>
    TABLES.filter((table) => table !== 'state').map((table) =>
      Array.from(tables.scan(table, NOTHING, NOTHING), ({ key, value }) => `${textOf(key)} ${crc32(value)}`),
    ),
  )

async function withStore<T>(use: (store: Store) => T | Promise<T>, options?: Partial<DiskStoreOptions>): Promise<T> {
  const store = await openDiskStore(directory, options)
  try {
    return await use(store)
  } finally {
    await store.close()
  }
}

/** Creates a store whose log continues after its checkpoint. Returns the hash of its data. */
async function fill(format: OldFormat, patches: readonly PatchParts[] = [{ entries: ENTRIES }]): Promise<string> {
  const writes = patches.map((patch, index) => merge(index + 1, patch))
  await withStore((store) =>
    store.write([
      { type: 'identity', id: NODE },
      ...writes,
      marks(writes.length),
      { type: 'forget', through: writes.length },
    ]),
  )
  const late = [merge(writes.length + 1, { entries: { late: 'only in the log' } }), marks(writes.length + 1)]
  await withStore((store) => store.write(late), { checkpointsOnClose: false })
  const original = directory
  directory = mkdtempSync(join(parent, 'reference-'))
  cpSync(original, directory, { recursive: true })
  const hash = await withStore(hashOf)
  directory = original
  await toOldFormat(directory, format)
  return hash
}

async function expectRejected(message: RegExp, code = 'corrupt'): Promise<void> {
  const before = filesOf()
  await expect(openDiskStore(directory)).rejects.toMatchObject({ code, message: expect.stringMatching(message) })
  expect(filesOf()).toEqual(before)
}

it.each<OldFormat['release']>(['0.1.0', '0.2.0', '0.9.0'])(
  'keeps every row of random stores of %s',
  async (release) => {
    const random = new Random(SEED).stream(release)
    for (let round = 0; round < rounds(40, 2); round += 1) {
      directory = join(parent, `round-${round}`)
      // Short keys and NULs matter, because padding changes their order.
      const drawKey = () => Array.from({ length: random.between(1, 12) }, () => random.pick([...'\0\0\0aü'])).join('')
      const drawValue = () => random.pick([null, 1n, 'small', 'large '.repeat(random.pick([1, 300, 700, 12_000]))])
      const drawPatch = (slot: number): PatchParts => ({
        entries: Object.fromEntries(
          Array.from({ length: random.pick([5, 100]) }, () => {
            const value = drawValue()
            const expiresMs = value !== null && release !== '0.1.0' && random.chance(0.2) ? { expiresMs: 2 ** 42 } : {}
            return [drawKey(), { revision: slot, version: 0, value, ...expiresMs }]
          }),
        ),
        sessions: { [`s${random.below(3)}`]: { dropped: random.chance(0.3) } },
      })
      const writes = [1, 2, 3, 4].map((slot) => merge(slot, drawPatch(slot)))
      await withStore((store) => store.write([...writes, marks(4)]))
      const expected = await allRows()
      const isPadded = (key: Uint8Array) => release === '0.9.0' && crc32(key, round) % 3 > 0
      await toOldFormat(directory, { release, pageBytes: random.pick([4096, 16_384, 65_536]), isPadded })
      await withStore(({ restored }) => expect(restored.marks.complete).toBe(4))
      expect(await allRows()).toEqual(expected)
    }
  },
)

it('replays the log, reports its progress, removes the old files, and happens only once', async () => {
  const hash = await fill(LATEST)
  await mkdir(join(directory, 'compacted.tmp'))
  for (const name of ['compacted.tmp/data.mdb', 'unfinished-runs']) writeFileSync(join(directory, name), 'left over')
  const onConversion = vi.fn()
  for (const _ of [1, 2]) expect(await withStore(hashOf, { onConversion })).toBe(hash)
  expect(onConversion.mock.calls).toEqual([[0]])
  expect(readdirSync(directory).filter((name) => !/^(journal|list|sorted)-/.test(name))).toEqual(['data.mdb'])
  expect(readFileSync(dataFile()).equals(stubFile())).toBe(true)
})

it('leaves a directory that opens if it is killed at any point, even if the old release has run in between', async () => {
  const hash = await fill(LATEST)
  const states = new Map<string, string>()
  const look = (): void => {
    const state = readdirSync(directory).sort().join(' ')
    if (states.has(state)) return
    states.set(state, join(parent, `killed-${states.size}`))
    cpSync(directory, states.get(state)!, { recursive: true, filter: (path) => !path.includes('held-by-') })
  }
  const opening = openDiskStore(directory)
  while (await Promise.race([opening.then(() => false), new Promise((resolve) => setImmediate(resolve, true))])) look()
  await (await opening).close()
  const unfinished = [...states].filter(([state]) => state.includes('converting.tmp') && state.includes('sorted-'))
  expect(unfinished.length).toBeGreaterThan(1)
  const advanced = join(parent, 'advanced')
  cpSync(unfinished.at(-1)![1], advanced, { recursive: true })
  for (directory of states.values()) expect(await withStore(hashOf)).toBe(hash)

  directory = join(parent, 'newer')
  const newer = await fill(LATEST, [{ entries: { other: 'data' } }])
  cpSync(directory, advanced, { recursive: true })
  directory = advanced
  expect(await withStore(hashOf)).toBe(newer)
})

it('changes nothing if a write fails, or if the copy differs from the source', async () => {
  const hash = await fill(LATEST)
  vi.spyOn(Loader.prototype, 'finish').mockRejectedValueOnce(new Error('ENOSPC'))
  await expectRejected(/cannot be converted, and is unchanged: ENOSPC/, 'unusable')
  const { add } = Loader.prototype
  vi.spyOn(Loader.prototype, 'add').mockImplementationOnce(function (this: Loader, rows) {
    return add.call(this, [...rows].toSpliced(100, 1))
  })
  await expectRejected(/the new files differ from the old one/, 'unusable')
  expect(await withStore(hashOf)).toBe(hash)
})

it('rejects a data file that is a symbolic link', async () => {
  await fill(LATEST)
  renameSync(join(directory, 'data.mdb'), `${directory}.mdb`)
  symlinkSync(`${directory}.mdb`, join(directory, 'data.mdb'))
  await expect(withStore(hashOf)).rejects.toThrow('is a symbolic link')
})

it('keeps the owner of the files, even if root runs it', async () => {
  await fill(LATEST)
  const owner = process.getuid?.() || 1234
  for (const name of readdirSync(directory)) chownSync(join(directory, name), owner, -1)
  await withStore(async (store) => {
    await store.write([merge(3, { entries: { large: 'x'.repeat(600_000) } }), marks(3)])
    await store.measure(true)
  })
  expect(readdirSync(directory)).toEqual(expect.arrayContaining(['ballast', 'journal-2']))
  expect(readdirSync(directory).filter((name) => statSync(join(directory, name)).uid !== owner)).toEqual([])
})

it('rejects an old data file that was copied into a converted directory', async () => {
  await fill(LATEST)
  const old = readFileSync(dataFile())
  await withStore(hashOf)
  writeFileSync(dataFile(), old)
  await expectRejected(/contains the data of two releases/, 'unusable')
})

describe('a damaged source', () => {
  const garble = (text: string) =>
    changeFile(dataFile(), (bytes) => bytes.fill('#', bytes.indexOf(text), bytes.indexOf(text) + 1))
  const key = Buffer.from('key 77')

  it.each<[string, OldFormat, () => unknown]>([
    ['a changed value', LATEST, () => garble('value 77 ')],
    ['a changed value, without a manifest', { release: '0.2.0' }, () => garble('value 77 ')],
    ['a missing row', LATEST, () => withLmdb(directory, 4096, (tableOf) => tableOf('entries').removeSync(key))],
    [
      'no state',
      LATEST,
      () => withLmdb(directory, 4096, (tableOf) => tableOf('state').removeSync(Buffer.from('state'))),
    ],
    ['a zeroed header', LATEST, () => changeFile(dataFile(), (bytes) => bytes.fill(0, 4096, 8192))],
    ['a missing end', { release: '0.1.0' }, () => truncateSync(dataFile(), 40_000)],
  ])('with %s is left unchanged, with advice', async (_, format, damage) => {
    await fill(format)
    await damage()
    await expectRejected(/release 0\.9\.0 can try to repair it/)
  })

  it('with a damaged log is left unchanged', async () => {
    await fill(LATEST)
    rmSync(join(directory, 'journal-1'))
    await expectRejected(/lacks segment 1/)
  })

  it('is recognized by the digest of 0.2.0', async () => {
    const hash = await fill({ release: '0.1.0' })
    const bytes = readFileSync(dataFile())
    const digest = Buffer.alloc(16)
    digest.writeUInt32LE(bytes.length)
    digest.writeUInt32LE(crc32(bytes), 8)
    digest.writeUInt32LE(crc32(digest.subarray(0, 12)), 12)
    await mkdir(join(directory, 'compacted.tmp'))
    writeFileSync(join(directory, 'compacted.tmp/digest'), digest)
    garble('value 77 ')
    await expect(openDiskStore(directory)).rejects.toThrow('it has changed since the node was stopped')
    writeFileSync(dataFile(), bytes)
    expect(await withStore(hashOf)).toBe(hash)
    expect(existsSync(join(directory, 'compacted.tmp'))).toBe(false)
  })

  it('never converts to other data, whichever page is damaged', async () => {
    const random = new Random(SEED)
    const hash = await fill(LATEST)
    const original = directory
    const outcomes = new Set<string>()
    for (let round = 0; round < rounds(400, 15); round += 1) {
      directory = join(parent, `round-${round}`)
      cpSync(original, directory, { recursive: true })
      changeFile(dataFile(), (bytes) => {
        const [page, other] = [0, 1].map(() => 4096 * random.below(bytes.length / 4096)) as [number, number]
        const at = page + random.pick([random.below(64), random.below(4096)])
        const how = random.below(3)
        if (how === 0) bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random.below(8)), at)
        else if (how === 1) bytes.fill(0, page, page + 4096)
        else bytes.copy(bytes, page, other, other + 4096)
      })
      outcomes.add(await withStore(hashOf).catch(({ code }) => code))
      rmSync(directory, { recursive: true })
    }
    expect(outcomes).toEqual(new Set([hash, 'corrupt']))
  })

  it('can be salvaged', async () => {
    await fill(LATEST)
    garble('value 77 ')
    const salvage = await Salvage.open(directory)
    const keys = [...salvage.entries(() => undefined)].flat().map((row) => textOf(row.key))
    salvage.close()
    expect(keys).toEqual([...Object.keys(ENTRIES).filter((name) => name !== 'key 77'), 'late'].sort())
    expect([...salvage.warnings]).toEqual([expect.stringContaining('release 0.9.0 may save more')])
  })

  it('keeps a single node’s lost entry as an error until it is replaced', async () => {
    await fill({ ...LATEST, damaged: ['ekey 77', 'ekey 78'] })
    garble('value 77 ')
    for (const _ of [1, 2]) {
      await withStore(
        async (store) => {
          expect([...store.merged.lostKeys]).toEqual(['key 77'])
          expect(() => store.view.get('key 77')).toThrow(LostEntryError)
          expect(() => [...store.view.scan('key 7', '')]).toThrow(LostEntryError)
          expect(() => [...store.merged.entries('key 7', '')]).toThrow(LostEntryError)
          await expect(store.chunk(0, '', 2 ** 20)).rejects.toThrow(LostEntryError)
          await expect(hashState(store)).rejects.toThrow(LostEntryError)
          expect(await store.offerFile()).toBeNull()
          // The release could not read this entry either, but it is intact.
          expect(store.view.get('key 78')?.value).toBe(ENTRIES['key 78'])
        },
        { offeredBytesMin: 0 },
      )
    }
    await withStore((store) => store.write([merge(3, { entries: { 'key 77': 'new' } }), marks(3)]))
    await withStore(({ view, merged }) => expect([view.get('key 77')?.value, merged.lostKeys.size]).toEqual(['new', 0]))
  })

  it('is rejected if another member may have a copy of a damaged entry, or if a session is damaged', async () => {
    const members = [{ id: '0000000000000042', address: '127.0.0.2:1' }, ...CONFIG.members]
    await withStore((store) => store.write([{ type: 'formed', config: { ...CONFIG, version: 2, members } }]))
    await fill({ ...LATEST, damaged: ['ekey 77'] })
    garble('value 77 ')
    await expectRejected(/has damaged records, such as "key 77"; run the previous release/)
    directory = join(parent, 'single')
    await fill({ ...LATEST, damaged: ['ss1'] }, [{ sessions: { s1: {} } }])
    await expectRejected(/has damaged records, such as "s1"/)
  })
})
