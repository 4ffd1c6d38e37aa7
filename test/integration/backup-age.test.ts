import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { backupName } from '../../client/admin/backup/series.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'
import { waitFor } from '../support/wait.ts'
import { copyTo, get, namesIn, recordings } from './recordings.ts'

const DAY_MS = 86_400_000
const LIMITED = { keep: 1, everyMs: DAY_MS, maxAgeMs: 30 * DAY_MS }

let node: NodeWithFrontends
beforeAll(async () => {
  node = await startWithFrontends()
  await node.db.put('k', 0)
  return node.stop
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

it('the last backup is kept with a warning until a new one replaces it', async () => {
  const directory = newDirectory()
  const last = await backUp(directory, 100)
  await using writer = record(directory, LIMITED)
  expect(await writer.next()).toMatchObject({ deleted: 1 })
  expect(writer.warnings).toEqual([expect.stringContaining(`older than --max-age, starting with ${basename(last)}`)])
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
