import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { readSeries } from '../../client/admin/backup/freshness.ts'
import { backupName } from '../../client/admin/backup/series.ts'
import { type BulkRequester, createBulkRequester } from '../../client/admin/prefix/programs.ts'
import { administer } from '../../client/admin.ts'
import { countPrefix, deletePrefix } from '../../client/cli/admin/delete-prefix.ts'
import { connectSession } from '../../client/connect.ts'
import { type Database, DecreeError } from '../../client/index.ts'
import { type Server, startServer } from '../../client/server.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { startWriter } from '../support/backup-writer.ts'
import { connect } from '../support/patience.ts'

/** The shortest usable interval, because the timestamp in a backup's name has a resolution of one second. */
const BACKUP_INTERVAL_MS = 1_000
const HOUR_MS = 3_600_000

it('scheduled backups replace older ones and resume after a failure, and doctor checks their age', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-backups-'))
  const [address = ''] = await freeAddresses(1)
  const start = () =>
    startServer({ myIp: address, nodeIps: [address], dataDir: join(directory, 'data'), logLevel: 'silent' })
  const backups = join(directory, 'backups')
  mkdirSync(backups)
  const codes = async () => (await administer([address]).doctor({ backups })).findings.map(({ code }) => code)
  const files = () => readdirSync(backups).filter((name) => name.endsWith('.gz'))

  let server = await start()
  try {
    const db = await connect(address)
    await db.put('k', 1)
    await db.close()
    expect(await codes()).toContain('backup-old')
    const abandoned = 'decree-20261221T030000Z.gz.partial-0123abcd'
    writeFileSync(join(backups, abandoned), '')
    await using writer = startWriter(address, backups, { everyMs: BACKUP_INTERVAL_MS, keep: 1 })
    const { next } = writer
    const first = await next()
    expect(first).toMatchObject({ entries: 1, deleted: 0 })
    // The partial file above simulates a backup process that was killed. The new backup must have deleted that file.
    // The next backup may already have begun.
    const names = readdirSync(backups).filter((name) => name === abandoned || !name.includes('.partial-'))
    expect(names.sort()).toEqual([
      expect.stringMatching(/^decree-\d{8}T\d{6}Z\.gz$/),
      expect.stringMatching(/^decree-backup\.lock-/),
      'decree-backup.prom',
    ])
    expect(readFileSync(join(backups, 'decree-backup.prom'), 'utf8')).toMatch(
      /^decree_backup_timestamp_seconds\{directory=".*"\} \d+$/m,
    )
    expect(await next()).toMatchObject({ entries: 1, deleted: 1 })
    expect(files()).toHaveLength(1)
    await server.stop()
    const failure = await next()
    expect(failure).toBeInstanceOf(DecreeError)
    server = await start()
    // Skip any further errors. Backups may keep failing, for different reasons, until the node has started.
    let later = await next()
    while (later instanceof DecreeError) later = await next()
    expect(later).toMatchObject({ entries: 1 })
  } finally {
    await server.stop()
    rmSync(directory, { recursive: true })
  }
})

it('the last backup before a data loss is kept, and a future-dated backup does not delay the next one', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-backups-'))
  const [address = ''] = await freeAddresses(1)
  const start = () => startServer({ myIp: address, nodeIps: [address], memory: true, logLevel: 'silent' })
  const nowMs = Date.now()
  // Date the backups 400 days in the past, so that all of them are old enough to be deleted.
  const nameOf = (hour: number) => backupName(nowMs - 400 * 24 * HOUR_MS + hour * HOUR_MS)
  const future = backupName(nowMs + 400 * 24 * HOUR_MS)
  const save = async (name: string, program: string) => {
    await using db = await connect(address)
    await db.run(program)
    await administer(address).backup(join(directory, name))
  }
  let server = await start()
  try {
    await save(nameOf(0), 'put "a" 1;')
    await save(nameOf(1), 'put "b" 1;')
    await server.stop()
    server = await start()
    await save(nameOf(2), 'put "a" 1; put "b" 1;')
    await save(nameOf(2.5), '')
    await save(nameOf(3), 'put "c" 1;')
    writeFileSync(join(directory, nameOf(-1)), 'unreadable')
    await save(future, 'delete "b"; delete "c";')
    expect(await readSeries(directory)).toMatchObject({
      latestMs: expect.toSatisfy((ms: number) => ms < nowMs),
      future: 1,
    })
    await using writer = startWriter(address, directory, { keep: 1 })
    expect(await writer.next()).toMatchObject({
      deleted: 2,
      warning: expect.stringContaining(`${nameOf(3)} (3 entries)`),
    })
    expect(readdirSync(directory)).toEqual(
      expect.arrayContaining([nameOf(-1), nameOf(1), nameOf(2), nameOf(3), future]),
    )
  } finally {
    await server.stop()
    rmSync(directory, { recursive: true })
  }
})

