import { closeSync, mkdtempSync, openSync, rmSync, statSync, writeFileSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { nextTurn } from '../../../proto/util/timers.ts'
import { Random } from '../../../test/support/random.ts'
import { rounds } from '../../../test/support/rounds.ts'
import { appendChecksum } from '../checked/checksum.ts'
import { encodeEntry } from '../format/rows.ts'
import { openLmdbStore, SnapshotLimitError, type Store, unlessDamaged } from '../index.ts'
import { runToCompletion } from '../tables.ts'
import { accepted, decree, marks, merge, type PatchParts } from '../testing/conformance.ts'
import {
  changeFile,
  changeTable,
  createDataFile,
  failReads,
  flipBitIn,
  PAGE_SIZES,
  pageSizeIn,
  removeManifest,
} from '../testing/damage.ts'
import { PageFile } from './pages/pages.ts'
import { checkStructure } from './pages/structure.ts'
import { Salvage } from './repair/salvage.ts'
import { LmdbTables } from './tables.ts'

const KEYS = Array.from({ length: 400 }, (_, n) => `key-${1000 + n}`)
const textOf = (key: string): string => `${key.replace('key', 'value')}${'.'.repeat(pageBytes / 40)}`

let directory: string
let store: Store
let pageBytes: number
let slot: number
let rewrites: string[]

async function open(): Promise<void> {
  store = await openLmdbStore(directory, { onRewrite: (fault) => rewrites.push(fault), sliceRows: 1_000 })
}

/** Merges a decree and writes a checkpoint. The decree itself is not kept, so the file has one copy of each row. */
async function write(entries: NonNullable<PatchParts['entries']>): Promise<void> {
  slot += 1
  await store.write([merge(slot, { entries }), marks(slot, slot), { type: 'forget', through: slot }])
  await store.measure(true)
}

afterEach(async () => {
  await store.close()
  rmSync(directory, { recursive: true })
})

/** Returns the keys that are reported as damaged, and checks that all other keys have the right value. */
function damagedKeys(): readonly string[] {
  const check = (key: string): undefined => void expect(store.view.get(key)?.value).toBe(textOf(key))
  return KEYS.filter((key) =>
    unlessDamaged(
      () => check(key),
      () => true,
    ),
  )
}

async function scrub(): Promise<void> {
  const { integrity } = store.merged.damage
  do {
    integrity?.scrub(2 ** 20)
    await nextTurn()
  } while (integrity?.isSuspect === true || integrity?.isMending === true)
}

const sectorAt = (at: number) => [at & -512, (at & -512) + 512] as const
const pageWith = (file: Buffer, text: string): Buffer =>
  file.subarray(file.indexOf(text) & -pageBytes).subarray(0, pageBytes)
/** The keys in a leaf. Its free space, which may contain remains of other rows, is skipped. */
const keysIn = (page: Buffer): readonly string[] => KEYS.filter((key) => page.includes(key, 24 + page.readUInt16LE(22)))

/** Each function damages the file, and returns the keys whose rows it has destroyed. */
const DAMAGE: Readonly<Record<string, (file: Buffer) => readonly string[]>> = {
  'a key that is out of order': (file) => {
    const page = pageWith(file, 'value-1200')
    page.write('z', page.indexOf('key-1200'))
    return ['key-1200']
  },
  'a zeroed leaf': (file) => {
    const keys = keysIn(pageWith(file, 'value-1200'))
    pageWith(file, 'value-1200').fill(0)
    return keys
  },
  'a misplaced leaf': (file) => {
    const keys = keysIn(pageWith(file, 'value-1200'))
    pageWith(file, 'value-1300').copy(pageWith(file, 'value-1200'))
    return keys
  },
  'zeroed branch pages': (file) => {
    const size = pageSizeIn(directory)
    for (let at = 0; at < file.length; at += size) if (file.readUInt16LE(at + 18) === 1) file.fill(0, at, at + size)
    return []
  },
}

describe.each(PAGE_SIZES)('with pages of %i bytes', (size) => {
  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'decree-data-file-'))
    pageBytes = size
    slot = 0
    rewrites = []
    await createDataFile(directory, size)
    await open()
    await write(Object.fromEntries(KEYS.map((key) => [key, textOf(key)])))
  })

  describe.each(['open', 'closed'])('a data file that is damaged while it is %s', (when) => {
    it.each(Object.entries(DAMAGE))(
      'loses no other rows because of %s, and can be written again',
      async (_, damage) => {
        if (when === 'closed') await store.close()
        const destroyed = changeFile(directory, damage)
        if (when === 'closed') await open()
        expect(damagedKeys()).toEqual(expect.arrayContaining([...destroyed]))
        await scrub()
        expect(rewrites).toHaveLength(1)
        expect(damagedKeys()).toEqual(destroyed)
        await write(Object.fromEntries(destroyed.map((key) => [key, textOf(key)])))
        await store.close()
        await open()
        expect(Array.from(store.view.scan('', ''), ([key]) => key)).toEqual(KEYS)
        expect(rewrites).toHaveLength(1)
      },
    )
  })

  it('reports a row that has reverted to a valid older version, and ignores a deleted row that has returned', async () => {
    await write({ 'key-1001': 'newer', 'key-1002': null })
    await store.close()
    await changeTable(directory, 'entries', (rows) => {
      for (const key of ['key-1001', 'key-1002']) {
        const row = encodeEntry({ slot: 1, revision: 1, version: 0, value: textOf(key) })
        rows.putSync(Buffer.from(key), appendChecksum('entries', Buffer.from(key), row))
      }
    })
    await open()
    expect(() => store.view.get('key-1001')).toThrow('the entry of "key-1001"')
    expect(store.view.get('key-1002')).toBeUndefined()
  })

  it('is not rewritten because of a damaged value, and remembers the damage after a restart', async () => {
    flipBitIn(directory, 'value-1200')
    await scrub()
    await write({ other: 1n })
    await store.close()
    await open()
    expect([...store.merged.damage.rows()]).toEqual(['ekey-1200'])
    expect(rewrites).toEqual([])
  })

  it('does not replace a damaged row with a write that may be older than the row', async () => {
    slot += 1
    await write({ 'key-1200': 'from slot 3' })
    flipBitIn(directory, 'from slot 3')
    await store.write([merge(2, { entries: { 'key-1200': 'from slot 2' } })])
    expect(() => store.view.get('key-1200')).toThrow('damaged')
    await write({ 'key-1200': 'from slot 4' })
    expect(store.view.get('key-1200')?.value).toBe('from slot 4')
  })

  it('rebuilds a lost manifest from the rows, but only if they are complete', async () => {
    const loseManifest = async (): Promise<void> => {
      await store.close()
      await changeTable(directory, 'manifest', (rows) => rows.clearSync())
    }
    await loseManifest()
    await open()
    expect(damagedKeys()).toEqual([])
    await loseManifest()
    await changeTable(directory, 'entries', (rows) => rows.removeSync(Buffer.from('key-1200')))
    await expect(open()).rejects.toThrow('its rows contradict its manifest')
  })

  it('recovers from a zeroed lock file', async () => {
    expect(damagedKeys()).toEqual([])
    writeFileSync(join(directory, 'lock.mdb'), Buffer.alloc(4096), { flag: 'r+' })
    await write({ other: 1n })
    await scrub()
    expect(damagedKeys()).toEqual([])
    expect(store.view.get('other')?.value).toBe(1n)
  })

  it('reports a key in which a bit flipped before the file had a manifest', async () => {
    await store.close()
    await removeManifest(directory)
    changeFile(directory, (file) => file.write('key-1799', file.indexOf('key-1399')))
    await open()
    expect(damagedKeys()).toEqual(['key-1399'])
    expect(store.view.get('key-1799')).toBeUndefined()
  })

  it('replaces a damaged accepted decree with the identical chosen one', async () => {
    await store.write([accepted(2, decree(2)), merge(2), marks(2, 1)])
    await store.close()
    await changeTable(directory, 'journal', (rows) => rows.removeSync(Buffer.of(0)))
    await open()
    expect(store.restored.accepted?.decree).toEqual(decree(2))
  })

  it('never finds a fault in a file that only lmdb has written', async () => {
    const random = new Random(61)
    for (let round = 0; round < rounds(300, 40); round += 1) {
      const held = random.chance(0.2) ? await store.snapshot() : null
      const value = () =>
        random.chance(round % 7 === 6 ? 0.95 : 0.3) ? null : 'x'.repeat(random.pick([1, 300, 2_100, 30_000]))
      await write(
        Object.fromEntries(Array.from({ length: random.pick([1, 30, 600]) }, () => [random.pick(KEYS), value()])),
      )
      held?.release()
      const descriptor = openSync(join(directory, 'data.mdb'), 'r')
      const { fault } = runToCompletion(checkStructure(new PageFile(descriptor)))
      closeSync(descriptor)
      expect(fault).toBeNull()
    }
  })

  it('limits the number of snapshots, so that readers remain for the node itself', async () => {
    for (let count = 0; count < 100; count += 1) {
      await write({ count: BigInt(count) })
      await store.snapshot()
    }
    await expect(store.snapshot()).rejects.toThrow(SnapshotLimitError)
    expect(damagedKeys()).toEqual([])
  })

  it('keeps its rows when it is damaged again after a rewrite has changed the page size', async () => {
    for (const count of [1, 2]) {
      changeFile(directory, DAMAGE['zeroed branch pages']!)
      damagedKeys()
      await scrub()
      expect(rewrites).toHaveLength(count)
      expect(damagedKeys()).toEqual([])
      await write({ other: BigInt(count) })
    }
  })

  /** Each function receives the file and the offset of its current meta page. */
  it.each<[string, (file: Buffer, meta: number) => unknown]>([
    ['the last page is far beyond the end of the file', (file, meta) => file.writeUInt8(1, meta + 146)],
    ['the free list has a wrong number of records', (file, meta) => file.writeUInt8(0, meta + 80)],
    ['the catalog has more pages than the file', (file, meta) => file.writeUInt8(1, meta + 115)],
    [
      'the free list names a page twice',
      (file, meta) => {
        const leaf = file.readUInt32LE(meta + 88) * pageBytes
        const record = leaf + 24 + file.readUInt16LE(leaf + 22 + file.readUInt16LE(leaf + 20)) + 16
        expect(file.readUInt32LE(record)).toBeGreaterThan(1)
        file.copy(file, record + 8, record + 16, record + 24)
      },
    ],
  ])('is rewritten at startup if %s', async (_, damage) => {
    await store.close()
    changeFile(directory, (file) => damage(file, currentMeta(file)))
    await open()
    expect(rewrites).toHaveLength(1)
    expect(damagedKeys()).toEqual([])
  })

  const currentMeta = (file: Buffer): number => (file.readUInt32LE(152) > file.readUInt32LE(size + 152) ? 0 : size)
  const fileBytes = (): number => statSync(join(directory, 'data.mdb')).size
  /** Flips a bit in the current meta page. */
  const flipInHeader = (offset: number, bit: number) =>
    changeFile(directory, (file) => {
      const at = currentMeta(file) + offset
      file.writeUInt8(file.readUInt8(at) ^ bit, at)
    })

  it.each([
    ['a high bit of the last page', 146, 16],
    ['a low bit of the last page', 144, 8],
    ['the commit number', 153, 1],
    ['the root of the catalog', 136, 1],
  ])('is rewritten before the next commit if %s flips in its header', async (_, offset, bit) => {
    flipInHeader(offset, bit)
    await write({ other: 1n })
    expect(rewrites).toEqual(['has a damaged header'])
    await store.close()
    await open()
    expect(rewrites).toHaveLength(1)
    expect(damagedKeys()).toEqual([])
    expect(store.view.get('other')?.value).toBe(1n)
    expect(fileBytes()).toBeLessThan(2 ** 22)
  })

  it('is rewritten if its header is damaged while it is idle', async () => {
    flipInHeader(153, 1)
    await store.measure(false)
    await store.close()
    expect(rewrites).toEqual(['has a damaged header'])
    await open()
    expect(damagedKeys()).toEqual([])
  })

  it('finds a page that was written a terabyte beyond its end, without reading the hole', async () => {
    await store.close()
    const leaf = changeFile(directory, (file) => {
      const copy = Buffer.from(pageWith(file, 'value-1200'))
      pageWith(file, 'value-1200').fill(0)
      return copy
    })
    const descriptor = openSync(join(directory, 'data.mdb'), 'r+')
    writeSync(descriptor, leaf, 0, size, 2 ** 40)
    closeSync(descriptor)
    await open()
    expect(rewrites).toHaveLength(1)
    expect(damagedKeys()).toEqual([])
    expect(fileBytes()).toBeLessThan(2 ** 22)
  })

  it.each([1, 2])('can be salvaged without its first %i pages', async (count) => {
    await store.close()
    changeFile(directory, (file) => file.fill(0, 0, count * size))
    const salvage = await Salvage.open(directory)
    const rows = [...salvage.entries((key) => expect.unreachable(key))].flat()
    salvage.close()
    expect(rows.map(({ key }) => String(key))).toEqual(KEYS)
  })

  /** Reopens the store on a disk that cannot read the bytes that `locate` returns. */
  async function openWithBadSectors(locate: (file: Buffer) => readonly [from: number, to: number]): Promise<void> {
    await store.close()
    using _ = failReads(join(directory, 'data.mdb'), ...changeFile(directory, locate))
    await open()
  }

  it('ignores an unreadable sector in a free page', async () => {
    await write({ large: 'obsolete'.repeat(100_000) })
    await write({ large: null })
    await openWithBadSectors((file) => sectorAt(file.indexOf('obsolete'.repeat(20_000)) + 70_000))
    expect(rewrites).toEqual([])
    expect(damagedKeys()).toEqual([])
  })

  it('loses only the rows of a leaf with an unreadable sector', async () => {
    const destroyed = changeFile(directory, (file) => keysIn(pageWith(file, 'value-1200')))
    await openWithBadSectors((file) => sectorAt(file.indexOf('value-1200')))
    expect(rewrites).toHaveLength(1)
    expect(damagedKeys()).toEqual(destroyed)
  })

  it('finds an unreadable sector in a large value before lmdb does', async () => {
    await write({ large: `${'.'.repeat(200_000)}the end` })
    await openWithBadSectors((file) => sectorAt(file.indexOf('the end')))
    expect(() => store.view.get('large')).toThrow('damaged')
    expect(damagedKeys()).toEqual([])
  })

  it('keeps the file if the disk fails to read many pages', async () => {
    await write({ large: `the start${'.'.repeat(70 * size)}the end` })
    const opening = openWithBadSectors((file) => [file.indexOf('the start'), file.indexOf('the end')])
    await expect(opening).rejects.toThrow('does not read the data file reliably')
    await open()
    expect(store.view.get('large')?.slot).toBe(2)
  })

  it('keeps the file if a sector is unreadable only for a moment', async () => {
    await store.close()
    using fault = failReads(
      join(directory, 'data.mdb'),
      ...changeFile(directory, (file) => sectorAt(file.indexOf('value-1200'))),
    )
    const { append } = LmdbTables.prototype
    using _ = vi.spyOn(LmdbTables.prototype, 'append').mockImplementation(function (this: LmdbTables, rows) {
      fault[Symbol.dispose]()
      append.call(this, rows)
    })
    await expect(open()).rejects.toThrow('does not read the data file reliably')
    await open()
    expect(damagedKeys()).toEqual([])
  })

  it.each(['data.mdb', 'journal-1'])('reports an unreadable header of %s as damage', async (name) => {
    await store.close()
    using _ = failReads(join(directory, name), 0, 512)
    await expect(open()).rejects.toMatchObject({ code: 'corrupt' })
  })

  it('does not mistake a lack of memory for damage', async () => {
    await store.close()
    using _ = vi.spyOn(Buffer, 'allocUnsafeSlow').mockImplementation(() => Buffer.from(new ArrayBuffer(2 ** 52)))
    await expect(open()).rejects.toMatchObject({ code: 'unusable' })
  })
})
