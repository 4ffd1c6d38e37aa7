import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { saveBackup } from '../../client/admin/backup/backup.ts'
import { ChangeWriter, finishChangeFile } from '../../client/admin/backup/change-file.ts'
import { openBackupAt } from '../../client/admin/backup/recovery.ts'
import { backupName } from '../../client/admin/backup/series.ts'
import { Retention } from '../../client/cli/scheduled-backup/retention.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { encodeValue } from '../../client/value.ts'
import { BackupState, type Epoch, WatchBatch } from '../../proto/gen/decree/v1/store.ts'

// Synthetic directories, in which a transaction sets `k` to the current second once a second.

const cluster = 'c0ffee'
let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-directories-'))
  return () => rmSync(directory, { recursive: true })
})

const pathOf = (second: number) => join(directory, backupName(second * 1_000))
const entriesAt = (second: number, revision: number) => [
  { key: 'k', value: encodeValue(second, 'k'), revision, version: 0, expiresMs: 0, created: 0, owner: '' },
]
const read = (...args: string[]) => runClient([...args, '--from', directory])

async function backUp(
  second: number,
  revision = second,
  named = second,
  more: Partial<BackupState> = {},
): Promise<void> {
  const state = { ...BackupState.decode(new Uint8Array()), cluster, revision, timeMs: second * 1_000, entries: 1 }
  await saveBackup(
    Readable.from([{ state: { ...state, ...more }, entries: entriesAt(second, revision).slice(0, more.entries) }]),
    pathOf(named),
  )
}

/** Records the seconds after `from`, up to `to`. The revisions are lower than the seconds by `rewound`. */
async function record(
  named: number,
  from: number,
  to: number,
  { number = 1, rewound = 0, epochs = [] as Epoch[] } = {},
): Promise<void> {
  const pointAt = (second: number) => ({ revision: second - rewound, timeMs: second * 1_000 })
  const writer = new ChangeWriter(`${pathOf(named)}.changes-${number}`, { cluster, ...pointAt(from) })
  const batches = Array.from({ length: to - from }, (_, n) => from + 1 + n).map((second) => ({
    ...WatchBatch.decode(new Uint8Array()),
    ...pointAt(second),
    changes: entriesAt(second, second - rewound),
  }))
  await writer.append(batches, pointAt(to), epochs)
  await writer.close()
  await finishChangeFile(writer.path, {})
}

it('a batch that is too large for memory is applied and listed without its abandoned parts', async () => {
  await backUp(10)
  const value = encodeValue('x'.repeat(2 ** 20), 'value')
  const part = (key: string, revision: number, more: Partial<WatchBatch> = {}): WatchBatch => ({
    ...WatchBatch.decode(new Uint8Array()),
    ...{ revision: 200, timeMs: 200_000, merged: true, more: true, ...more },
    changes: entriesAt(revision, revision).map((entry) => ({ ...entry, key, ...(key.startsWith('big') && { value }) })),
  })
  const big = (name: string) => Array.from({ length: 26 }, (_, n) => part(`big/${name}${n}`, 20))
  const origin = { cluster, revision: 10, timeMs: 10_000 }
  const writer = new ChangeWriter(`${pathOf(10)}.changes-1`, origin)
  await writer.append([part('k0', 11), part('k', 12, { again: true }), part('k2', 99), ...big('kept')], origin)
  await writer.append([part('k', 100, { more: false }), part('k3', 201)], { revision: 200, timeMs: 200_000 })
  await writer.close()

  const backup = await openBackupAt(directory)
  const pages = await Readable.from(backup.read()).toArray().finally(backup.close)
  expect([backup.trailer.entries, pages.flat().length, pages.length]).toEqual([28, 28, 27])
  expect(pages.at(-1)).toMatchObject([{ key: 'k', revision: 100 }, { key: 'k2' }])
  expect((await read('changes', 'k', '--prefix')).stdout).toMatch(/^.*"k2" {2}99\n.*"k" {2}100\n$/)
  expect((await read('get', 'k2', '--at', '50')).stderr).toContain('were recorded as one')
  expect((await read('get', 'k0', '--at', '50')).stderr).toContain('as of')

  vi.stubEnv('TMPDIR', join(directory, 'absent'))
  onTestFinished(() => void vi.unstubAllEnvs())
  await expect(openBackupAt(directory)).rejects.toThrow(/^a temporary file in .*absent cannot be used: .* set TMPDIR/)
})

