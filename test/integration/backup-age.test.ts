import { existsSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { backupName } from '../../client/admin/backup/series.ts'
import { administer } from '../../client/admin.ts'
import { Retention } from '../../client/cli/scheduled-backup/retention.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { startWriter } from '../support/backup-writer.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'
import { PATIENT } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'
import { copyTo, get, namesIn, recordings } from './recordings.ts'

const DAY_MS = 86_400_000
const LIMITED = { keep: 1, everyMs: DAY_MS, maxAgeMs: 30 * DAY_MS }

let node: NodeWithFrontends
beforeAll(async () => {
  node = await startWithFrontends()
  await node.db.put('k', 0)
  // A cluster that has had no watcher may forget its changes at any moment, and a recording could then not resume.
  const watch = node.db.watch('k', { after: 0 })[Symbol.asyncIterator]()
  await watch.next()
  return async () => {
    await watch.return?.()
    await node.stop()
  }
})
const { newDirectory, record } = recordings(() => node)

/** Takes a backup, and names it as if it were `days` old. */
async function backUp(directory: string, days: number): Promise<string> {
  const path = join(directory, backupName(Date.now() - days * DAY_MS))
  expect(await runClient(['--server-ip', node.address, 'backup', path])).toMatchObject({ status: 0 })
  return path
}

it('files are deleted if they would exceed the limit before the next backup', async () => {
  const directory = newDirectory()
  const weekly = await backUp(directory, 100)
  writeFileSync(`${weekly}.changes-1`, '')
  writeFileSync(`${weekly}.changes-2.partial-draft`, '')
  const almostDue = await backUp(directory, 29.5)
  const daily = await backUp(directory, 28)
  await node.db.put('k', 1)
  await using writer = record(directory, LIMITED)
  expect(await writer.next()).toMatchObject({ deleted: 2 })
  expect(namesIn(directory, new RegExp(basename(weekly)))).toEqual([])
  expect([almostDue, daily].map(existsSync)).toEqual([false, true])
  expect(writer.warnings).toEqual([])
  expect(await get('k', directory)).toBe('1')
})

it("a clock that is a year ahead of the cluster's deletes no backup within the limit", async () => {
  const directory = newDirectory()
  const daily = [20, 10, 5].map((days) => join(directory, backupName(Date.now() - days * DAY_MS)))
  await using cluster = await ProcessCluster.start(1)
  const [address = ''] = cluster.addresses
  for (const path of daily) await administer(address).backup(path, PATIENT)
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 365 * DAY_MS, shouldAdvanceTime: true })
  onTestFinished(() => void vi.useRealTimers())
  await using writer = startWriter(address, directory, LIMITED)
  expect(await writer.next()).toMatchObject({ deleted: 0 })
  expect(daily.map(existsSync)).toEqual([true, true, true])
})

it('the last backup is kept with a warning until a new one replaces it', async () => {
  const directory = newDirectory()
  const last = await backUp(directory, 100)
  await using writer = record(directory, LIMITED)
  expect(await writer.next()).toMatchObject({ deleted: 1 })
  expect(writer.warnings).toEqual([expect.stringContaining(`older than --max-age, starting with ${basename(last)}`)])
})

it('a change file that is being finished is deleted with its backup', async () => {
  const directory = newDirectory()
  const changes = `${await backUp(directory, 100)}.changes-1`
  writeFileSync(`${changes}.open`, '')
  const newest = await backUp(directory, 0)
  const retention = new Retention(directory, 1, LIMITED.maxAgeMs)
  const run = vi.spyOn(retention.fileChanges, 'run')
  const finishing = retention.fileChanges.run(async () => {
    await waitFor('the deletion to be due', () => run.mock.calls.length > 1)
    renameSync(`${changes}.open`, changes)
  })
  await Promise.all([finishing, retention.prune(Date.now())])
  expect(namesIn(directory, /./)).toEqual([basename(newest)])
})

it('unreadable and uncopied files are kept with a warning', async () => {
  const directory = newDirectory()
  const bucket = newDirectory()
  writeFileSync(join(bucket, 'down'), '')
  writeFileSync(await backUp(directory, 200), 'damaged')
  await backUp(directory, 100)
  await backUp(directory, 0)
  await using writer = record(directory, { ...LIMITED, continuous: false, archiveCommand: copyTo(bucket) })
  await waitFor('a warning', () => writer.warnings.length > 0)
  rmSync(join(bucket, 'down'))
  expect(writer.warnings[0]).toContain('keeping 2 files older than --max-age')
})

it('a full disk deletes only backups beyond --min-keep, and only if that frees enough', async () => {
  const directory = newDirectory()
  const paths: string[] = []
  for (const days of [4, 3, 2, 1]) paths.push(await backUp(directory, days))
  const { size } = statSync(paths[0]!)
  const makeRoom = async (bytes: number, keepMin: number, isPending = (_: string) => false) =>
    (await new Retention(directory, 48).makeRoom(bytes, keepMin, isPending)).deleted
  expect(await makeRoom(1, 48)).toEqual([])
  expect(await makeRoom(2.5 * size, 2)).toEqual([])
  expect(await makeRoom(1.5 * size, 2, (path) => path === paths[0])).toEqual([])
  expect(await makeRoom(1.5 * size, 1)).toEqual(paths.slice(0, 2))
  expect(paths.map(existsSync)).toEqual([false, false, true, true])
})

it.for([
  ['--max-age 30d', '--max-age needs --every'],
  ['--every 1h --max-age 30', 'takes a time such as'],
  ['--every 1d --max-age 12h --keep 1', 'at least as long as --every'],
  ['--every 1d --max-age 30d', '--keep 48 would keep backups for longer than --max-age 30d; use --keep 30 or less'],
] as const)('backup rejects %s', async ([args, message]) => {
  await expect(runClient(['--server-ip', node.address, 'backup', ...args.split(' '), newDirectory()])).rejects.toThrow(
    message,
  )
})
