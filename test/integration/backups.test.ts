import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { backUpRegularly } from '../../client/admin/backup/regular.ts'
import { countPrefix, deletePrefix } from '../../client/admin/prefix/delete.ts'
import { administer } from '../../client/admin.ts'
import { connectSession } from '../../client/connect.ts'
import { connect, type Database, DecreeError } from '../../client/index.ts'
import { asking, type Request } from '../../client/program/requests.ts'
import { type Server, startServer } from '../../client/server.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { PLAIN_CREDENTIALS } from '../../proto/transport/channel.ts'

/** Every second, because backups are named by the second. */
const EVERY_MS = 1_000

it('regular backups replace each other, go on after a failure, and doctor knows their age', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-backups-'))
  const [address = ''] = await freeAddresses(1)
  const start = () =>
    startServer({ myIp: address, nodeIps: [address], dataDir: join(directory, 'data'), logLevel: 'silent' })
  const backups = join(directory, 'backups')
  const access = { servers: [address], credentials: PLAIN_CREDENTIALS }
  mkdirSync(backups)
  const made = backUpRegularly(async () => access, backups, { everyMs: EVERY_MS, keep: 1 })
  const next = async () => (await made.next()).value
  const codes = async () => (await administer([address]).doctor({ backups })).findings.map(({ code }) => code)
  const files = () => readdirSync(backups).filter((name) => name.endsWith('.gz'))

  let server = await start()
  try {
    const db = await connect(address)
    await db.put('k', 1)
    await db.close()
    expect(await codes()).toContain('backup-old')
    writeFileSync(join(backups, 'decree-20261221T030000Z.gz.partial-0123abcd'), '')
    const first = await next()
    expect(first).toMatchObject({ entries: 1, deleted: 0 })
    // What a killed process has left is gone.
    expect(readdirSync(backups).sort()).toEqual([
      expect.stringMatching(/^decree-\d{8}T\d{6}Z\.gz$/),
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
    // The reason may change while the node starts.
    let later = await next()
    while (later instanceof DecreeError) later = await next()
    expect(later).toMatchObject({ entries: 1 })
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

  it('an export shows one moment, while others write', async () => {
    let isOver = false
    const write = async () => {
      // The first and the last key of the prefix.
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

  it('a prefix is deleted after its size is told, and what others write meanwhile stays', async () => {
    expect(await client('delete', 'u/')).toEqual({
      ...{ status: 1, stdout: '' },
      stderr: 'error: This deletes 700 entries of "u/". To delete them all the same, add --yes.\n',
    })
    const session = await connectSession(address)
    const ask = asking(session)
    const request: Request = (program) => ask(program, {})
    const count = await countPrefix(request, 'u/')
    await db.put('u/699', 'new')
    expect(await deletePrefix(request, 'u/', count)).toBe(699)
    session.close()
    expect(await client('delete', 'u/', '--yes', '--json')).toMatchObject({ stdout: '{"status":"done","deleted":1}\n' })
    expect((await db.run('return scan "";')).value).toEqual([['v', 1]])
    await expect(client('delete', '', '--yes')).rejects.toThrow(/unset variable/)
    const { status, stderr } = await client('ready-to-stop', address)
    expect({ status, stderr }).toEqual({ status: 1, stderr: `error: ${address} is the only member\n` })
  })
})
