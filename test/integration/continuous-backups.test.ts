import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { credentialsOf } from '../../client/access.ts'
import { ChangeWriter } from '../../client/admin/backup/change-file.ts'
import { ChangeRecorder, Gap } from '../../client/admin/backup/change-recorder.ts'
import { ContinuousBackup } from '../../client/admin/backup/continuous.ts'
import { openChanges } from '../../client/admin/backup/recovery.ts'
import { backupName, changeFiles } from '../../client/admin/backup/series.ts'
import { administer } from '../../client/admin.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { WatchBatch } from '../../proto/gen/decree/v1/store.ts'
import { type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'
import { waitFor } from '../support/wait.ts'

const root = mkdtempSync(join(tmpdir(), 'decree-continuous-'))
const newDirectory = () => mkdtempSync(join(root, 'd-'))
const backups = newDirectory()
const [FIRST_MS, SECOND_MS] = [1_000_000, 2_000_000]
const accessTo = (address: string, token?: string) => ({ servers: [address], credentials: credentialsOf({ token }) })
/** The revision at which `k` was set to each index. 0 and 1 follow the first backup, and 3 is in a resumed file. */
const revisions: string[] = []
let node: NodeWithFrontends

beforeAll(async () => {
  node = await startWithFrontends()
  const open = () => new ContinuousBackup(async () => accessTo(node.address), backups)
  const write = async (ms: number) => {
    const { revision } = await node.db.put('k', revisions.length)
    revisions.push(String(revision))
    await waitFor(
      'the change',
      async () => (await openChanges(backups, ms)).reader.skipToEnd().coverage.revision >= revision,
    )
  }
  const [first, resumed] = [open(), open()]
  const backUp = (ms: number) => first.startWith(ms, () => node.admin.backup(join(backups, backupName(ms))))
  // A watch cannot resume from revision 0, so the first backup must follow a write.
  await node.db.put('a', 0)
  await backUp(FIRST_MS)
  await node.db.load([
    ['a', 1],
    ['z', 2],
  ])
  await write(FIRST_MS)
  await write(FIRST_MS)
  await backUp(SECOND_MS)
  await write(SECOND_MS)
  first.close()
  expect(await resumed.recordFor(100, SECOND_MS).next()).toMatchObject({ done: true })
  await write(SECOND_MS)
  resumed.close()
})

afterAll(async () => {
  await node.stop()
  rmSync(root, { recursive: true })
})

const getAt = (directory: string, index: number) =>
  runClient(['get', 'k', '--from', directory, '--at', revisions[index]!])

it('get, scan, export and changes read the recorded states', async () => {
  for (const index of revisions.keys()) expect((await getAt(backups, index)).stdout).toBe(`${index}\n`)
  const read = async (...args: string[]) => (await runClient([...args, '--from', backups])).stdout
  expect(await read('scan', '--at', revisions[0]!)).toBe('a\t1\nk\t0\nz\t2\n')
  expect(await read('scan', '--reverse', '--after', 'z', '--limit', '1')).toBe('k\t3\n')
  expect(JSON.parse(await read('export', 'k', '--at', revisions[1]!))).toEqual({ key: 'k', value: 1 })
  expect((await read('changes', 'k')).match(/revision .*/g)).toEqual(revisions.map((at, n) => `revision ${at}  ${n}`))
})

it.each(['before', 'after'])('a restart just %s a full backup leaves no gap', async (when) => {
  const directory = newDirectory()
  const open = () => new ContinuousBackup(async () => accessTo(node.address), directory)
  const backUp = (ms: number) => node.admin.backup(join(directory, backupName(ms)))
  const [first, restarted] = [open(), open()]
  onTestFinished(() => restarted.close())
  await first.startWith(FIRST_MS, () => backUp(FIRST_MS))
  await waitFor('a change file', () => changeFiles(directory, FIRST_MS).length > 0)
  first.close()
  const { revision } = await node.db.put('missed', when)
  // The backup must be later than the end of the change file.
  const { timeMs } = (await openChanges(directory, FIRST_MS)).reader.skipToEnd().coverage
  await waitFor(
    'a later write',
    async () => Number((await node.db.run('put "missed" 0; return now();')).value) > timeMs,
  )
  await (when === 'before' ? restarted.startWith(SECOND_MS, () => backUp(SECOND_MS)) : backUp(SECOND_MS))
  const reports: unknown[] = []
  await waitFor('the missed change', async () => {
    for await (const error of restarted.recordFor(100, SECOND_MS)) reports.push(error)
    return (await openChanges(directory, FIRST_MS)).reader.skipToEnd().coverage.revision >= revision
  })
  const { stdout } = await runClient(['get', 'missed', '--from', directory, '--at', String(revision)])
  expect([stdout, reports]).toEqual([when, []])
})

const edit = (change: (bytes: Buffer) => Uint8Array) => (path: string) =>
  writeFileSync(path, change(readFileSync(path)))

function replaceWithForeign(path: string): void {
  rmSync(path)
  const writer = new ChangeWriter(path, { cluster: 'other', revision: 0, timeMs: 0 })
  writer.append([], { revision: 999, timeMs: 0 })
  writer.close()
}

it.each<[string, string, (path: string) => void, string]>([
  ['torn', '.changes-2', edit((bytes) => bytes.subarray(0, bytes.indexOf('"}') + 12)), 'does not cover'],
  ['damaged', '.changes-2', edit((bytes) => bytes.map((byte, at) => (at === 40 ? ~byte : byte))), 'is damaged'],
  ['foreign', '.changes-2', replaceWithForeign, 'another cluster'],
  ['missing', '.changes-1', rmSync, 'the file before it is missing'],
  ['missing', '', rmSync, 'cannot be read'],
])('a %s file (%s) limits the range, and a restore beyond it writes nothing', async (_, suffix, harm, why) => {
  const directory = newDirectory()
  cpSync(backups, directory, { recursive: true })
  harm(join(directory, backupName(SECOND_MS) + suffix))
  await node.db.put('k', 'live')
  const { status, stderr } = await runClient([
    '--server-ip',
    node.address,
    'restore',
    directory,
    'k',
    '--exact',
    '--at',
    revisions[3]!,
  ])
  expect([status, await node.db.get('k')]).toEqual([1, 'live'])
  expect(stderr).toContain(why)
  expect(stderr).toMatch(/available: .* to .*\(revision \d+\)/)
  expect((await getAt(directory, 1)).stdout).toBe('1\n')
})

it('rejects a time that is not covered or is ambiguous', async () => {
  const get = (at: string) => runClient(['get', 'k', '--from', backups, '--at', at])
  for (const at of ['1969-01-01T00:00Z', '2999-01-01 00:00:00+02:00'])
    expect((await get(at)).stderr).toContain('does not cover')
  for (const at of ['2026-12-28T14:02:59', '2026-02-30T00:00Z', '14:02'])
    await expect(get(at)).rejects.toThrow('with a zone')
})

it('a different cluster needs a new backup, and only an administrator may record changes', async () => {
  const other = await startWithFrontends()
  onTestFinished(other.stop)
  const failureOf = async (token?: string) => {
    const recorder = await ChangeRecorder.open(accessTo(other.address, token))
    recorder.record(join(newDirectory(), 'changes'), 'another', { revision: 1, timeMs: 0 })
    return waitFor('a failure', () => recorder.failure)
  }
  expect(await failureOf()).toBeInstanceOf(Gap)
  const { secret: token } = await other.admin.tokens.add({ name: 'ops', admin: true })
  const reader = await administer({ servers: other.address, token }).tokens.add({ name: 'reader', read: [''] })
  expect(await failureOf(reader.secret)).toMatchObject({ code: 'not_allowed' })
})

it('the backup of an empty replacement cluster does not hide the lost cluster', async () => {
  const [directory, other] = [newDirectory(), await startWithFrontends()]
  onTestFinished(other.stop)
  cpSync(backups, directory, { recursive: true })
  await other.admin.backup(join(directory, backupName(Date.now() + 1_000)))
  const { timeMs } = [...(await openChanges(directory, SECOND_MS)).reader.batches()].at(-1)!
  // The millisecond of the last write is not covered yet, because further writes could share it.
  const justBefore = new Date(timeMs - 1).toISOString()
  expect((await runClient(['get', 'k', '--from', directory, '--at', justBefore])).stdout).toBe('2\n')
  expect((await getAt(directory, 2)).stdout).toBe('2\n')
  expect((await getAt(join(directory, backupName(SECOND_MS)), 2)).stdout).toBe('2\n')
  expect((await runClient(['get', 'k', '--from', directory])).stderr).toContain('several clusters')
})

it('an exact restore asks before it falls back to a much earlier state', async () => {
  const directory = newDirectory()
  const file = join(directory, backupName(FIRST_MS))
  const { cluster, revision, time } = await node.admin.backup(file)
  const later = { revision: revision + 100, timeMs: time.getTime() + 3_600_000 }
  const changes = [
    { key: 'k', value: undefined, revision: later.revision, version: 0, expiresMs: 0, created: 0, owner: '' },
  ]
  const writer = new ChangeWriter(`${file}.changes-1`, { cluster, revision, timeMs: time.getTime() })
  writer.append([{ ...WatchBatch.decode(new Uint8Array()), ...later, changes, merged: true }], later)
  writer.close()
  await node.db.put('k', 'newer')
  const args = ['--server-ip', node.address, 'restore', directory, 'k', '--exact', '--before', String(later.revision)]
  expect((await runClient(args)).stderr).toContain(`no closer state than that of ${time.toISOString()}`)
  expect(await node.db.get('k')).toBe('newer')
})