describe('with many entries', () => {
  let address: string
  let server: Server
  let db: Database

  const client = (...args: readonly string[]) => runClient(['--server-ip', address, ...args])

  beforeAll(async () => {
    ;[address = ''] = await freeAddresses(1)
    server = await startServer({ myIp: address, nodeIps: [address], memory: true, logLevel: 'silent' })
    db = await connect(address)
    await db.load(Array.from({ length: 700 }, (_, n) => [`u/${n}`, n]))
    await db.put('v', 1)
  })

  afterAll(async () => {
    await db.close()
    await server.stop()
  })

  it('an export is a consistent snapshot despite concurrent writes', async () => {
    let isOver = false
    const write = async () => {
      // Keep setting the first and last keys to the same new value. In a consistent export, the two values must match.
      for (let n = 0; !isOver; n += 1) await db.run('put "u/0" $n; put "u/99" $n;', { n })
    }
    const writing = write()
    for (let round = 0; round < 5; round += 1) {
      const { status, stdout, stderr } = await client('export', 'u/')
      expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
      const lines = stdout.trimEnd().split('\n')
      expect(lines).toHaveLength(700)
      const [first, last] = [lines[0], lines.at(-1)].map((line) => JSON.parse(line ?? ''))
      expect([first.key, last.key, first.value]).toEqual(['u/0', 'u/99', last.value])
    }
    isOver = true
    await writing
  })

  it('deleting a prefix reports the entry count first, and keeps entries written after the count', async () => {
    expect(await client('delete', 'u/')).toEqual({
      ...{ status: 1, stdout: '' },
      stderr: 'error: This deletes 700 entries of "u/". To delete them anyway, add --yes.\n',
    })
    const session = await connectSession(address)
    const requester = createBulkRequester(session)
    const count = await countPrefix(requester, 'u/')
    await db.put('u/699', 'new')
    expect(await deletePrefix(requester, 'u/', count)).toMatchObject({ entries: 699 })
    session.close()
    expect((await client('delete', 'u/', '--yes', '--json')).stdout).toMatch(
      /^{"status":"done","deleted":1,"revisionBefore":\d+}\n$/,
    )
    expect((await db.run('return scan "";')).value).toEqual([['v', 1]])
    await expect(client('delete', '', '--yes')).rejects.toThrow(/unset variable/)
    const { status, stderr } = await client('ready-to-stop', address)
    expect({ status, stderr }).toEqual({ status: 1, stderr: `error: ${address} is the only member\n` })
  })

  const keysOf = async (prefix: string) =>
    (await db.run('keys = []; for key, value in scan $prefix { keys = append(keys, key); } return keys;', { prefix }))
      .value
  const withRequester = async (act: (requester: BulkRequester) => Promise<void>) => {
    const session = await connectSession(address)
    await act(createBulkRequester(session)).finally(() => session.close())
  }

  it('a deletion counts the keys that are deleted with their owners', async () => {
    await db.run('put "s/1" 1; put "s/0" 1 ttl "s/1"; put "s/2" 1 ttl "s/1"; put "o/1" 1 ttl "s/1";')
    const owned = ', and 1 owned key outside the prefix, such as "o/1"'
    expect((await client('delete', 's/')).stderr).toContain(`This deletes 3 entries of "s/"${owned}.`)
    expect((await client('delete', 's/', '--yes')).stdout.split('\n')[0]).toBe(`3 entries of "s/" deleted${owned}`)
    expect(await keysOf('o/')).toEqual([])
  })

  it('an owner is not deleted if a key was attached to it after the count', () =>
    withRequester(async (requester) => {
      await db.run('put "late/1" 1; put "late/2" 1;')
      const count = await countPrefix(requester, 'late/')
      await db.put('new', 1, { owner: 'late/1' })
      await deletePrefix(requester, 'late/', count)
      expect([await keysOf('late/'), await db.get('new')]).toEqual([['late/1'], 1])
    }))

  it('an owner of over 1,000 keys is reported by delete, and kept by an exact restore', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'decree-backups-'))
    const file = join(directory, 'b.gz')
    await db.put('big/0', 1)
    await client('backup', file)
    const give = (owner: string, from: number) =>
      db.run('for n in range($from, $from + 1200) { put ("of/" + str(n)) 1 ttl $owner; }', { owner, from })
    await db.run('put "big/1" 1; put "big/2" 1;')
    for (const from of [0, 1_200, 2_400, 3_600]) await give('big/1', from)
    await give('big/2', 4_800)
    const restored = await administer(address).restorePrefix(file, 'big/', { exact: true })
    rmSync(directory, { recursive: true })
    expect(restored).toMatchObject({ added: 2, written: 0, kept: 2 })
    expect((await client('delete', 'big/')).stderr).toMatch(/1,000 keys that "big\/1" owns, .* that "big\/2" owns\./)
    expect(JSON.parse((await client('delete', 'big/2', '--yes', '--json')).stdout)).toMatchObject({
      ...{ deleted: 1, revisionBefore: expect.any(Number), largeOwners: ['big/2'] },
    })
    expect(await db.get('of/4800')).toBeNull()
  })

  it('an export of owned keys fails, unless the loss of their owners is accepted', async () => {
    await db.run('put "e/1" 1; put "e/2" 1 ttl "e/1";')
    expect(await client('export', 'e/')).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('the export lacks the owners of 1 key,'),
    })
    expect(await client('export', 'e/', '--without-owners')).toMatchObject({ status: 0, stderr: '' })
  })
})
