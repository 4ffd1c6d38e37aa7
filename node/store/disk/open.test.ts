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
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { State } from '../../../proto/gen/decree/v1/record.ts'
import { ACCESS_KEY } from '../../access/index.ts'
import { encodePatch, hashState, openDiskStore, StoreError } from '../index.ts'
import { stubFile } from '../lmdb/stub.ts'
import type { Table } from '../tables.ts'
import { changeFile, changeRows, destroyBlockWith, flipBitIn, sortedFilesIn, withTables } from '../testing/damage.ts'
import { withLmdb } from '../testing/old-store.ts'
import { decodeHead, encodeHead } from '../wal/frame.ts'

const CONFIG = { cluster: 'c0ffee', version: 1, members: [{ id: '0123456789abcdef', address: '127.0.0.1:1' }] }

describe('a data directory', () => {
  let parent: string
  let directory: string

  beforeEach(() => {
    parent = mkdtempSync(join(tmpdir(), 'decree-open-'))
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
  const tamper = (table: Table, key: Uint8Array, value: Uint8Array) => changeRows(directory, [{ table, key, value }])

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
    const others = readdirSync(directory).filter((name) => !name.startsWith('sorted-'))
    expect(others.sort()).toEqual(['data.mdb', 'journal-1', 'journal-synced', 'list-1', 'list-2'])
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
    const format = () =>
      withTables(directory, (tables) => State.decode(tables.get('state', Buffer.from('state'))!).format)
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
      State.encode({ ...State.decode(new Uint8Array()), format: 18 }).finish(),
    )
    const error = await rejection()
    expect(error.code).toBe('newer_format')
    expect(error.message).toMatch(/format 18.* formats up to 17/)
  })

  it('is rejected if the state record is corrupt', async () => {
    await fill()
    await tamper('state', Buffer.from('state'), Buffer.from([0xff, 0xff, 0xff]))
    expect((await rejection()).code).toBe('corrupt')
    expect((await rejection()).code).toBe('corrupt')
  })

  it('is rejected if the record of a chosen decree is corrupt', async () => {
    await fill()
    await tamper('journal', Buffer.from([0, 0, 0, 0, 0, 0, 0, 1]), Buffer.from([0xff, 0xff, 0xff]))
    expect((await rejection()).code).toBe('corrupt')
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
    expect((await rejection()).message).toContain('slot 9')
  })

  it('reports a corrupt entry or session when it is read', async () => {
    await fill()
    await tamper('entries', Buffer.from('a'), Buffer.from([0xff, 0xff, 0xff]))
    await tamper('sessions', Buffer.from('s1'), Buffer.from([0xff, 0xff, 0xff]))
    const store = await openDiskStore(directory)
    expect(() => store.view.get('a')).toThrow(StoreError)
    expect(() => store.view.get('a')).toThrow(/record of "a"/)
    expect(() => store.view.session('s1')).toThrow(/record of "s1"/)
    await expect(hashState(store)).rejects.toMatchObject({ code: 'corrupt' })
    await expect(store.chunk(0, '', 100)).rejects.toMatchObject({ code: 'corrupt' })
    await store.close()
  })

  it('corrects a flipped bit, and rewrites the file', async () => {
    await fill()
    flipBitIn(directory, 'AAAA')
    const damaged = sortedFilesIn(directory).at(-1)
    const warn = vi.fn()
    const store = await openDiskStore(directory, { warn })
    expect(store.view.get('a')?.value).toBe('A'.repeat(20_000))
    expect(warn.mock.calls).toEqual([[expect.stringContaining('no data was lost')]])
    await expect.poll(() => sortedFilesIn(directory)).not.toContain(damaged)
    await store.close()
  })

  it('is rejected if a block is lost, or a file is missing', async () => {
    await fill()
    destroyBlockWith(directory, 'AAAA')
    expect((await rejection()).message).toMatch(/the file sorted-\S+ in \S+ is damaged at byte/)
    for (const name of sortedFilesIn(directory)) rmSync(join(directory, name))
    expect(await rejection()).toMatchObject({ code: 'corrupt', message: expect.stringContaining('is missing') })
  })

  it.each<[string, (path: string) => unknown]>([
    ['deleted', (path) => rmSync(path)],
    ['empty', (path) => writeFileSync(path, '')],
    ['damaged', (path) => changeFile(path, (bytes) => bytes.fill(7, 0, 4096))],
    ['replaced by garbage', (path) => writeFileSync(path, Buffer.alloc(50_000, 'garbage'))],
  ])('writes its stub again if that is %s', async (_, damage) => {
    await fill()
    damage(join(directory, 'data.mdb'))
    const store = await openDiskStore(directory)
    expect(store.view.get('a')?.slot).toBe(1)
    await store.close()
    expect(readFileSync(join(directory, 'data.mdb')).equals(stubFile())).toBe(true)
  })

  it('keeps its data if the stub also has its temporary name', async () => {
    await fill()
    copyFileSync(join(directory, 'data.mdb'), join(directory, 'converting.tmp'))
    const store = await openDiskStore(directory)
    expect(store.view.get('a')?.slot).toBe(1)
    await store.close()
    expect(readdirSync(directory)).not.toContain('converting.tmp')
  })

  it('can contain leftovers from an interrupted first startup', async () => {
    mkdirSync(directory)
    for (const name of ['data.mdb', 'converting.tmp', 'list-1', 'journal-new', 'journal-spare-3'])
      writeFileSync(join(directory, name), '')
    await fill()
    const store = await openDiskStore(directory)
    expect(store.view.revision).toBe(1)
    await store.close()
  })

  it.each([
    ['its lists', /^list-/, /both copies of the list/],
    ['its lists and files', /^(list|sorted)-/, /its data is missing/],
    ['everything but its log', /^(list|sorted|data)/, /its data is missing/],
    ['everything but its stub', /^(list|sorted|journal)-/, /its data is missing/],
  ])('is rejected and left untouched without %s', async (_, lost, message) => {
    await fill()
    for (const name of readdirSync(directory)) if (lost.test(name)) rmSync(join(directory, name))
    const names = readdirSync(directory)
    expect(await rejection()).toMatchObject({ code: 'corrupt', message: expect.stringMatching(message) })
    expect(readdirSync(directory)).toEqual(names)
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

  it('is rejected if data.mdb is not a file', async () => {
    mkdirSync(join(directory, 'data.mdb'), { recursive: true })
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
    await withLmdb(directory, 4096, (tableOf) => tableOf('recipes').putSync(Buffer.from('cake'), Buffer.from('flour')))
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
    const good = await withTables(directory, (tables) => Buffer.from(tables.get('state', Buffer.from('state'))!))
    await tamper('state', Buffer.from('state'), Buffer.from([0xff]))
    await rejection()
    await tamper('state', Buffer.from('state'), good)
    const store = await openDiskStore(directory)
    expect(store.view.session('s1')?.slot).toBe(1)
    await store.close()
  })
})
