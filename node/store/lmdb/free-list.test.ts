import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { rounds } from '../../../test/support/rounds.ts'
import type { FileChange } from '../checked/checksum.ts'
import { DATA_FILE } from '../directory/directory.ts'
import { openTables } from './opening.ts'

/** Half of these leave one free page each. The long form also exceeds lmdb's default limit of 50,000 runs. */
const DOCUMENTS = rounds(110_000, 14_000)
const ROWS_PER_COMMIT = 500
const LARGE = Buffer.alloc(200_000)
const OVERWRITES = 100

const change = (key: string, value: Buffer | null): FileChange => ({ table: 'entries', key: Buffer.from(key), value })

it('overwriting a large value reuses its pages, although deletions have fragmented the free list', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-free-list-'))
  const tables = await openTables(directory, true)
  onTestFinished(() => tables.close().finally(() => rmSync(directory, { recursive: true })))
  const writeDocuments = async (step: number, value: Buffer | null): Promise<void> => {
    for (let first = 0; first < DOCUMENTS; first += step * ROWS_PER_COMMIT)
      await tables.commit(Array.from({ length: ROWS_PER_COMMIT }, (_, n) => change(`${1e6 + first + step * n}`, value)))
  }
  await writeDocuments(1, Buffer.alloc(2_100))
  await writeDocuments(2, null)
  const sizeOf = () => statSync(join(directory, DATA_FILE)).size
  const before = sizeOf()
  for (let count = 0; count < OVERWRITES; count += 1) await tables.commit([change('large', LARGE)])
  expect(sizeOf() - before).toBeLessThan((OVERWRITES * LARGE.length) / 3)
})
