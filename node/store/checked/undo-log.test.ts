import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { Random } from '../../../test/support/random.ts'
import { rounds, SEED } from '../../../test/support/rounds.ts'
import { SnapshotLimitError } from '../errors.ts'
import { openDataFile } from '../lmdb/data-file.ts'
import { ScratchFile } from '../lmdb/scratch-file.ts'
import type { Snapshot } from '../tables.ts'

let directory: string
let data: Awaited<ReturnType<typeof openDataFile>>

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'decree-undo-'))
  data = await openDataFile(directory, {}, (failure) => expect.unreachable(String(failure)))
})

afterEach(async () => {
  vi.restoreAllMocks()
  await data.file.close()
  rmSync(directory, { recursive: true })
})

type Change = readonly [key: string, value: string | null]

const commit = (changes: readonly Change[]) =>
  promisify(data.tables.commit.bind(data.tables))(
    changes.map(([key, value]) => ({
      table: 'entries',
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
    })),
  )
const rowsOf = (snapshot: Snapshot, after = '') =>
  Array.from(snapshot.rows('entries', Buffer.from(after)), ({ key, value }) => [String(key), String(value)])
const version = (round: number): Change[] =>
  Array.from({ length: 500 }, (_, n) => [`key ${1_000 + n}`, `${round} ${n}`.padEnd(3_000, '.')])

it('overlapping snapshots keep their rows through insertions, changes, deletions and unfinished commits', async () => {
  const random = new Random(SEED)
  const model = new Map<string, string>()
  const open = new Map<Snapshot, Map<string, string>>()
  const anyKey = () => `${random.below(60)}`.padEnd(random.pick([1, 3, 200]), '\0')
  let writing = Promise.resolve()
  for (let round = 0; round < rounds(2_000, 150); round += 1) {
    open.set(data.tables.snapshot(), new Map(model))
    const changes = Array.from(
      { length: random.below(40) },
      (): Change => [anyKey(), random.pick([null, null, '', `v${round}`])],
    )
    for (const [key, value] of changes)
      if (value === null) model.delete(key)
      else model.set(key, value)
    writing = commit(changes)
    if (random.chance(0.3)) await writing
    for (const [snapshot, expected] of [...open].filter(() => random.chance(0.15))) {
      const key = anyKey()
      const sorted = [...expected].sort(([a], [b]) => (a < b ? -1 : 1))
      expect(rowsOf(snapshot)).toEqual(sorted)
      expect(rowsOf(snapshot, key)).toEqual(sorted.filter(([each]) => each > key))
      expect(snapshot.get('entries', Buffer.from(key))?.toString()).toBe(expected.get(key))
      snapshot.release()
      open.delete(snapshot)
    }
  }
  await writing
})

it('a snapshot keeps each replaced row once, in a file without a name, and lets the data file reuse its pages', async () => {
  for (let round = -5; round <= 0; round += 1) await commit(version(round))
  const sizeOf = () => statSync(join(directory, 'data.mdb')).size
  const bytes = sizeOf()
  const names = readdirSync(directory)
  const snapshot = data.tables.snapshot()
  const added = vi.spyOn(ScratchFile.prototype, 'add')
  for (let round = 1; round <= 15; round += 1) await commit(version(round))
  expect(sizeOf()).toBeLessThan(1.5 * bytes)
  expect(added).toHaveBeenCalledTimes(500)
  expect(readdirSync(directory)).toEqual(names)
  expect(rowsOf(snapshot)).toEqual(version(0))
  snapshot.release()
})

it('abandons a snapshot whose rows cannot be kept, and keeps committing', async () => {
  await commit(version(0))
  vi.spyOn(data.file, 'scratch').mockReturnValueOnce(new ScratchFile(join(directory, 'missing'), () => 0))
  const abandoned = data.tables.snapshot()
  const other = data.tables.snapshot()
  for (const round of [1, 2]) await commit(version(round))
  expect(() => rowsOf(abandoned)).toThrow(SnapshotLimitError)
  expect(rowsOf(other)).toEqual(version(0))
  for (const snapshot of [abandoned, other]) snapshot.release()
})

it('never returns an old row that the temporary file has damaged', async () => {
  await commit([['key', 'old']])
  const snapshot = data.tables.snapshot()
  await commit([['key', 'new']])
  vi.spyOn(ScratchFile.prototype, 'get').mockReturnValue(Buffer.from('something else'))
  expect(() => rowsOf(snapshot)).toThrow('is damaged; try again')
})

it('reports the large rows that a commit would have to copy', async () => {
  await commit([['key', 'x'.repeat(100_000)]])
  const copied = () => data.tables.copiedBytes('entries', Buffer.from('key'))
  const snapshot = data.tables.snapshot()
  expect(copied()).toBeGreaterThan(100_000)
  snapshot.release()
  expect(copied()).toBe(0)
})