it('the gap that a deleted backup leaves is not damage', async () => {
  for (const second of [10, 30]) {
    await backUp(second)
    await record(second, second - 1, second + 9)
  }
  expect(await runClient(['backups', directory])).toMatchObject({ status: 0, stdout: expect.stringContaining('gap') })
  expect((await read('changes', 'k')).stderr).not.toContain('error')
})

it('the histories before and after a rollback of all nodes are not combined', async () => {
  await backUp(10)
  await record(10, 10, 17)
  await record(10, 17, 30, { number: 2 })
  await backUp(115, 15)
  await record(115, 115, 124, { rewound: 100 })
  expect(await read('get', 'k')).toMatchObject({ status: 1, stderr: expect.stringContaining('an earlier revision') })
  expect((await read('get', 'k', '--at', new Date(28_000).toISOString())).stdout).toBe('28\n')
  await backUp(20)
  await record(20, 20, 30)
  await backUp(125, 25)
  await record(125, 124, 140, { rewound: 100 })
  expect((await read('get', 'k', '--at', new Date(120_000).toISOString())).stdout).toBe('120\n')
  expect((await read('get', 'k')).stdout).toBe('140\n')
})

it('a rollback to before the first epoch is detected by the times', async () => {
  const epochs = [{ id: 'later', first: 12 }]
  await backUp(10)
  await record(10, 10, 17)
  await record(10, 17, 30, { number: 2, epochs: [{ id: 'abandoned', first: 28 }] })
  await backUp(115, 15, 115, { epochs: { epochs } })
  await record(115, 115, 124, { rewound: 100, epochs })
  expect(await read('get', 'k')).toMatchObject({ status: 1, stderr: expect.stringContaining('an earlier revision') })
})

it('idle time that has passed again after a wrong clock does not count as covered', async () => {
  await backUp(10)
  const idle = new ChangeWriter(`${pathOf(10)}.changes-1`, { cluster, revision: 10, timeMs: 10_000 })
  await idle.append([], { revision: 10, timeMs: 900_000 })
  await idle.close()
  await record(10, 10, 20, { number: 2 })
  const readAt = (second: number) => read('get', 'k', '--at', new Date(second * 1_000).toISOString())
  expect((await readAt(15)).stdout).toBe('15\n')
  expect(await readAt(30)).toMatchObject({ status: 1, stderr: expect.stringContaining('does not cover') })
})

it('a time between two backups of the same revision can be restored', async () => {
  for (const second of [10, 20]) await backUp(second, 10)
  expect((await read('get', 'k', '--at', new Date(15_000).toISOString())).stdout).toBe('10\n')
})

it('a backup that a displaced writer has added does not make the files of its successor look damaged', async () => {
  await backUp(10)
  await record(10, 10, 20)
  await record(10, 20, 30, { number: 2 })
  await backUp(15)
  expect(await runClient(['backups', directory])).toMatchObject({ status: 0, stderr: '' })
  expect((await read('get', 'k')).stdout).toBe('30\n')
})

it('a rollback to the very revision of a backup is reported', async () => {
  await backUp(10)
  await record(10, 10, 20)
  await backUp(110, 10)
  await record(110, 110, 115, { rewound: 100 })
  for (const at of [[], ['--at', new Date(113_000).toISOString()]])
    expect(await read('get', 'k', ...at)).toMatchObject({ status: 1, stderr: expect.stringContaining('rolled back') })
})

it.each([
  ['header', 20, (bytes: Buffer) => bytes.subarray(0, 5)],
  ['end', 5, (bytes: Buffer) => bytes.subarray(0, -20)],
])('a wrong clock does not hide that the %s of the latest backup is damaged', async (_, named, harm) => {
  await backUp(110, 110, 10)
  await backUp(120, 120, named)
  writeFileSync(pathOf(named), harm(readFileSync(pathOf(named))))
  expect(await read('get', 'k')).toMatchObject({ status: 1, stderr: expect.stringContaining(pathOf(named)) })
})

