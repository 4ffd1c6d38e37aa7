import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { type FileRow, sealedRow, verifyChecksum } from '../../checked/checksum.ts'
import { openLmdbTables } from '../opening.ts'
import type { LmdbTables } from '../tables.ts'
import { isCompactionDue } from './compaction.ts'
import { COPY_DIRECTORY } from './replacement.ts'

const MIB = 1024 ** 2
const ROWS = 4_000
const VALUE = Buffer.alloc(3_000, 'v')
/** Key of a value that fills hundreds of pages. */
const LARGE = Buffer.from('large')

describe('a data file', () => {
  let directory: string

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'decree-compaction-'))
  })

  afterEach(() => {
    rmSync(directory, { recursive: true, force: true })
  })

  const key = (n: number) => Buffer.from(`key ${n}`)
  const sizeOf = () => statSync(join(directory, 'data.mdb')).size

  /** Opens the tables. The returned `reports` array records each call to the compaction callback. */
  async function reopen(): Promise<{ readonly tables: LmdbTables; readonly reports: readonly unknown[] }> {
    const reports: unknown[] = []
    return { tables: await openLmdbTables(directory, (bytes, failure) => reports.push({ bytes, failure })), reports }
  }

  /** Writes many rows, then deletes 99% of them. */
  async function fillAndEmpty(more: readonly FileRow[] = []): Promise<void> {
    const { tables } = await reopen()
    const all = Array.from({ length: ROWS }, (_, n) => n)
    await tables.commit(all.map((n) => sealedRow('entries', key(n), VALUE)))
    await tables.commit([sealedRow('entries', LARGE, Buffer.alloc(2_000_000))])
    await tables.commit(more)
    const gone = all.filter((n) => n % 100 !== 0)
    await tables.commit(gone.map((n) => ({ table: 'entries', key: key(n), value: null })))
    await tables.close()
  }

  function textOf(tables: LmdbTables, of: Buffer): string {
    const bytes = tables.get('entries', of)
    return bytes === undefined ? '' : Buffer.from(verifyChecksum('entries', of, bytes)!).toString()
  }

  function expectRows(tables: LmdbTables): void {
    expect(tables.count('entries')).toBe(ROWS / 100 + 1)
    for (let n = 0; n < ROWS; n += 100) expect(textOf(tables, key(n))).toBe(VALUE.toString())
  }

  it('is compacted once at startup if it is mostly free space', async () => {
    await fillAndEmpty()
    expect(sizeOf()).toBeGreaterThan(10 * MIB)
    const { tables, reports } = await reopen()
    expect(reports).toEqual([{ bytes: expect.any(Number), failure: null }])
    expect(sizeOf()).toBeLessThan(3 * MIB)
    expectRows(tables)
    await tables.close()
    // Reopen the compacted file before anything has been committed to it.
    const second = await reopen()
    expectRows(second.tables)
    // Overwrite the large value, so that the first commit after compaction frees many pages.
    await second.tables.commit([sealedRow('entries', LARGE, VALUE)])
    await second.tables.close()
    const next = await reopen()
    expect([...second.reports, ...next.reports]).toEqual([])
    expect(textOf(next.tables, LARGE)).toBe(VALUE.toString())
    await next.tables.close()
    expect(readdirSync(directory).sort()).toEqual(['data.mdb', 'lock.mdb'])
  })

  it('is not replaced by a copy with a row whose checksum is wrong', async () => {
    await fillAndEmpty([{ table: 'sessions', key: key(1), value: VALUE }])
    const { tables, reports } = await reopen()
    expect(reports.at(-1)).toMatchObject({ failure: { message: 'a row in the table sessions is damaged' } })
    expect(sizeOf()).toBeGreaterThan(10 * MIB)
    expectRows(tables)
    await tables.close()
  })

  it('is unaffected by the unfinished copy from an interrupted compaction', async () => {
    await fillAndEmpty()
    mkdirSync(join(directory, COPY_DIRECTORY))
    writeFileSync(join(directory, COPY_DIRECTORY, 'data.mdb'), 'half of a copy')
    const { tables } = await reopen()
    expectRows(tables)
    await tables.close()
    expect(existsSync(join(directory, COPY_DIRECTORY))).toBe(false)
  })
})

describe('isCompactionDue', () => {
  const ROOMY = { freeBytes: 10_000 * MIB, diskBytes: 20_000 * MIB }
  const SMALL = { freeBytes: 200 * MIB, diskBytes: 400 * MIB }

  it.each([
    ['there is little to reclaim', { used: 0, reusable: 3 * MIB }, ROOMY, false],
    ['a small file wastes over 10%', { used: 100 * MIB, reusable: 11 * MIB }, ROOMY, true],
    ['a small file wastes under 10%', { used: 100 * MIB, reusable: 9 * MIB }, ROOMY, false],
    ['a large file is half empty', { used: 1_000 * MIB, reusable: 1_001 * MIB }, ROOMY, true],
    ['a large file is mostly full', { used: 1_000 * MIB, reusable: 900 * MIB }, ROOMY, false],
    [
      'the copy would fill the disk',
      { used: 100 * MIB, reusable: 200 * MIB },
      { ...ROOMY, freeBytes: 300 * MIB },
      false,
    ],
    ['the copy leaves a quarter of a small disk free', { used: 100 * MIB, reusable: 50 * MIB }, SMALL, true],
    ['the copy leaves less of a small disk free', { used: 101 * MIB, reusable: 50 * MIB }, SMALL, false],
  ])('decides correctly when %s', (_, bytes, space, isDue) => {
    expect(isCompactionDue(bytes, space)).toBe(isDue)
  })
})
