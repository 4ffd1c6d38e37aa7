// The limits on the engine's resources, and the faults that the simulation in test/storage does not draw.
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { EVENT_LOOP, type EventLoop } from '../../shared/event-loop.ts'
import type { RowChange } from '../tables.ts'
import { directoryFiles, type Files } from './files.ts'
import { type Jobs, LocalJobs } from './jobs.ts'
import { EMPTY_LIST } from './list.ts'
import { SETTINGS, type Settings } from './settings.ts'
import { SortedTables } from './tables.ts'
import { startThread } from './thread.ts'

const MiB = 2 ** 20
const NO_KEY = new Uint8Array()

function newDirectory(): string {
  const parent = mkdtempSync(join(tmpdir(), 'decree-sorted-'))
  onTestFinished(() => rmSync(parent, { recursive: true }))
  mkdirSync(join(parent, 'data'))
  return join(parent, 'data')
}

interface Changes {
  readonly settings?: Partial<Settings>
  readonly files?: (real: Files) => Partial<Files>
  readonly jobs?: (real: LocalJobs) => void
}

/** Opens the tables, and measures their use of the disk. */
async function open(place: string, changes: Changes = {}) {
  const usage = { readBytes: 0, turnBytes: 0, turnBytesMax: 0, descriptors: 0, descriptorsMax: 0 }
  const real = directoryFiles(place)
  const files: Files = {
    ...real,
    open(name) {
      const file = real.open(name)
      usage.descriptorsMax = Math.max(usage.descriptorsMax, ++usage.descriptors)
      const read = (target: Uint8Array, position: number): number => {
        usage.readBytes += target.length
        usage.turnBytes += target.length
        usage.turnBytesMax = Math.max(usage.turnBytesMax, usage.turnBytes)
        return file.read(target, position)
      }
      const close = (): void => {
        usage.descriptors -= 1
        file.close()
      }
      return { read, close }
    },
    ...changes.files?.(real),
  }
  const inNewTurn = (run: () => void) => (): void => {
    usage.turnBytes = 0
    run()
  }
  const loop: EventLoop = {
    ...EVENT_LOOP,
    soon: (run) => EVENT_LOOP.soon(inNewTurn(run)),
    later: (ms, run) => EVENT_LOOP.later(ms, inNewTurn(run)),
  }
  const settings = { ...SETTINGS, ...changes.settings }
  const problems: unknown[] = []
  const startJobs = (onCorrected: (name: string) => void): Jobs => {
    const jobs = new LocalJobs(files, settings, loop, onCorrected)
    changes.jobs?.(jobs)
    return jobs
  }
  const report = (problem: unknown) => void problems.push(problem)
  const tables = await SortedTables.open({ files, settings, loop, startJobs, failed: report, warn: report })
  onTestFinished(() => tables.close())
  await tables.begin()
  const commit = (rows: readonly RowChange[]) =>
    new Promise<void>((resolve, reject) => tables.commit(rows, (failure) => (failure ? reject(failure) : resolve())))
  return { tables, usage, problems, commit }
}

const keyAt = (at: number): Buffer => Buffer.from(`queue/${String(at).padStart(8, '0')}`)

/** Writes values of `bytes` to the keys from `from` up to `to`. Null deletes them. */
function rows(from: number, to: number, bytes: number | null): RowChange[] {
  const value = bytes === null ? null : Buffer.alloc(bytes, 1)
  return Array.from({ length: to - from }, (_, at) => ({ table: 'entries', key: keyAt(from + at), value }))
}

const sortedFilesIn = (place: string): string[] => readdirSync(place).filter((name) => name.startsWith('sorted-'))
const systemError = (code: string): Error => Object.assign(new Error(code), { code, errno: -1, syscall: 'any' })
const NO_MERGES = { mergedRunsMin: 1_000, garbageShareMax: 1_000 }

it('the head of a queue is found without reading the deleted rows, even after a restart', async () => {
  const place = newDirectory()
  const first = await open(place, { settings: NO_MERGES })
  await first.commit(rows(0, 41_000, 50))
  for (let from = 0; from < 40_000; from += 10_000) await first.commit(rows(from, from + 10_000, null))
  await first.tables.close()
  const { tables, usage } = await open(place, { settings: NO_MERGES })
  usage.readBytes = 0
  const [head] = tables.scan('entries', Buffer.from('queue/'), NO_KEY)
  expect(head?.key).toEqual(keyAt(40_000))
  expect(usage.readBytes).toBeLessThan(100_000)
})

it('a scan that has passed a few large deleted values skips them after the next commit', async () => {
  const { tables, usage, commit } = await open(newDirectory(), { settings: NO_MERGES })
  await commit([...rows(0, 10, MiB / 2), ...rows(10, 11, 1)])
  await commit(rows(0, 10, null))
  const keys = () => Array.from(tables.scan('entries', NO_KEY, NO_KEY), ({ key }) => key)
  expect(keys()).toEqual([keyAt(10)])
  await commit([])
  usage.readBytes = 0
  expect(keys()).toEqual([keyAt(10)])
  expect(usage.readBytes).toBeLessThan(MiB)
})

it('a failed read is a StoreError, so that it does not count as the failure of a program', async () => {
  const read = (): never => {
    throw systemError('ENOMEM')
  }
  const files = (real: Files): Partial<Files> => ({
    open: (name) => (name.startsWith('sorted-') ? { ...real.open(name), read } : real.open(name)),
  })
  const { tables, commit } = await open(newDirectory(), { files })
  await commit(rows(0, 1, 1))
  expect(() => tables.get('entries', keyAt(0))).toThrow(expect.objectContaining({ code: 'unusable' }))
})

