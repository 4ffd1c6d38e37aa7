import { cpSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { credentialsOf } from '../../client/access.ts'
import { ChangeWriter } from '../../client/admin/backup/change-file.ts'
import { readDirectory } from '../../client/admin/backup/directory.ts'
import { readSeries } from '../../client/admin/backup/freshness.ts'
import { findEnd } from '../../client/admin/backup/periods.ts'
import { backupName } from '../../client/admin/backup/series.ts'
import { administer } from '../../client/admin.ts'
import { ChangeRecorder } from '../../client/cli/scheduled-backup/change-recorder.ts'
import { Gap } from '../../client/cli/scheduled-backup/recorder-state.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { WatchStream } from '../../node/watch/stream.ts'
import { Watches } from '../../node/watch/watches.ts'
import { WatchBatch } from '../../proto/gen/decree/v1/store.ts'
import { startWriter } from '../support/backup-writer.ts'
import { type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'
import { waitFor } from '../support/wait.ts'

const root = mkdtempSync(join(tmpdir(), 'decree-continuous-'))
const newDirectory = () => mkdtempSync(join(root, 'd-'))
const backups = newDirectory()
const FIRST_MS = 1_000_000
const SECOND_MS = 2_000_000
const accessTo = (address: string, token?: string) => ({ servers: [address], credentials: credentialsOf({ token }) })
/** The revision at which `k` was set to each index. 0 and 1 follow the first backup, and 3 is in a resumed file. */
const revisions: string[] = []
let node: NodeWithFrontends

const record = (directory: string, options = {}) =>
  startWriter(node.address, directory, { continuous: true, ...options })
const endOf = async (directory: string) => (await findEnd(await readDirectory(directory)))!
const list = async (...args: string[]) => JSON.parse((await runClient(['backups', ...args, '--json'])).stdout)

function copyOfBackups(): string {
  const directory = newDirectory()
  cpSync(backups, directory, { recursive: true })
  return directory
}

beforeAll(async () => {
  node = await startWithFrontends()
  const recorder = await ChangeRecorder.open(accessTo(node.address))
  await recorder.retain()
  const write = async () => {
    const { revision } = await node.db.put('k', revisions.length)
    revisions.push(String(revision))
    await recorder.finish()
    expect(recorder.failure).toBeUndefined()
  }
  const backUp = async (ms: number) => {
    const file = join(backups, backupName(ms))
    const made = await node.admin.backup(file)
    recorder.record(`${file}.changes-1`, { ...made, timeMs: made.time.getTime() })
  }
  // A watch cannot resume from revision 0, so the first backup must follow a write.
  await node.db.put('a', 0)
  await backUp(FIRST_MS)
  await node.db.load([
    ['a', 1],
    ['z', 2],
  ])
  await write()
  await write()
  await backUp(SECOND_MS)
  await write()
  recorder.record(join(backups, `${backupName(SECOND_MS)}.changes-2`))
  await write()
  await recorder.close()
  // Version 0.4.0 gave open files their final names.
  for (const name of readdirSync(backups)) renameSync(join(backups, name), join(backups, name.replace('.open', '')))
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

it('changes lists the keys with a prefix, from a point on', async () => {
  const changes = async (...args: string[]) =>
    (await runClient(['changes', '', '--prefix', '--from', backups, ...args])).stdout.match(/".*/g)
  expect(await changes()).toEqual(['"a"  1', '"z"  2', '"k"  0', '"k"  1', '"k"  2', '"k"  3'])
  expect(await changes('--since', revisions[3]!)).toEqual(['"k"  3'])
})

it('backups and changes report a gap', async () => {
  const directory = copyOfBackups()
  rmSync(join(directory, `${backupName(FIRST_MS)}.changes-1`))
  expect((await runClient(['backups', directory])).stdout.match(/^\w+/gm)?.join(' ')).toBe(
    'cluster backup backup exact gap exact',
  )
  const args = ['changes', 'k', '--from', directory]
  expect(await runClient(args)).toMatchObject({
    status: 0,
    stderr: expect.stringContaining('no changes were recorded'),
  })
  expect(await runClient([...args, '--since', revisions[0]!])).toMatchObject({ status: 5 })
  expect(await runClient([...args, '--since', revisions[2]!])).toMatchObject({ status: 0 })
})

it('the headers determine the order of the files, whatever their names', async () => {
  const directory = copyOfBackups()
  renameSync(join(directory, backupName(FIRST_MS)), join(directory, backupName(2 * SECOND_MS)))
  expect((await runClient(['get', 'k', '--from', directory])).stdout).toBe('3\n')
  expect((await getAt(directory, 0)).stdout).toBe('0\n')
})

it.each(['before', 'after'])('a restart just %s a full backup leaves no gap', async (when) => {
  const directory = copyOfBackups()
  const { revision } = await node.db.put('missed', when)
  await node.db.put('missed', 0)
  if (when === 'after') await node.admin.backup(join(directory, backupName(Date.now())))
  await using writer = record(directory)
  if (when === 'before') expect(await writer.next()).toHaveProperty('file')
  await writer.stop()
  const { stdout } = await runClient(['get', 'missed', '--from', directory, '--at', String(revision)])
  expect([stdout, writer.events]).toEqual([when, []])
})

it('the recording resumes after the latest backup, even if the files of the previous one reach further', async () => {
  const directory = newDirectory()
  await using first = record(directory)
  await first.next()
  await node.db.put('overlap', 1)
  await node.admin.backup(join(directory, backupName(Date.now() + 1_000)))
  await node.db.put('overlap', 2)
  await first.stop()
  await node.db.put('overlap', 3)
  await record(directory).stop()
  expect((await runClient(['get', 'overlap', '--from', directory])).stdout).toBe('3\n')
})

it('the recording continues across full backups and their deletion, and a stop saves the last write', async () => {
  const directory = newDirectory()
  await using writer = record(directory, { everyMs: 1_000, keep: 2 })
  let count = 0
  while (writer.events.length < 3) await node.db.put('count', ++count)
  await writer.stop()
  expect(writer.events.filter((event) => event instanceof Error)).toEqual([])
  expect(await list(directory, '--verify')).toMatchObject({ periods: [{ kind: 'exact' }], problems: [] })
  expect((await runClient(['get', 'count', '--from', directory])).stdout).toBe(`${count}\n`)
  const metrics = join(directory, 'decree-backup.prom')
  expect(readFileSync(metrics, 'utf8')).toMatch(/^decree_backup_recorded_timestamp_seconds.* \d{10}/m)
  expect(statSync(metrics).mode & 0o777).toBe(0o644)
})

it('the first backup leaves no gap, even if the node rejects watches at first', async () => {
  const directory = newDirectory()
  const other = await startWithFrontends()
  onTestFinished(other.stop)
  const accept = vi.spyOn(Watches.prototype, 'accept')
  onTestFinished(() => accept.mockRestore())
  for (let count = 0; count < 7; count++) accept.mockReturnValueOnce('this node is starting.')
  await other.db.put('k', 0)
  await using writer = startWriter(other.address, directory, { continuous: true })
  await writer.next()
  await other.db.put('k', 1)
  await other.db.put('k', 2)
  await writer.stop()
  expect(writer.events).toEqual([])
  expect((await runClient(['changes', 'k', '--from', directory])).stdout.match(/\d$/gm)).toEqual(['1', '2'])
})

it('the writer rejects a second one, and starts over if its files are deleted', async () => {
  const directory = newDirectory()
  await using writer = record(directory)
  await writer.next()
  await expect(record(directory).done).rejects.toThrow('in use')
  for (const name of readdirSync(directory)) rmSync(join(directory, name), { force: true })
  expect(String(await writer.next())).toContain('moved, deleted')
  await waitFor('a new backup', () => endOf(directory))
  await expect(record(directory).done).rejects.toThrow('in use')
})

it('a full restore suspends the tokens that were revoked, suspended or restricted later', async () => {
  const directory = newDirectory()
  const source = await startWithFrontends()
  onTestFinished(source.stop)
  const { secret: token } = await source.admin.tokens.add({ name: 'ops', admin: true })
  const { tokens } = administer({ servers: source.address, token })
  for (const name of ['leaked', 'job', 'narrowed', 'widened']) await tokens.add({ name, read: ['a/'], call: ['m.p'] })
  await using writer = startWriter(source.address, directory, { continuous: true, token })
  await writer.next()
  await tokens.revoke('leaked')
  await tokens.suspend('job')
  await tokens.update('narrowed', { read: ['a/b/'], call: ['m.p'] })
  await tokens.update('widened', { read: [''], call: ['m.*'] })
  await writer.stop()
  const { path, origin } = (await endOf(directory)).chain
  const renamed = join(directory, 'copy.gz')
  cpSync(path, renamed)
  for (const args of [[directory, '--at', String(origin.revision)], [path], [renamed]]) {
    const { stdout } = await runClient(['restore', ...args, '--directory', newDirectory()])
    expect(stdout).toContain('restored as suspended: "leaked", "job", and "narrowed"\n')
  }
  expect((await runClient(['restore', directory, '--directory', newDirectory()])).stdout).toMatch(/^\d+ entr.*\n$/)

  const target = await startWithFrontends()
  onTestFinished(target.stop)
  await target.admin.restore(path)
  const restored = administer({ servers: target.address, token }).tokens
  const suspended = async () => (await restored.list()).filter((each) => each.suspended).map(({ name }) => name)
  expect(await suspended()).toEqual(['leaked', 'job', 'narrowed'])
  await restored.resume('job')
  expect(await suspended()).toEqual(['leaked', 'narrowed'])
})

it.each(['old', 'new'])(
  'if all administrators were revoked later, a restore keeps the chosen one: %s',
  async (name) => {
    const directory = newDirectory()
    const source = await startWithFrontends()
    const target = await startWithFrontends()
    for (const each of [source, target]) onTestFinished(each.stop)
    const { secret: old } = await source.admin.tokens.add({ name: 'old', admin: true })
    const path = join(directory, backupName(Date.now() - 60_000))
    await administer({ servers: source.address, token: old }).backup(path)
    const { secret } = await administer({ servers: source.address, token: old }).tokens.add({
      name: 'new',
      admin: true,
    })
    const later = administer({ servers: source.address, token: secret })
    await later.tokens.revoke('old')
    await later.backup(join(directory, backupName(Date.now())))

    await expect(target.admin.restore(path)).rejects.toThrow('keepAdmin: "new" and "old"')
    expect(await target.admin.tokens.list()).toEqual([])
    await target.admin.restore(path, { keepAdmin: name })
    const listed = await administer({ servers: target.address, token: name === 'old' ? old : secret }).tokens.list()
    expect(listed.filter(({ suspended }) => !suspended)).toMatchObject([{ name }])
  },
)

const edit = (change: (bytes: Buffer) => Uint8Array) => (path: string) =>
  writeFileSync(path, change(readFileSync(path)))

it.each([
  ['missing', rmSync, 'done'],
  ['truncated', edit((bytes) => bytes.subarray(0, -20)), 'damaged'],
])('the previous backup stands in for a %s one', async (_, harm, status) => {
  const directory = copyOfBackups()
  harm(join(directory, backupName(SECOND_MS)))
  expect((await getAt(directory, 3)).stdout).toBe('3\n')
  expect(await list(directory, '--verify')).toMatchObject({ status, periods: [{ kind: 'exact' }] })
})

it.each([40, -1])('damage at byte %i of the last file does not pass for the end of the recording', async (at) => {
  const directory = copyOfBackups()
  edit((bytes) => bytes.with(at, ~bytes.at(at)!))(join(directory, `${backupName(SECOND_MS)}.changes-2`))
  expect((await runClient(['get', 'k', '--from', directory])).stderr).toContain('is damaged')
  expect((await readSeries(directory)).changes?.problem).toContain('is damaged')
  await record(directory).stop()
  expect((await endOf(directory)).problem).toBeUndefined()
})

async function replaceWithForeign(path: string): Promise<void> {
  rmSync(path)
  const writer = new ChangeWriter(path, { cluster: 'other', revision: 0, timeMs: 0 })
  await writer.append([], { revision: 999, timeMs: 0 })
  await writer.close()
}

it.each<[string, string, (path: string) => void | Promise<void>, string]>([
  ['torn', '.changes-2', edit((bytes) => bytes.subarray(0, bytes.indexOf('"}') + 12)), 'does not cover'],
  ['damaged', '.changes-2', edit((bytes) => bytes.map((byte, at) => (at === 40 ? ~byte : byte))), 'is damaged'],
  ['foreign', '.changes-2', replaceWithForeign, 'another cluster'],
  ['missing', '.changes-1', rmSync, 'the file before it is missing'],
])('a %s file (%s) limits the range, and a restore beyond it writes nothing', async (_, suffix, harm, why) => {
  const directory = copyOfBackups()
  await harm(join(directory, backupName(SECOND_MS) + suffix))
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
    recorder.record(join(newDirectory(), 'changes'), { cluster: 'another', revision: 1, timeMs: 0 })
    return waitFor('a failure', () => recorder.failure)
  }
  expect(await failureOf()).toBeInstanceOf(Gap)
  const { secret: token } = await other.admin.tokens.add({ name: 'ops', admin: true })
  const reader = await administer({ servers: other.address, token }).tokens.add({ name: 'reader', read: [''] })
  expect(await failureOf(reader.secret)).toMatchObject({ code: 'not_allowed' })
})

it('the backup of an empty replacement cluster does not hide the lost cluster', async () => {
  const directory = newDirectory()
  const other = await startWithFrontends()
  onTestFinished(other.stop)
  cpSync(backups, directory, { recursive: true })
  await other.admin.backup(join(directory, backupName(Date.now() + 1_000)))
  const last = await runClient(['changes', 'k', '--from', backups, '--since', revisions[3]!, '--json'])
  const timeMs = Date.parse(JSON.parse(last.stdout).time)
  // The millisecond of the last write is not covered yet, because further writes could share it.
  const justBefore = new Date(timeMs - 1).toISOString()
  expect((await runClient(['get', 'k', '--from', directory, '--at', justBefore])).stdout).toBe('2\n')
  expect((await getAt(directory, 2)).stdout).toBe('2\n')
  expect((await getAt(join(directory, backupName(SECOND_MS)), 2)).stdout).toBe('2\n')
  expect((await runClient(['get', 'k', '--from', directory])).stdout).toBe('3\n')
})

it('an approximate state needs consent, unless the requested keys did not change in its period', async () => {
  const directory = newDirectory()
  const file = join(directory, backupName(FIRST_MS))
  const { cluster, revision, time } = await node.admin.backup(file)
  const later = { revision: revision + 100, timeMs: time.getTime() + 100 }
  const changes = [
    { key: 'k', value: undefined, revision: later.revision, version: 0, expiresMs: 0, created: 0, owner: '' },
  ]
  const writer = new ChangeWriter(`${file}.changes-1`, { cluster, revision, timeMs: time.getTime() })
  await writer.append([{ ...WatchBatch.decode(new Uint8Array()), ...later, changes, merged: true }], later)
  await writer.close()
  await node.db.put('k', 'newer')
  const args = ['--server-ip', node.address, 'restore', directory, 'k', '--exact', '--before', String(later.revision)]
  expect((await runClient(args)).stderr).toContain(`no closer state than that of ${time.toISOString()}`)
  expect(await node.db.get('k')).toBe('newer')
  const at = new Date(later.timeMs - 1)
  await expect(node.admin.restorePrefix(directory, 'k', { at })).rejects.toThrow('recorded as one')
  expect(await node.admin.restorePrefix(directory, 'z', { at })).toMatchObject({ saved: 1 })
  for (const command of ['get', 'scan', 'export'])
    expect(await runClient([command, 'z', '--from', directory, '--at', at.toISOString()])).toMatchObject({ status: 0 })
  for (const command of [
    ['get', 'k', '--from'],
    ['export', '--from'],
    ['restore', '--directory', newDirectory()],
  ]) {
    const use = (...more: string[]) => runClient([...command, directory, '--at', at.toISOString(), ...more])
    expect(await use()).toMatchObject({ status: 1, stdout: '', stderr: expect.stringContaining('add --yes') })
    expect(await use('--yes')).toMatchObject({ status: 0, stderr: expect.stringContaining('recorded as one') })
  }
  expect((await list(directory)).periods).toMatchObject([{ kind: 'exact' }, { kind: 'approximate' }, { kind: 'exact' }])
})

it('a large batch waits for a slow directory', async () => {
  const other = await startWithFrontends()
  onTestFinished(() => other.stop())
  await other.db.put('a', 0)
  const file = join(newDirectory(), backupName(FIRST_MS))
  const made = await other.admin.backup(file)
  const setPaused = vi.spyOn(WatchStream.prototype, 'setPaused')
  onTestFinished(() => setPaused.mockRestore())
  const recorder = await ChangeRecorder.open(accessTo(other.address), async () => {
    await waitFor('the pause', () => setPaused.mock.calls.length > 0)
  })
  onTestFinished(() => recorder.close())
  await recorder.retain()
  // These values exceed the node's memory for decrees, so they arrive as one batch.
  for (let n = 0; n < 40; n += 1) await other.db.put(`large/${n}`, 'x'.repeat(500_000))
  recorder.record(`${file}.changes-1`, { ...made, timeMs: made.time.getTime() })
  await recorder.finish()
  expect(recorder.failure).toBeUndefined()
  expect(statSync(`${file}.changes-1.open`).size).toBeGreaterThan(40 * 500_000)
})
