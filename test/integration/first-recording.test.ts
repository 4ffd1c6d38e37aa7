// A large store's first backup takes longer than the cluster keeps the changes that follow it.
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { ChangeWriter } from '../../client/admin/backup/change-file.ts'
import { readDirectory } from '../../client/admin/backup/directory.ts'
import { followChain } from '../../client/admin/backup/periods.ts'
import { backupName } from '../../client/admin/backup/series.ts'
import { ChangeRecorder } from '../../client/cli/scheduled-backup/change-recorder.ts'
import { Gap } from '../../client/cli/scheduled-backup/recorder-state.ts'
import { SpaceBudget } from '../../client/cli/scheduled-backup/space.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { DEFAULT_WATCH_OPTIONS } from '../../node/watch/options.ts'
import { type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'
import { waitFor } from '../support/wait.ts'
import { get, namesIn, recordings } from './recordings.ts'

const VALUE_BYTES = 500_000
let node: NodeWithFrontends
const { newDirectory, record } = recordings(() => node)

beforeAll(async () => {
  node = await startWithFrontends()
  await node.db.put('k', 'old')
})
afterAll(() => node.stop())

const { publishDraft, recordDraft } = ChangeRecorder.prototype

/** Runs `work` just before the next backup's snapshot, and `prepare` before its draft begins. */
function beforeSnapshot(work: (recorder: ChangeRecorder) => Promise<unknown>, prepare?: () => Promise<unknown>): void {
  const spy = vi.spyOn(ChangeRecorder.prototype, 'recordDraft')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementationOnce(async function (this: ChangeRecorder, ...args) {
    await prepare?.()
    await recordDraft.apply(this, args)
    await work(this)
  })
}

/** Runs `work` after the next backup's snapshot, and before the writer continues from that backup. */
function duringBackup(work: () => Promise<void>): void {
  const spy = vi.spyOn(ChangeRecorder.prototype, 'publishDraft')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementationOnce(async function (this: ChangeRecorder, backup) {
    await work()
    return publishDraft.call(this, backup)
  })
}

const draftBytes = (directory: string): number =>
  namesIn(directory, /draft$/).reduce((sum, name) => sum + statSync(join(directory, name)).size, 0)

async function kindsOfPeriods(directory: string): Promise<string[]> {
  const { periods, problems } = JSON.parse((await runClient(['backups', directory, '--verify', '--json'])).stdout)
  expect(problems).toEqual([])
  return periods.map(({ kind }: { kind: string }) => kind)
}

/** Writes `k` twice, and then more than the node keeps in memory. Returns the revision of the first write. */
async function outlastNode(directory: string): Promise<string> {
  const { revision } = await node.db.put('k', 'during')
  await node.db.put('k', 'latest')
  for (let count = 1; (count - 4) * VALUE_BYTES < DEFAULT_WATCH_OPTIONS.valueBytesMax; count += 1) {
    await node.db.put('large', String(count % 10).repeat(VALUE_BYTES))
    await waitFor('the recording', () => draftBytes(directory) > (count - 4) * VALUE_BYTES)
  }
  expect(namesIn(directory, /changes-\d+(\.open)?$/)).toEqual([])
  return String(revision)
}

const getAt = async (directory: string, revision: string) =>
  (await runClient(['get', 'k', '--from', directory, '--at', revision])).stdout

it('every change during the first backup is recorded', async () => {
  const directory = newDirectory()
  let revision = ''
  duringBackup(async () => {
    revision = await outlastNode(directory)
  })
  await using writer = record(directory)
  expect(await writer.next()).toHaveProperty('file')
  await node.db.put('k', 'after')
  await writer.stop()
  expect([writer.events, namesIn(directory, /partial/)]).toEqual([[], []])
  expect(await kindsOfPeriods(directory)).toEqual(['exact'])
  expect([await getAt(directory, revision), await get('k', directory)]).toEqual(['during', 'after'])
})

it('a stop saves the last changes, even if the compression of the draft would take too long', async () => {
  const directory = newDirectory()
  let revision = ''
  duringBackup(async () => {
    revision = await outlastNode(directory)
  })
  // The compression takes a second for each of the draft's frames.
  const check = vi.spyOn(SpaceBudget.prototype, 'checkCompression').mockImplementation(async () => {
    if (namesIn(directory, /changes-1\.open$/).length > 0) await pause(1_000)
  })
  onTestFinished(() => check.mockRestore())
  await using writer = record(directory)
  expect(await writer.next()).toHaveProperty('file')
  await waitFor('the compression', () => check.mock.calls.length > 0)
  await node.db.put('k', 'last')
  await writer.stop()
  expect(writer.events.map(String)).toEqual([expect.stringMatching(/changes-1 was not compressed: the backup is stop/)])
  expect(await kindsOfPeriods(directory)).toEqual(['exact'])
  expect([await getAt(directory, revision), await get('k', directory)]).toEqual(['during', 'last'])
})

it('every change during the backup after a gap is recorded', async () => {
  const directory = newDirectory()
  const other = await startWithFrontends()
  try {
    await other.db.put('k', 'elsewhere')
    await other.admin.backup(join(directory, 'decree-20200101T000000Z.gz'))
  } finally {
    await other.stop()
  }
  let revision = ''
  duringBackup(async () => {
    revision = await outlastNode(directory)
  })
  await using writer = record(directory, { everyMs: 1e12 })
  expect(await writer.next()).toBeInstanceOf(Gap)
  expect(await writer.next()).toHaveProperty('file')
  await writer.stop()
  expect(await kindsOfPeriods(directory)).toEqual(['exact', 'exact'])
  expect(await getAt(directory, revision)).toBe('during')
})

it('the changes during a failed first backup are deleted, and the next backup records its own', async () => {
  const directory = newDirectory()
  beforeSnapshot(async () => {
    await node.db.put('k', 'failing')
    await waitFor('the draft', () => draftBytes(directory) > 0)
  })
  const onProgress = vi.fn().mockImplementationOnce(() => {
    throw new Error('the disk is broken')
  })
  await using writer = record(directory, { fileMs: 3_600_000, onProgress })
  expect(String(await writer.next())).toContain('the disk is broken')
  expect(await writer.next()).toHaveProperty('file')
  await node.db.put('k', 'retried')
  await writer.stop()
  expect(writer.warnings).toEqual([])
  expect(namesIn(directory, /changes/)).toEqual([`${namesIn(directory, /gz$/)}.changes-1`])
  expect([await kindsOfPeriods(directory), await get('k', directory)]).toEqual([['exact'], 'retried'])
})

it('a failed draft is reported, and the recording starts from the backup instead', async () => {
  const directory = newDirectory()
  const append = vi.spyOn(ChangeWriter.prototype, 'append').mockRejectedValueOnce(new Error('the disk is broken'))
  onTestFinished(() => append.mockRestore())
  beforeSnapshot((recorder) => waitFor('the failed write', () => recorder.failure))
  duringBackup(async () => void (await node.db.put('k', 'undrafted')))
  await using writer = record(directory)
  expect(await writer.next()).toHaveProperty('file')
  await writer.stop()
  expect(writer.warnings).toEqual([expect.stringMatching(/were not recorded.*the disk is broken/)])
  expect([await kindsOfPeriods(directory), await get('k', directory)]).toEqual([['exact'], 'undrafted'])
})

it.each([1, 100])('after a rollback by %i revisions, no new file continues the earlier backup', async (lostCount) => {
  const directory = newDirectory()
  const file = join(directory, backupName(Date.now() - 60_000))
  const { cluster, revision, time } = await node.admin.backup(file)
  const lost = new ChangeWriter(`${file}.changes-1`, { cluster, revision, timeMs: time.getTime() })
  await lost.append([], { revision: revision + lostCount, timeMs: time.getTime() })
  await lost.close()
  // A draft would begin at the first write, and the snapshot follows the second.
  const write = () => node.db.put('k', 'rolled back')
  beforeSnapshot(write, write)
  await using writer = record(directory)
  expect(await writer.next()).toBeInstanceOf(Gap)
  expect(await writer.next()).toHaveProperty('file')
  await writer.stop()
  const [earlier] = (await readDirectory(directory)).chains
  expect((await followChain(earlier!)).periods).toMatchObject([{ to: { revision: revision + lostCount } }])
})
