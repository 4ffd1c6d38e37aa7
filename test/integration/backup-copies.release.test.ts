import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import {
  cpSync,
  mkdtempSync,
  promises,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { saveBackup } from '../../client/admin/backup/backup.ts'
import { backupName } from '../../client/admin/backup/series.ts'
import { administer } from '../../client/admin.ts'
import { Copier } from '../../client/cli/scheduled-backup/copier.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { encodeValue } from '../../client/value.ts'
import { BackupState } from '../../proto/gen/decree/v1/store.ts'
import { startWriter } from '../support/backup-writer.ts'
import { killAndWait, runCommand } from '../support/commands.ts'
import { type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'
import { connect } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'
import { copyTo, finishedIn, get, logOf, metric, namesIn, recordings } from './recordings.ts'

const MiB = 2 ** 20
let node: NodeWithFrontends
beforeAll(async () => {
  node = await startWithFrontends()
  await node.db.put('k', 0)
  return node.stop
})
const { root, newDirectory, record, finishFile } = recordings(() => node)

describe('finished change files', () => {
  const original = newDirectory()
  let first = ''

  beforeAll(async () => {
    await using writer = record(original)
    await writer.next()
    for (const value of [1, 2, 3]) await finishFile(original, value)
    await writer.stop()
    await using next = record(original, { everyMs: 1_000 })
    await next.next()
    await node.db.put('k', 4)
    await next.stop()
    first = namesIn(original, /gz$/)[0]!
  })

  const list = async (directory: string) =>
    JSON.parse((await runClient(['backups', directory, '--verify', '--json'])).stdout)
  const copyWithout = (isLeftOut: (name: string) => boolean): string => {
    const copy = newDirectory()
    for (const name of readdirSync(original)) if (!isLeftOut(name)) cpSync(join(original, name), join(copy, name))
    return copy
  }
  const numberOf = (name: string) => Number(name.split('-').at(-1))

  it('restore every point, and none stays open', async () => {
    expect(namesIn(original, /open$/)).toEqual([])
    expect(await list(original)).toMatchObject({ periods: [{ kind: 'exact' }], problems: [] })
    expect((await runClient(['changes', 'k', '--from', original])).stdout.match(/\d$/gm)).toEqual(['1', '2', '3', '4'])
  })

  it('are reported if they are truncated anywhere', async () => {
    const copy = copyWithout(() => false)
    const path = join(copy, `${first}.changes-3`)
    const whole = readFileSync(path)
    for (const length of [0, 1, 2, 20, whole.length >> 1, whole.length - 9, whole.length - 1]) {
      writeFileSync(path, whole.subarray(0, length))
      expect(await list(copy), `${length} bytes`).toMatchObject({ status: 'damaged' })
    }
  })

  it('do not pass for the end of a copy if they are empty', async () => {
    const copy = copyWithout((name) => !name.startsWith(first) || numberOf(name) > 3)
    writeFileSync(join(copy, `${first}.changes-3`), '')
    expect(await list(copy)).toMatchObject({ status: 'damaged' })
    expect(await runClient(['get', 'k', '--from', copy])).toMatchObject({ status: 1 })
  })

  it.each([1, 2, 3])("are reported if a backup's files from number %i on are missing", async (number) => {
    const copy = copyWithout((name) => name.startsWith(`${first}.`) && numberOf(name) >= number)
    expect((await list(copy)).problems).toEqual([expect.stringMatching(/changes-\d is missing/)])
  })

  it('may be absent at the end of a copy, or together with their backup', async () => {
    const recent = copyWithout((name) => name.startsWith(first))
    const early = copyWithout((name) => !name.startsWith(first) || numberOf(name) > 2)
    for (const copy of [recent, early]) expect(await list(copy)).toMatchObject({ problems: [] })
    expect([await get('k', recent), await get('k', early)]).toEqual(['4', '2'])
  })

  it("--at with a backup's name selects that backup, although the name has an earlier time", async () => {
    const directory = newDirectory()
    await node.db.put('k', 'saved')
    await node.admin.backup(join(directory, backupName(Date.now() - 5_000)))
    const [name = ''] = readdirSync(directory)
    expect((await runClient(['get', 'k', '--from', directory, '--at', name])).stdout).toBe('saved')
  })

  it('are made of what a killed writer has left open', async () => {
    const directory = newDirectory()
    const crashed = newDirectory()
    await using writer = record(directory, { fileMs: 60_000 })
    await writer.next()
    await node.db.put('k', 5)
    await waitFor('the change', async () => (await get('k', directory)) === '5')
    for (const name of namesIn(directory, /gz/)) {
      const torn = Buffer.alloc(name.endsWith('.open') ? 9 : 0)
      writeFileSync(join(crashed, name), Buffer.concat([readFileSync(join(directory, name)), torn]))
    }
    await record(crashed).stop()
    expect([namesIn(crashed, /open$/), await get('k', crashed)]).toEqual([[], '5'])
    expect(await list(crashed)).toMatchObject({ problems: [] })
  })

  it('keep every transaction apart while the cluster is busy', async () => {
    const directory = newDirectory()
    await using writer = record(directory)
    await writer.next()
    let count = 0
    while (finishedIn(directory).length < 4)
      await Promise.all(Array.from({ length: 8 }, () => node.db.put('busy', ++count)))
    await writer.stop()
    const { stdout, stderr } = await runClient(['changes', 'busy', '--from', directory])
    expect([stdout.match(/revision/g)?.length, writer.events]).toEqual([count, []])
    expect(stderr).not.toContain('warning')
  })
})

describe('the archive command', () => {
  it("keeps an idle cluster's copy current without new files, but not past an open change", async () => {
    const directory = newDirectory()
    const bucket = newDirectory()
    await using writer = record(directory, { archiveCommand: copyTo(bucket), fileMs: 600_000 })
    await writer.next()
    const idleMs = Date.now()
    await waitFor('the metric', () => metric(directory, 'archived') > idleMs / 1_000)
    expect(logOf(bucket)).toHaveLength(1)
    await node.db.put('k', 6)
    const writtenMs = Date.now()
    await waitFor('the recording', () => metric(directory, 'recorded') > writtenMs / 1_000 + 1)
    expect(metric(directory, 'archived')).toBeLessThanOrEqual(writtenMs / 1_000)
  })

  it('copies the latest backup before a backlog', async () => {
    const directory = newDirectory()
    const bucket = newDirectory()
    const names = [3, 2, 1].map((minutes) => backupName(Date.now() - minutes * 60_000))
    for (const name of names) await node.admin.backup(join(directory, name))
    await startWriter(node.address, directory, { archiveCommand: copyTo(bucket) }).stop()
    expect(logOf(bucket)).toEqual([names[2], names[0], names[1]])
  })

  it('copies what was recorded if the cluster has stopped first, and may outlast the limit for recording', async () => {
    const directory = newDirectory()
    const bucket = newDirectory()
    const other = await startWithFrontends()
    const archiveCommand = ['sh', '-c', 'until [ -e "$0/go" ]; do sleep 0.1; done; cp "$1" "$0"', bucket, '{path}']
    const writer = startWriter(other.address, directory, { continuous: true, archiveCommand })
    await writer.next()
    await other.db.put('k', 'last')
    await waitFor('the recording', async () => (await get('k', directory)) === 'last')
    await other.stop()
    const stopped = writer.stop().catch(String)
    await waitFor('the limit', () => writer.warnings.join().includes('for the last copies'))
    writeFileSync(join(bucket, 'go'), '')
    expect(await stopped).toMatch(/before it could record the latest changes$/)
    expect(await get('k', bucket)).toBe('last')
  })

  const isGone = async (pid: string) => /^\s*(Z|$)/.test((await runCommand(['ps', '-o', 'stat=', '-p', pid])).stdout)
  const pidIn = (file: string) => waitFor('the child', () => readFileSync(file, 'utf8').trim() || undefined)

  /** Starts a writer whose command starts a process that hangs, and then runs `rest`. */
  async function startWithChild(rest: string) {
    const file = join(newDirectory(), 'pid')
    const archiveCommand = ['sh', '-c', `sleep 100 & echo $! > "$0"; ${rest}`, file]
    const writer = startWriter(node.address, newDirectory(), { archiveCommand, lastCopiesMs: 0 })
    const pid = await pidIn(file)
    return { writer, hasExited: () => isGone(pid) }
  }

  it.each(['wait', 'exit 0'])('is killed with its children when the writer gives up (%s)', async (rest) => {
    const { writer, hasExited } = await startWithChild(rest)
    expect(await hasExited()).toBe(false)
    await expect(writer.stop()).rejects.toThrow('before it could copy all files')
    await waitFor('the child to exit', hasExited)
  })

  /** Makes one attempt to copy a file, which is `$0` in the script. */
  function copyOnce(script: string) {
    const directory = newDirectory()
    const file = join(directory, backupName(0))
    writeFileSync(file, 'data')
    const copier = new Copier(directory, ['sh', '-c', script, '{path}'])
    const outcome = copier.copyNext(0, new AbortController().signal).catch((error: unknown) => error)
    return outcome.then((error) => ({ file, error: String(error), isCopied: copier.has(file) }))
  }

  it('fails by its exit status, even if a child keeps its output open', async () => {
    const { file, ...result } = await copyOnce('sleep 100 & echo $! > "$0.pid"; echo denied >&2; exit 3')
    expect(result).toEqual({ isCopied: false, error: expect.stringContaining('ended with status 3: denied') })
    await waitFor('the child to exit', async () => isGone(await pidIn(`${file}.pid`)))
  })

  it('may leave the copy to a child, and leave a daemon running', async () => {
    const { file, isCopied } = await copyOnce(
      'sleep 100 2>&- & echo $! > "$0.pid"; (while kill -0 $$; do :; done; cp "$0" "$0.copy") &',
    )
    const pid = await pidIn(`${file}.pid`)
    onTestFinished(() => void process.kill(Number(pid)))
    expect([isCopied, readFileSync(`${file}.copy`, 'utf8'), await isGone(pid)]).toEqual([true, 'data', false])
  })

  it.each(['SIGQUIT', 'SIGUSR2'] as const)('is killed with its children after a hard stop by %s', async (signal) => {
    const file = join(mkdtempSync(join(root, 'stop-')), 'pid')
    // The client stays in `spawn` until the signal has been sent, as it can on a busy machine.
    const preload = `import { ChildProcess } from 'node:child_process'
      import { existsSync } from 'node:fs'
      process.on('SIGUSR2', () => process.exit(1))
      const { spawn } = ChildProcess.prototype
      ChildProcess.prototype.spawn = function (options) {
        const result = spawn.call(this, options)
        while (!existsSync('${file}.sent'));
        return result
      }`
    const crash = `--import=data:text/javascript,${encodeURIComponent(preload)}`
    const client = [process.execPath, crash, 'dist/client/main.js', '--server-ip', node.address]
    const command = `sh -c 'sleep 100 & echo $! > ${file}; wait' {path}`
    const args = ['backup', '--every', '1h', '--archive-command', command, newDirectory()]
    const child = spawn('sh', ['-c', 'ulimit -c 0; exec "$0" "$@"', ...client, ...args])
    onTestFinished(() => killAndWait(child))
    const pid = await pidIn(file)
    const exited = killAndWait(child, signal)
    writeFileSync(`${file}.sent`, '')
    await exited
    await waitFor('the child to exit', () => isGone(pid))
  })

  it('may fail twice while the writer waits for the last copies', async () => {
    const bucket = newDirectory()
    const script = 'until [ -e "$0/go" ]; do sleep 0.1; done; echo try >> "$0/log"; [ $(wc -l < "$0/log") -gt 2 ]'
    const writer = startWriter(node.address, newDirectory(), { archiveCommand: ['sh', '-c', script, bucket] })
    await writer.next()
    const stopped = writer.stop()
    await waitFor('the limit', () => writer.warnings.join().includes('for the last copies'))
    writeFileSync(join(bucket, 'go'), '')
    await stopped
    expect(logOf(bucket)).toHaveLength(3)
  })

  it.each([300e9, 500e9])('has time for a file of %i bytes', async (bytes) => {
    const directory = newDirectory()
    const file = join(directory, backupName(0))
    writeFileSync(file, '')
    truncateSync(file, bytes)
    const copier = new Copier(directory, [process.execPath, '-e', ''])
    await copier.copyNext(0, new AbortController().signal)
    expect(copier.has(file)).toBe(true)
  })

  it.each([
    ['rclone copy /backups remote:', 'must contain {path}'],
    ['gzip < {path} | upload', 'without a shell'],
    ['cp "{path} /mnt', 'without a shell'],
  ])('rejects %s', (command, why) =>
    expect(
      runClient(['--server-ip', node.address, 'backup', '--every', '1h', '--archive-command', command, root]),
    ).rejects.toThrow(why),
  )
})

describe('on a disk that is nearly full, the writer', () => {
  /** Makes the directory seem to be alone on a disk of 64 MiB, of which `disk.otherBytes` are in use for something else. */
  function onSmallDisk(directory: string) {
    const disk = { otherBytes: 0, freeBytes: () => 64 * MiB - disk.otherBytes - usedBytes() }
    const sizeOf = (name: string) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0
    const usedBytes = () => readdirSync(directory).reduce((sum, name) => sum + sizeOf(name), 0)
    const { statfs } = promises
    const spy = vi.spyOn(promises, 'statfs').mockImplementation(async (path) => {
      const real = await statfs(path)
      return path === directory ? { ...real, bsize: 1, blocks: 64 * MiB, bavail: disk.freeBytes() } : real
    })
    syncBuiltinESMExports()
    onTestFinished(() => {
      spy.mockRestore()
      syncBuiltinESMExports()
    })
    return disk
  }

  it('deletes the oldest backups while that helps, then stops recording, and continues when there is space', async () => {
    const directory = newDirectory()
    await node.db.put('large', randomBytes(MiB / 2))
    const names = [4, 3, 2, 1].map((minutes) => backupName(Date.now() - minutes * 60_000))
    for (const name of names) await node.admin.backup(join(directory, name))
    const disk = onSmallDisk(directory)
    const backupBytes = statSync(join(directory, names[0]!)).size
    // Half of the disk must stay free. The writer also wants two margins of 2 MiB, and room for 1.25 backups.
    disk.otherBytes = disk.freeBytes() - 36 * MiB + backupBytes / 4
    await using writer = record(directory, { keepMin: 1 })
    await waitFor('a warning', () => writer.warnings[0])
    expect([namesIn(directory, /gz$/), writer.warnings]).toEqual([
      names.slice(2),
      [expect.stringContaining('deleted 2 old')],
    ])

    disk.otherBytes = 40 * MiB
    expect(String(await writer.next())).toContain('changes are not being recorded, because 32 MiB must stay free')
    await node.db.put('k', 'unrecorded')
    await waitFor('the shortage', () => writer.warnings[1]?.includes('would not free the missing'))
    expect(namesIn(directory, /gz$/)).toEqual(names.slice(2))
    await waitFor('the metric', () => metric(directory, 'space_low') === 1)
    expect(await get('k', directory)).not.toBe('unrecorded')
    disk.otherBytes = 0
    await waitFor('the recording', async () => (await get('k', directory)) === 'unrecorded')
  })

  it('replaces a backup whose changes take the space', async () => {
    const directory = newDirectory()
    const disk = onSmallDisk(directory)
    await node.admin.backup(join(directory, backupName(Date.now() - 60_000)))
    await using first = record(directory)
    await waitFor('the recording', () => namesIn(directory, /open$/)[0])
    for (let count = 0; count < 8; count += 1) await node.db.put('large', randomBytes(MiB / 2))
    await node.db.put('k', 7)
    await first.stop()
    disk.otherBytes = disk.freeBytes() - 36 * MiB
    await using writer = record(directory, { keepMin: 1 })
    expect(await writer.next()).toHaveProperty('file')
    await waitFor('the space', () => disk.freeBytes() > 38 * MiB)
    expect(await get('k', directory)).toBe('7')
  })

  it('uses none of the reserved space for changes or their compression, even between two periodic checks', async () => {
    const directory = newDirectory()
    const disk = onSmallDisk(directory)
    await using writer = record(directory, { fileMs: 600_000 })
    await writer.next()
    await node.db.put('k', 'saved')
    await waitFor('the recording', async () => (await get('k', directory)) === 'saved')
    disk.otherBytes = 40 * MiB
    try {
      await node.db.run('put "k" "too late"; put "large" $value;', { value: randomBytes(MiB) })
      await waitFor('a finished file', () => finishedIn(directory)[0])
      expect(await get('k', directory)).toBe('saved')
      await waitFor('the report', () => writer.events.join().includes('was not compressed: 32 MiB must stay free'))
    } finally {
      disk.otherBytes = 0
    }
  })

  it('takes no backup that would use the reserved space', async () => {
    const directory = newDirectory()
    onSmallDisk(directory).otherBytes = 10 * MiB
    await expect(startWriter(node.address, directory, { minFreeBytes: 64 * MiB }).done).rejects.toThrow('must be less')
    await using writer = startWriter(node.address, directory, { minFreeBytes: 60 * MiB })
    expect(String(await writer.next())).toContain('the backup cannot be written')
    expect(namesIn(directory, /gz/)).toEqual([])
  })
})

it('after a disaster, the directory restores the lost data, and later the data of the restored cluster', async () => {
  const directory = newDirectory()
  const replacement = await startWithFrontends()
  onTestFinished(replacement.stop)
  await node.db.load(Array.from({ length: 10 }, (_, n) => [`data/${n}`, n]))
  await node.admin.backup(join(directory, backupName(Date.now() - 60_000)))
  const { secret: token } = await replacement.admin.tokens.add({ name: 'ops', admin: true })
  await using writer = startWriter(replacement.address, directory, { continuous: true, everyMs: 1_000, token })
  await waitFor('the refusal', () => writer.events.join().includes('the cluster is new and empty'))

  // An application that is still running writes to the new cluster, which is then backed up.
  const wrong = newDirectory()
  const accidental = await startWithFrontends()
  onTestFinished(accidental.stop)
  cpSync(join(directory, namesIn(directory, /gz$/)[0]!), join(wrong, backupName(0)))
  await accidental.db.put('data/1', 'new')
  await accidental.admin.backup(join(wrong, backupName(Date.now())))
  const read = (...args: string[]) => runClient(['get', 'data/1', '--from', wrong, ...args])
  for (const args of [[], ['--yes']])
    expect(await read(...args)).toMatchObject({ status: 1, stderr: expect.stringContaining('several clusters') })

  // Most keys are gone before the restored cluster's first backup, as if they had expired.
  await accidental.db.delete('data/1')
  await accidental.admin.restore(directory)
  await accidental.db.run('for key, value in scan "" { delete key; } put "data/1" "second";')
  await accidental.admin.backup(join(wrong, backupName(Date.now() + 1_000)))
  expect(await read('--yes')).toMatchObject({ status: 0, stdout: 'second' })

  const access = { servers: replacement.address, token }
  await administer(access).restore(directory)
  await waitFor('a backup of the restored cluster', () => writer.events.some((event) => 'file' in event))
  await using db = await connect(access)
  await db.run('for key, value in scan "" { delete key; } put "data/1" "restored";')
  await writer.stop()
  expect(await get('data/1', directory)).toBe('restored')
})

it('the error for an entry that the leader rejects has a subject', async () => {
  const file = join(newDirectory(), 'backup.gz')
  const state = { ...BackupState.decode(new Uint8Array()), entries: 1 }
  const entry = { key: 'k', value: encodeValue(1, 'k'), revision: 9, version: 0, expiresMs: 0, created: 0, owner: '' }
  await saveBackup(Readable.from([{ state, entries: [entry] }]), file)
  await expect(node.admin.restore(file)).rejects.toMatchObject({ code: 'invalid_argument', subject: 'backup entry' })
})
