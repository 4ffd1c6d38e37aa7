import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from 'lmdb'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { State } from '../../../proto/gen/decree/v1/record.ts'
import { ACCESS_KEY } from '../../access/index.ts'
import { appendChecksum } from '../checked/checksum.ts'
import { encodePatch, hashState, openDiskStore, StoreError } from '../index.ts'
import type { Table } from '../tables.ts'
import { changeFile, removeManifest } from '../testing/damage.ts'
import { decodeHead, encodeHead } from '../wal/frame.ts'
import { paddedKey } from './pages/padding.ts'

const CONFIG = { cluster: 'c0ffee', version: 1, members: [{ id: '0123456789abcdef', address: '127.0.0.1:1' }] }
const BINARY = { encoding: 'binary', keyEncoding: 'binary' } as const

describe('a data directory', () => {
  let parent: string
  let directory: string

  beforeEach(() => {
    parent = mkdtempSync(join(tmpdir(), 'decree-lmdb-'))
    directory = join(parent, 'data')
  })

  afterEach(() => {
    rmSync(parent, { recursive: true, force: true })
  })

  /** Creates a store with one key and one session. */
  async function fill(): Promise<void> {
    const store = await openDiskStore(directory)
    const body = encodePatch({
      revision: 1,
      timeMs: 1,
      entries: new Map([['a', { revision: 1, version: 0, value: 'A'.repeat(20_000) }]]),
      sessions: new Map([['s1', { dropped: false, acked: 1, results: new Map() }]]),
    })
    await store.write([
      { type: 'merge', slot: 1, decree: { header: { config: CONFIG, collectable: 0, count: 1 }, body } },
    ])
    await store.close()
  }

  /** Changes a row while the store is closed. */
  async function tamper(table: Table, key: Uint8Array, value: Uint8Array, sealed = appendChecksum(table, key, value)) {
    const root = open({ path: directory, noSubdir: false, overlappingSync: false, ...BINARY })
    await root.openDB<Uint8Array, Uint8Array>(table, BINARY).put(paddedKey(table, key), sealed)
    await root.close()
  }

  async function rejection(): Promise<StoreError> {
    const thrown: unknown = await openDiskStore(directory).then(
      () => null,
      (error: unknown) => error,
    )
    expect(thrown).toBeInstanceOf(StoreError)
    const error = thrown as StoreError
    // The message is one sentence that names the directory.
    expect(error.message).toContain(directory)
    expect(error.message).toMatch(/^[^\n]+\.$/)
    return error
  }

  it('is created with its parents, and leaves no lock behind when closed', async () => {
    directory = join(directory, 'deep', 'er')
    await fill()
    expect(readdirSync(directory).sort()).toEqual(['data.mdb', 'journal-1', 'journal-synced', 'lock.mdb'])
  })

  it('makes its files private even if the directory is public, including files from older versions', async () => {
    const open = () =>
      readdirSync(directory).filter((name) => {
        const file = statSync(join(directory, name))
        return !file.isSocket() && (file.mode & 0o077) !== 0
      })
    mkdirSync(directory, { mode: 0o755 })
    await fill()
    expect(open()).toEqual([])
    for (const name of readdirSync(directory)) chmodSync(join(directory, name), 0o755)
    writeFileSync(join(directory, 'notes'), 'of somebody else', { mode: 0o644 })
    const store = await openDiskStore(directory)
    expect(open()).toEqual(['notes'])
    await store.close()
    expect(open()).toEqual(['notes'])
  })

  it('can have a path that is too long for a socket address', async () => {
    directory = join(directory, 'long'.repeat(40), 'er'.repeat(50))
    const store = await openDiskStore(directory)
    expect((await rejection()).code).toBe('locked')
    await store.close()
  })

  it('is opened by at most one of several concurrent attempts', async () => {
    const attempts = await Promise.allSettled(Array.from({ length: 5 }, () => openDiskStore(directory)))
    const opened = attempts.filter((attempt) => attempt.status === 'fulfilled')
    expect(opened.length).toBeLessThanOrEqual(1)
    for (const attempt of attempts) {
      if (attempt.status === 'rejected') expect(attempt.reason).toMatchObject({ code: 'locked' })
      else await attempt.value.close()
    }
    await fill()
  })

  it('switches to a format that older versions reject once it contains an access token', async () => {
    const format = async (): Promise<number> => {
      const root = open({ path: directory, noSubdir: false, overlappingSync: false, ...BINARY })
      const row = root.openDB<Uint8Array, Uint8Array>('state', BINARY).get(Buffer.from('state'))
      await root.close()
      return State.decode(row ?? new Uint8Array()).format
    }
    await (await openDiskStore(directory)).close()
    expect(await format()).toBe(4)
    const store = await openDiskStore(directory)
    expect(store.view.features.has('tokens')).toBe(false)
    const entries = new Map([[ACCESS_KEY, { revision: 2, version: 0, value: [] }]])
    const body = encodePatch({ revision: 2, timeMs: 2, entries, sessions: new Map() })
    await store.write([
      { type: 'merge', slot: 2, decree: { header: { config: CONFIG, collectable: 0, count: 1 }, body } },
    ])
    await store.close()
    expect(await format()).toBe(6)
    const again = await openDiskStore(directory)
    expect(again.view.features).toEqual(new Set(['tokens']))
    await again.close()
  })

  it('is rejected with both format numbers if a newer version wrote it', async () => {
    await fill()
    await tamper(
      'state',
      Buffer.from('state'),
      State.encode({ ...State.decode(new Uint8Array()), format: 16 }).finish(),
    )
    const error = await rejection()
    expect(error.code).toBe('newer_format')
    expect(error.message).toMatch(/format 16.* formats up to 15/)
  })

  it('is rejected if the state record is corrupt', async () => {
    await fill()
    await tamper('state', Buffer.from('state'), Buffer.from([0xff, 0xff, 0xff]))
    expect((await rejection()).code).toBe('corrupt')
    expect((await rejection()).code).toBe('corrupt')
  })

  it('opens without a chosen decree whose record is corrupt', async () => {
    await fill()
    await tamper('journal', Buffer.from([0, 0, 0, 0, 0, 0, 0, 1]), Buffer.from([0xff, 0xff, 0xff]))
    const store = await openDiskStore(directory)
    expect(store.restored.recent).toEqual([])
    expect(store.view.get('a')?.slot).toBe(1)
    await store.close()
  })

  it('is rejected if the accepted decree is missing from the journal', async () => {
    await fill()
    const ballot = { counter: 1, node: '0123456789abcdef' }
    const accepted = { ballot, slot: 9, origin: ballot }
    const log = { segment: 1, offset: 4096, sequence: 0 }
    const state = {
      ...State.decode(new Uint8Array()),
      format: 4,
      promised: ballot,
      accepted,
      log,
      store: Buffer.alloc(16),
    }
    await tamper('state', Buffer.from('state'), State.encode(state).finish())
    await removeManifest(directory)
    expect((await rejection()).message).toContain('slot 9')
  })

  it('reports a corrupt entry or session when it is read', async () => {
    await fill()
    await tamper('entries', Buffer.from('a'), Buffer.from([0xff, 0xff, 0xff]))
    await tamper('sessions', Buffer.from('s1'), Buffer.from([0xff, 0xff, 0xff]))
    const store = await openDiskStore(directory)
    expect(() => store.view.get('a')).toThrow(StoreError)
    expect(() => store.view.get('a')).toThrow(/entry of "a"/)
    expect(() => store.view.session('s1')).toThrow(/session s1/)
    await expect(hashState(store)).rejects.toMatchObject({ code: 'corrupt' })
    await expect(store.chunk(0, '', 100)).rejects.toMatchObject({ code: 'corrupt' })
    await store.close()
  })

  it('reports an entry that was altered on disk, and ignores rows that it never wrote', async () => {
    await fill()
    const root = open({ path: directory, noSubdir: false, overlappingSync: false, ...BINARY })
    const entries = root.openDB<Uint8Array, Uint8Array>('entries', BINARY)
    const row = Buffer.from(entries.get(paddedKey('entries', Buffer.from('a'))) ?? [])
    await entries.put(Buffer.from('b'), row)
    await entries.put(paddedKey('entries', Buffer.from('a')), Buffer.from(row).fill('B', 100, 101))
    await entries.put(Buffer.from('c'), Buffer.from([1, 2, 3]))
    await root.close()
    const store = await openDiskStore(directory)
    const message = `the record of the entry of "a" in ${directory} is damaged.`
    expect(() => store.view.get('a')).toThrow(message)
    expect(() => [...store.view.scan('', '')]).toThrow(message)
    expect(store.view.get('b')).toBeUndefined()
    expect([...store.view.scan('', 'b')]).toEqual([])
    await store.close()
  })

  it('is rejected if a table is missing', async () => {
    await fill()
    const root = open({ path: directory, noSubdir: false, overlappingSync: false, ...BINARY })
    await root.openDB('entries', BINARY).drop()
    await root.close()
    expect((await rejection()).message).toMatch(/lacks the table entries/)
    expect((await rejection()).code).toBe('corrupt')
  })

  it.each([0, 100, 5_000, 12_288, 40_000])('is rejected if its data file is truncated to %i bytes', async (size) => {
    await fill()
    const file = join(directory, 'data.mdb')
    truncateSync(file, size)
    expect((await rejection()).code).toBe('corrupt')
  })

  it('can have fewer pages than lmdb reports, as long as no used page is missing', async () => {
    await fill()
    changeFile(directory, (bytes) => {
      for (const lastPageAt of [144, 4096 + 144]) bytes.writeUInt32LE(bytes.length / 4096, lastPageAt)
    })
    const store = await openDiskStore(directory, { onRewrite: (fault) => expect.unreachable(fault) })
    expect(store.view.get('a')?.slot).toBe(1)
    await store.close()
  })

  it('can contain leftovers from an interrupted first startup', async () => {
    mkdirSync(directory)
    for (const name of ['data.mdb', 'journal-new', 'journal-spare-3']) writeFileSync(join(directory, name), '')
    await fill()
    const store = await openDiskStore(directory)
    expect(store.view.revision).toBe(1)
    await store.close()
  })

  it('is rejected if it has a write-ahead log but no data file', async () => {
    await fill()
    rmSync(join(directory, 'data.mdb'))
    expect((await rejection()).message).toMatch(/a write-ahead log, but data.mdb/)
  })

  it('is rejected if its write-ahead log is missing', async () => {
    await fill()
    rmSync(join(directory, 'journal-1'))
    expect((await rejection()).message).toMatch(/lacks segment 1/)
    expect((await rejection()).code).toBe('corrupt')
  })

  it('is rejected if its write-ahead log belongs to another store', async () => {
    await fill()
    const own = directory
    directory = join(parent, 'other')
    await fill()
    copyFileSync(join(own, 'journal-1'), join(directory, 'journal-1'))
    expect((await rejection()).message).toMatch(/of another store/)
  })

  it('is rejected if its write-ahead log has a newer format', async () => {
    await fill()
    const file = join(directory, 'journal-1')
    const bytes = readFileSync(file)
    const head = decodeHead(bytes)
    if (head !== null) bytes.set(encodeHead({ ...head, format: 7 }))
    writeFileSync(file, bytes)
    expect((await rejection()).message).toMatch(/write-ahead log .*format 7.* formats up to 1/)
  })

  it('is rejected if its data file contains garbage', async () => {
    mkdirSync(directory)
    writeFileSync(join(directory, 'data.mdb'), Buffer.alloc(50_000, 'garbage'))
    expect((await rejection()).code).toBe('corrupt')
  })

  it('is rejected if its data file has a different lmdb format version', async () => {
    await fill()
    const file = join(directory, 'data.mdb')
    const bytes = readFileSync(file)
    bytes.writeUInt32LE(1, 28)
    writeFileSync(file, bytes)
    expect((await rejection()).message).toContain('version 1')
  })

  it.each(['data.mdb', 'lock.mdb'])('is rejected if %s is not a file', async (name) => {
    mkdirSync(join(directory, name), { recursive: true })
    expect((await rejection()).code).toBe('unusable')
  })

  it('is rejected and left untouched if it contains unrelated files', async () => {
    mkdirSync(directory)
    writeFileSync(join(directory, 'thesis.tex'), 'years of work')
    const error = await rejection()
    expect(error.code).toBe('unusable')
    expect(error.message).toContain('thesis.tex')
    expect(readdirSync(directory)).toEqual(['thesis.tex'])
  })

  it('is rejected if its data file belongs to another application', async () => {
    const root = open({ path: directory, noSubdir: false })
    await root.openDB('recipes', {}).put('cake', 'flour')
    await root.close()
    const error = await rejection()
    expect(error.code).toBe('unusable')
    expect(error.message).toContain('recipes')
  })

  it('is rejected if it is a file or cannot be created', async () => {
    writeFileSync(directory, 'a file')
    expect((await rejection()).code).toBe('unusable')
    expect(readFileSync(directory, 'utf8')).toBe('a file')
    directory = join(directory, 'below')
    expect((await rejection()).code).toBe('unusable')
    expect(existsSync(directory)).toBe(false)
  })

  it('can be opened again after the damage is repaired', async () => {
    await fill()
    const good = readFileSync(join(directory, 'data.mdb'))
    await tamper('state', Buffer.from('state'), Buffer.from([0xff]))
    await rejection()
    writeFileSync(join(directory, 'data.mdb'), good)
    const store = await openDiskStore(directory)
    expect(store.view.session('s1')?.slot).toBe(1)
    await store.close()
  })
})