it('a stream that is too short for its list is rejected', async () => {
  const { tables } = await open(newDirectory())
  for (const stream of [Buffer.of(1), Buffer.of(4, 0, 0, 0, 1)]) {
    const file = await tables.receive(stream.length)
    await expect(file.write(0, stream)).rejects.toThrow('its files are damaged')
  }
})

it('the files stay level under steady inserts and deletions', async () => {
  const { tables, commit } = await open(newDirectory(), { settings: { fileBytes: 50_000 } })
  await commit(rows(0, 1_000, 200))
  const startBytes = tables.fileBytes
  for (let from = 0; from < 10_000; from += 500)
    await commit([...rows(from, from + 500, null), ...rows(from + 1_000, from + 1_500, 200)])
  await expect.poll(() => tables.fileBytes).toBeLessThan(2 * startBytes)
  expect(tables.count('entries')).toBe(1_000)
})

it('deleting large values reads only a few of them in each turn, in the commit and in the merge', async () => {
  const place = newDirectory()
  const { usage, commit } = await open(place)
  await commit(rows(0, 70, MiB / 2))
  await commit(rows(0, 70, null))
  await expect.poll(() => sortedFilesIn(place)).toEqual([])
  expect(usage.turnBytesMax).toBeLessThan(4 * MiB)
})

it('the number of open files is bounded', async () => {
  const { tables, usage, commit } = await open(newDirectory(), { settings: { fileBytes: 2_000, openFilesMax: 8 } })
  await commit(rows(0, 40, 2_000))
  await commit(rows(0, 40, 2_001))
  await tables.compact(new AbortController().signal)
  expect([...tables.scan('entries', NO_KEY, NO_KEY)]).toHaveLength(40)
  expect(usage.descriptorsMax).toBeLessThanOrEqual(16)
})

it('a merge on a full disk continues once a check has released its files', async () => {
  const place = newDirectory()
  const check = new AbortController()
  let isChecking = false
  let steps = 0
  const { tables, commit } = await open(place, {
    settings: { fileBytes: 10_000 },
    files: () => ({ spareBytes: () => -1 }),
    jobs: (jobs) => {
      const { merge } = jobs
      jobs.check = async () => {
        isChecking = true
        await once(check.signal, 'abort')
      }
      jobs.merge = (...step) => merge.apply(jobs, step).finally(() => steps++)
    },
  })
  await commit(rows(0, 200, 1_000))
  await expect
    .poll(() => {
      tables.scrub(MiB)
      return isChecking
    })
    .toBe(true)
  await commit(rows(0, 200, 1_001))
  await expect.poll(() => steps).toBeGreaterThan(0)
  check.abort()
  await expect.poll(() => tables.bytes().garbage).toBe(0)
})

it('a start on a full disk deletes the unused files before it writes', async () => {
  const place = newDirectory()
  const first = await open(place)
  await first.commit(rows(0, 1, 1))
  await first.tables.close()
  writeFileSync(join(place, 'sorted-9-0'), 'the output of an interrupted merge')
  const files = (real: Files): Partial<Files> => ({
    create: (name) => {
      if (real.names().includes('sorted-9-0')) throw systemError('ENOSPC')
      return real.create(name)
    },
  })
  expect((await open(place, { files })).tables.count('entries')).toBe(1)
})

it('a file that cannot be deleted does not keep the others', async () => {
  const place = newDirectory()
  const { tables, commit, problems } = await open(place, {
    files: (real) => ({
      remove: (name) => (name === 'sorted-1-0' ? Promise.reject(systemError('EPERM')) : real.remove(name)),
    }),
  })
  for (let round = 0; round < 6; round += 1) await commit(rows(0, 10, 10))
  await expect(tables.compact(new AbortController().signal)).rejects.toMatchObject({ code: 'EPERM' })
  expect(sortedFilesIn(place)).toHaveLength(2)
  expect(problems[0]).toContain('deleting an unused file')
})

it('the second copy of the list is used if the first cannot be opened', async () => {
  const place = newDirectory()
  const first = await open(place)
  await first.commit(rows(0, 3, 1))
  await first.tables.close()
  const files = (real: Files): Partial<Files> => ({
    open: (name) => {
      if (name === 'list-1') throw systemError('EIO')
      return real.open(name)
    },
  })
  const { tables, problems } = await open(place, { files })
  expect(tables.count('entries')).toBe(3)
  expect(problems).toEqual([expect.stringContaining('a copy of the list')])
})

it('tables whose directory was moved do not touch its successor', async () => {
  const place = newDirectory()
  const moved = await open(place)
  writeFileSync(join(place, 'data.mdb'), '')
  moved.tables.attach()
  renameSync(place, `${place}-old`)
  mkdirSync(place)
  const successor = await open(place)
  await successor.commit(rows(0, 3, 1))
  await successor.tables.close()
  await expect(moved.commit(rows(5, 6, 1))).rejects.toThrow('were moved or deleted')
  await moved.tables.close()
  const { tables } = await open(place)
  expect(Array.from(tables.scan('entries', NO_KEY, NO_KEY), ({ key }) => key)).toEqual([0, 1, 2].map(keyAt))
})

it('a call to a closed thread is rejected', async () => {
  const script = new URL('../../../dist/node/store/sorted/worker.js', import.meta.url)
  const jobs = startThread(script, { place: newDirectory(), settings: SETTINGS }, () => undefined)
  await jobs.close()
  await expect(jobs.saveList(EMPTY_LIST)).rejects.toThrow('is closed')
})
