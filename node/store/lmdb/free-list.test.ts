import { closeSync, mkdtempSync, openSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from 'lmdb'
import { afterEach, beforeEach, describe, expect, it, type MockInstance, vi } from 'vitest'
import { Random } from '../../../test/support/random.ts'
import { rounds } from '../../../test/support/rounds.ts'
import { FILE_TABLES, type FileChange, type FileTable } from '../checked/checksum.ts'
import { DATA_FILE } from '../directory/directory.ts'
import { runToCompletion } from '../tables.ts'
import { openTables } from './opening.ts'
import { PageFile } from './pages/pages.ts'
import { checkStructure } from './pages/structure.ts'
import { LmdbTables, type Root, type StoredRows } from './tables.ts'

/** Half of these leave one free page each. The long form also exceeds lmdb's default limit of 50,000 runs. */
const DOCUMENTS = rounds(110_000, 14_000)
const ROWS_PER_COMMIT = 500
const LARGE = Buffer.alloc(200_000)
const OVERWRITES = 100
/** At most two such values fit in a page, so a commit frees about one page per row. */
const VALUE_BYTES = 1_500

let directory: string
let tables: LmdbTables
let commits: number
/** For each row, the number of the commit that wrote it last. */
let model: number[]

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'decree-free-list-'))
  tables = await openTables(directory, true)
  commits = 0
  model = []
})

afterEach(() => tables.close().finally(() => rmSync(directory, { recursive: true })))

const keyOf = (row: number) => Buffer.from(`${1e6 + row}`)
const change = (row: number, value: Buffer | null): FileChange => ({ table: 'entries', key: keyOf(row), value })
const contentsOf = (commit: number) => Buffer.alloc(VALUE_BYTES, `${commit},`)

async function write(count: number, rowAt: (index: number) => number): Promise<void> {
  commits += 1
  const rows = Array.from({ length: count }, (_, index) => rowAt(index))
  const value = contentsOf(commits)
  await tables.commit(rows.map((row) => change(row, value)))
  for (const row of rows) model[row] = commits
}

async function reopen(): Promise<void> {
  await tables.close()
  tables = await openTables(directory, true)
}

function inspect<T>(read: (file: PageFile) => T): T {
  const descriptor = openSync(join(directory, DATA_FILE), 'r')
  try {
    return read(new PageFile(descriptor))
  } finally {
    closeSync(descriptor)
  }
}

function expectIntactFile(): void {
  expect(tables.hasFailed).toBe(false)
  expect(inspect((file) => runToCompletion(checkStructure(file))).fault).toBeNull()
  expect(
    model.findIndex((commit, row) => !contentsOf(commit).equals(tables.stored('entries', keyOf(row)) ?? Buffer.of())),
  ).toBe(-1)
  expect(tables.count('state')).toBe(0)
}

it('overwriting a large value reuses its pages, although deletions have fragmented the free list', async () => {
  const writeDocuments = async (step: number, value: Buffer | null): Promise<void> => {
    for (let first = 0; first < DOCUMENTS; first += step * ROWS_PER_COMMIT)
      await tables.commit(Array.from({ length: ROWS_PER_COMMIT }, (_, n) => change(first + step * n, value)))
  }
  await writeDocuments(1, Buffer.alloc(2_100))
  await writeDocuments(2, null)
  const sizeOf = () => statSync(join(directory, DATA_FILE)).size
  const before = sizeOf()
  for (let count = 0; count < OVERWRITES; count += 1) await tables.commit([change(DOCUMENTS, LARGE)])
  expect(sizeOf() - before).toBeLessThan((OVERWRITES * LARGE.length) / 3)
})

// If lmdb retains long lists, this seed makes it abort the process in the ninth round.
it('the free list stays intact when small commits follow large ones and a restart', async () => {
  const random = new Random(69)
  const overwrite = (low: number, high: number) => write(random.between(low, high), () => random.below(model.length))
  await write(20_000, (index) => index)
  for (let round = 0; round < rounds(300, 10); round += 1) {
    for (let count = 0; count < 2; count += 1) await overwrite(600, 2_000)
    await reopen()
    for (const high of [3, 3, 300, 300, 300, 300]) await overwrite(1, high)
  }
  expectIntactFile()
})

// The real failure follows a read beyond the end of a page, so a test that provoked it would depend on the heap.
describe.each(['MDB_BAD_VALSIZE', 'MDB_NOTFOUND'])('if lmdb fails with %s', (code) => {
  let batch: MockInstance<Root['batch']>
  const failure = () =>
    Promise.reject(Object.assign(new Error('Commit failed'), { commitError: Promise.reject(new Error(code)) }))
  const lastCommit = () => Number(inspect((file) => file.meta?.commit))

  beforeEach(async () => {
    await write(100, (index) => index)
    await tables.close()
    const binary = { encoding: 'binary', keyEncoding: 'binary' } as const
    const root: Root = open({ path: directory, noSubdir: false, overlappingSync: false, ...binary })
    const opened = Object.fromEntries(FILE_TABLES.map((table) => [table, root.openDB(table, binary)]))
    tables = new LmdbTables(directory, root, opened as Record<FileTable, StoredRows>)
    batch = vi.spyOn(root, 'batch').mockImplementationOnce(failure)
  })

  it('the commit is retried after another one that changes no row', async () => {
    const before = lastCommit()
    await write(50, (index) => (3 * index) % 100)
    expect(lastCommit()).toBe(before + 2)
    expectIntactFile()
  })

  it('a second failure is reported as damage', async () => {
    batch.mockResolvedValueOnce(true).mockImplementationOnce(failure)
    await expect(write(1, () => 0)).rejects.toMatchObject({ code: 'corrupt' })
    expect(tables.hasFailed).toBe(true)
  })
})