it('retention at startup keeps an earlier backup whose changes reach furthest', async () => {
  await backUp(10)
  await record(10, 10, 25)
  await backUp(20)
  await new Retention(directory, 1).prune()
  expect((await read('get', 'k')).stdout).toBe('25\n')
})

// `b20<a10` is a backup of cluster b at second 20, after a restore of cluster a's second 10. `b20-` has no keys.
it.each([
  ['a restored cluster', 'a10 b20<a10', [20]],
  ['two restores in a row', 'a10 b20<a10 c30<b20', [30]],
  ['a restore of an earlier point', 'a10 a15 b20<a10', [20]],
  ['a later backup from a node that does not report the source', 'a10 b20<a10 b30', [30]],
  ['an unused cluster', 'a10 b20-', [10]],
  ['a choice that the operator has made', 'a10 b20 c30<b20', [30]],
  ['no recorded source', 'a10 b20', [10, 20]],
  ['a source from elsewhere', 'a10 b20<x10', [10, 20]],
  ['a cluster that was restored from itself', 'a10 b20 b30<b20', [10, 30]],
  ['two restores of one cluster', 'a10 b20<a10 c30<a10', [20, 30]],
  ['a source that outlasts its copy', 'a10 b20<a10 a30', [20, 30]],
  ['a source that was used beside its copy', 'a10 b20<a10 a30 b40<a10', [30, 40]],
])('the latest state of a directory with %s (%s) is among %j', async (_, history, seconds) => {
  for (const [, id, second, empty, source, at] of history.matchAll(/(\w)(\d+)(-)?(?:<(\w)(\d+))?/g)) {
    const restoredFrom = source ? { cluster: source, revision: Number(at) } : undefined
    await backUp(Number(second), undefined, undefined, { cluster: id!, restoredFrom, entries: empty ? 0 : 1 })
  }
  const { status, stdout, stderr } = await read('get', 'k', '--yes')
  const values = status === 0 ? [stdout] : []
  if (status !== 0) {
    for (const [choice] of stderr.matchAll(/\S+ --at \d+/g))
      values.push((await runClient(['get', 'k', '--from', ...choice.split(' ')])).stdout)
  }
  expect([status, values.map(Number)]).toEqual([seconds.length > 1 ? 1 : 0, seconds])
})

it('a damaged backup of a restored cluster does not make the latest state that of its source', async () => {
  await backUp(10)
  await backUp(20, 20, 20, { cluster: 'b', restoredFrom: { cluster, revision: 10 } })
  writeFileSync(pathOf(20), readFileSync(pathOf(20)).subarray(0, -20))
  expect(await read('get', 'k', '--yes')).toMatchObject({ status: 1, stderr: expect.stringContaining(pathOf(20)) })
})

it.each([
  ['source', 10, { status: 1, stderr: expect.stringContaining('several clusters') }],
  ['restored cluster', 20, { status: 0, stdout: '30\n' }],
])('a source stays a candidate only if its own end is damaged (damage in the %s)', async (_, named, result) => {
  await backUp(10)
  for (const at of [20, 30]) await backUp(at, at, at, { cluster: 'b', restoredFrom: { cluster, revision: 10 } })
  writeFileSync(`${pathOf(named)}.changes-1`, 'damaged'.repeat(100))
  expect(await read('get', 'k', '--yes')).toMatchObject(result)
})

it('a warning names the revisions of a source that are passed over', async () => {
  await backUp(10)
  await backUp(20, 20, 20, { cluster: 'b', restoredFrom: { cluster, revision: 10 } })
  expect((await read('get', 'k')).stderr).not.toContain('warning')
  await record(10, 10, 15)
  expect(await read('get', 'k')).toMatchObject({
    stdout: '20\n',
    stderr: expect.stringContaining(`${pathOf(10)} --at 15`),
  })
})

it('retention does not take a removed index for lost data', async () => {
  const entries = ['\0x1', '\0x2', 'k'].map((key) => ({ ...entriesAt(10, 10)[0], key }))
  const state = { ...BackupState.decode(new Uint8Array()), cluster, revision: 10, entries: 3 }
  await saveBackup(Readable.from([{ state, entries }]), pathOf(10))
  await backUp(20)
  expect(await new Retention(directory, 1).prune()).toBe(1)
})
