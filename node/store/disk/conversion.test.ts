import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from 'lmdb'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { State } from '../../../../proto/gen/decree/v1/record.ts'
import { verifyChecksum } from '../../checked/checksum.ts'
import { encodeEntry, encodeSession } from '../../format/rows.ts'
import { openDiskStore } from '../../index.ts'
import { TABLES } from '../../tables.ts'
import { hashOf, marks, merge } from '../../testing/conformance.ts'
import { removeManifest } from '../../testing/damage.ts'
import { unmarked, unpaddedKey } from '../pages/padding.ts'
import { checkSpaceForCopy } from './conversion.ts'

const BINARY = { encoding: 'binary', keyEncoding: 'binary' } as const

describe('a data directory in an older format', () => {
  let directory: string

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'decree-conversion-'))
  })

  afterEach(() => rmSync(directory, { recursive: true }))

  const deadEntry = (slot: number) => encodeEntry({ slot, revision: slot, version: 0, value: null })
  const deadSession = (slot: number) =>
    encodeSession({ slot, timeMs: slot * 10, dropped: true, acked: 0, results: new Map() })

  /**
   * Creates a store and downgrades it to format 2, which keeps tombstones in the `entries` and `sessions` tables.
   * Returns the hash of the live rows.
   */
  async function write(tombstones: number): Promise<string> {
    const store = await openDiskStore(directory)
    await store.write([{ type: 'identity', id: '0123456789abcdef' }])
    await store.write([merge(1, { entries: { a: 'A', m: 'M' }, sessions: { s1: {} } }), marks(1)])
    const hash = await hashOf(store)
    await store.close()
    await tamper(async (table) => {
      const entries = table('entries')
      const sessions = table('sessions')
      for (let n = 0; n < tombstones; n += 1) {
        void entries.put(Buffer.from(`gone${n}`), deadEntry(n + 2))
        void sessions.put(Buffer.from(`l${n}`), deadSession(n + 2))
      }
      await sessions.put(Buffer.from('x'), deadSession(9))
    })
    return hash
  }

  type Table = (name: string) => ReturnType<ReturnType<typeof open>['openDB']>

  /** Strips all checksums and sets the store's format to 2, then calls `act` to modify the raw tables. */
  async function tamper(act: (table: Table) => Promise<void>): Promise<void> {
    await removeManifest(directory)
    const root = open({ path: directory, noSubdir: false, overlappingSync: false, maxDbs: 10, ...BINARY })
    const table: Table = (name) => root.openDB(name, BINARY)
    for (const name of TABLES) {
      for (const row of [...table(name).getRange()] as { key: Uint8Array; value: Uint8Array }[]) {
        await table(name).remove(row.key)
        const key = unpaddedKey(row.key)
        const bytes = verifyChecksum(name, key, unmarked(key, row.value)) ?? expect.unreachable()
        const isState = name === 'state'
        await table(name).put(key, isState ? State.encode({ ...State.decode(bytes), format: 2 }).finish() : bytes)
      }
    }
    await act(table)
    await root.close()
  }

  it('is converted from format 2, preserving live rows and tombstones', async () => {
    const hash = await write(5_000)
    const reports: (readonly [number, number])[] = []
    const store = await openDiskStore(directory, { onConversion: (done, all) => reports.push([done, all]) })
    const [done, all] = reports.at(-1) ?? []
    expect(done).toBeGreaterThan(10_000)
    expect(done).toBe(all)
    expect(store.view.rowCounts).toEqual({ entries: 2, tombstones: 5_000, sessions: 1, expiredSessions: 5_001 })
    expect(await hashOf(store)).toBe(hash)
    expect(Array.from(store.view.scan('', ''), ([key]) => key)).toEqual(['a', 'm'])
    // After the conversion, the tombstones must still prevent a delayed write from resurrecting deleted rows.
    await store.write([merge(1, { entries: { gone7: 'late' }, sessions: { l7: {} } })])
    expect(store.view.get('gone7')).toBeUndefined()
    expect(store.view.session('l7')).toBeUndefined()
    await store.close()
  })

  it('is converted only once', async () => {
    const hash = await write(2)
    let isConverting = false
    for (const expected of [true, false]) {
      isConverting = false
      const onConversion = () => {
        isConverting = true
      }
      const converted = await openDiskStore(directory, { onConversion })
      expect(isConverting).toBe(expected)
      expect(converted.view.rowCounts).toEqual({ entries: 2, tombstones: 2, sessions: 1, expiredSessions: 3 })
      expect(await hashOf(converted)).toBe(hash)
      await converted.close()
    }
  })

  it('is rejected if there is not enough disk space for the copy', () => {
    const tables = { place: directory, pageBytes: 4096, bytes: () => ({ used: 2 ** 60, reusable: 0 }) }
    expect(() => checkSpaceForCopy(tables, 'converting the data')).toThrow(
      /^converting the data in \S+ needs \d+ MiB of free space, but only \d+ MiB are available; free up space there\.$/,
    )
    expect(() => checkSpaceForCopy({ ...tables, bytes: () => ({ used: 1, reusable: 0 }) }, 'It')).not.toThrow()
  })
})
