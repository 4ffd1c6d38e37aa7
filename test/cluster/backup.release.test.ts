import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { writeBackup } from '../../client/admin/backup/backup.ts'
import { openBackup } from '../../client/admin/backup/reader.ts'
import { createRestoreSender, restoreBackup, type SendRestoreChunk } from '../../client/admin/backup/restore.ts'
import { writeWholeFile } from '../../client/admin/backup/whole-file.ts'
import { LeaderClient } from '../../client/admin/leader-client.ts'
import type { Database } from '../../client/index.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { encodeValue } from '../../client/value.ts'
import type { PatchEntry } from '../../proto/gen/decree/v1/record.ts'
import { PLAIN_CREDENTIALS } from '../../proto/transport/channel.ts'
import { type ProcessCluster, withCluster } from '../support/cluster.ts'
import { CLIENT } from '../support/commands.ts'
import { Random } from '../support/random.ts'
import { rounds } from '../support/rounds.ts'
import { leaders, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/** The timeout for tests that start two clusters or run many commands. */
const SLOW_MS = 480_000

let directory: string

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-backup-'))
})

afterAll(() => rmSync(directory, { recursive: true }))

type CommandResult = Awaited<ReturnType<typeof runClient>>

/** Runs the CLI client in this process, which is much faster than spawning it. */
function client(cluster: ProcessCluster, ...args: readonly string[]): Promise<CommandResult> {
  return runClient(['--server-ip', cluster.addresses.join(), ...args])
}

async function expectSuccess(ended: Promise<CommandResult>): Promise<string> {
  const { status, stdout, stderr } = await ended
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
  return stdout
}

/** The revision and the entries of a backup. */
async function contentOf(
  file: string,
): Promise<{ readonly revision: number; readonly entries: readonly PatchEntry[] }> {
  const backup = await openBackup(file)
  const entries: PatchEntry[] = []
  for await (const some of backup.read()) entries.push(...some)
  await backup.close()
  return { revision: backup.head.revision, entries }
}

/** A workload of concurrent callers that append to keys and delete them. It records every commit. */
class RecordedLoad {
  readonly #commits: { readonly revision: number; readonly key: string; readonly item: string | null }[] = []
  readonly #loops: Promise<void>[]
  #isStopping = false

  constructor(db: Database) {
    this.#loops = Array.from({ length: 16 }, (_, caller) => this.#loop(db, new Random(caller)))
  }

  get count(): number {
    return this.#commits.length
  }

  async #loop(db: Database, random: Random): Promise<void> {
    while (!this.#isStopping) {
      const key = `k${random.below(300)}`
      const item = random.chance(0.2) ? null : `${this.count} `
      const text = item === null ? 'delete $key;' : 'put $key get $key + $item;'
      const result = await db.run(text, item === null ? { key } : { key, item })
      if (result.status !== 'committed') throw new Error(`a program that cannot abort was ${result.status}`)
      this.#commits.push({ revision: Number(result.revision), key, item })
    }
  }

  async end(): Promise<void> {
    this.#isStopping = true
    await Promise.all(this.#loops)
  }

  /** Replays the recorded commits up to and including `revision`, and returns the resulting entries. */
  replay(revision: number): readonly PatchEntry[] {
    const entries = new Map<string, { text: string; version: number; revision: number; created: number }>()
    const commits = this.#commits.filter((commit) => commit.revision <= revision)
    for (const { revision, key, item } of commits.sort((a, b) => a.revision - b.revision)) {
      const before = entries.get(key)
      if (item === null) entries.delete(key)
      else {
        const { text = '', version = -1, created = revision } = before ?? {}
        entries.set(key, { text: text + item, version: version + 1, revision, created })
      }
    }
    return [...entries]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, { text, version, revision, created }]) => {
        // The store leaves `created` at 0 until the key is first overwritten.
        const known = version === 0 ? 0 : created
        return { key, value: encodeValue(text, key), version, revision, expiresMs: 0, created: known, owner: '' }
      })
  }
}

/** Writes a synthetic backup with `count` entries. */
async function makeBackup(file: string, count: number): Promise<void> {
  const state = {
    cluster: 'c0ffee',
    slot: 9,
    revision: count,
    timeMs: Date.now(),
    entries: count,
    expires: false,
    tokens: false,
    tracked: false,
  }
  const entries = Array.from({ length: count }, (_, n) => {
    const key = `key ${String(n).padStart(9, '0')}`
    return {
      slot: 1,
      key,
      value: encodeValue(`${n} `.repeat(10), key),
      version: n % 7,
      revision: 1 + n,
      expiresMs: 0,
      created: 0,
      owner: '',
    }
  })
  async function* pieces() {
    yield { state, entries: [] }
    for (let from = 0; from < count; from += 1_000)
      yield { state: undefined, entries: entries.slice(from, from + 1_000) }
  }
  await writeWholeFile(file, (to) => writeBackup(pieces(), to, () => {}))
}

/** Starts a restore and interrupts it after the first chunks, leaving the cluster partially restored. */
async function beginRestore(cluster: ProcessCluster, file: string): Promise<void> {
  const leader = new LeaderClient({ servers: cluster.addresses, credentials: PLAIN_CREDENTIALS })
  const sendToLeader = createRestoreSender(leader, 10_000)
  const backup = await openBackup(file)
  const interrupted = new Error('interrupted')
  const send: SendRestoreChunk = async (request) => {
    if (request.from > 0) throw interrupted
    return sendToLeader(request)
  }
  await expect(restoreBackup(backup, send, () => {})).rejects.toBe(interrupted)
  await backup.close()
  leader.close()
}

const KILLS = rounds(10, 2)

describe('client backup', () => {
  it(
    'takes a consistent snapshot under write load, which restores with all versions and revisions intact',
    () =>
      withCluster([], async (cluster, db) => {
        // Wait until the cluster starts recording each key's creation revision. This feature turns on only after every
        // node has learned that its peers support it.
        await waitFor('creation revisions to be recorded', async () => {
          await db.put('created', 1)
          return (await db.run('return entry("created").created < entry("created").revision;')).value
        })
        await db.delete('created')
        const load = new RecordedLoad(db)
        const files = ['1.gz', '2.gz', '3.gz'].map((name) => join(directory, name))
        for (const file of files) {
          const before = load.count
          await waitFor('writes', () => load.count > before + rounds(500, 150))
          expect(await expectSuccess(client(cluster, 'backup', file))).toMatch(
            /^\S+ has \d+ entries as of \S+Z, revision \d+\n$/,
          )
        }
        await load.end()
        const contents = await Promise.all(files.map(contentOf))
        for (const { revision, entries } of contents) expect(entries).toEqual(load.replay(revision))
        const [, , last] = contents
        const [, , file = ''] = files
        await withCluster([], async (other, otherDb) => {
          expect(await expectSuccess(client(other, 'restore', file))).toContain(`entries restored from ${file}`)
          const copy = join(directory, 'copy.gz')
          await expectSuccess(client(other, 'backup', copy))
          expect((await contentOf(copy)).entries).toEqual(last?.entries)
          expect(Number((await otherDb.put('new', 1)).revision)).toBeGreaterThan(last?.revision ?? 0)
        })
      }),
    SLOW_MS,
  )

  it('includes every earlier commit, whichever node serves it', () =>
    withCluster([], async (cluster, db) => {
      const file = join(directory, 'latest.gz')
      for (let n = 1; n <= 5; n += 1) {
        await db.put('n', n)
        await expectSuccess(client(cluster, 'backup', file))
        expect((await contentOf(file)).entries).toMatchObject([{ key: 'n', value: encodeValue(n, 'n') }])
      }
    }))

  it('writes to standard output, and fails if the pipe closes early', () =>
    withCluster(
      [],
      async (cluster, db) => {
        await db.put('k', 'x'.repeat(900_000))
        const [address = ''] = cluster.addresses
        const command = [`'${process.execPath}'`, `'${CLIENT}'`, '--server-ip', address, 'backup', '-'].join(' ')
        const file = join(directory, 'piped.gz')
        const { status, stderr } = spawnSync('sh', ['-c', `${command} > '${file}'`], { encoding: 'utf8' })
        expect({ status, stderr }).toEqual({ status: 0, stderr: expect.stringContaining('the backup has 1 entry') })
        expect((await contentOf(file)).entries).toHaveLength(1)
        const cut = spawnSync('sh', ['-c', `(${command}; echo "status $?" >&2) | true`], { encoding: 'utf8' })
        expect(cut.stderr).toContain('status 1')

        const regular = mkdtempSync(join(directory, 'regular-'))
        const service = spawn(process.execPath, [CLIENT, '--server-ip', address, 'backup', '--every', '1h', regular])
        const ended = once(service, 'exit')
        const [said] = (await once(service.stdout, 'data')) as [Buffer]
        expect(String(said)).toMatch(/^\S+\.gz has 1 entry as of \S+Z\n$/)
        service.kill('SIGTERM')
        expect(await ended).toEqual([null, 'SIGTERM'])
        const [whole = '', ...others] = readdirSync(regular).sort()
        expect((await contentOf(join(regular, whole))).entries).toHaveLength(1)
        expect(others).toEqual(['decree-backup.prom'])
      },
      1,
    ))

  it('backs up a cluster without a majority only with --survivors', () =>
    withCluster(['--rotate', 'off'], async (cluster, db) => {
      await db.put('k', 'v')
      await waitFor('all nodes to store the entry', async () => {
        const all = await Promise.all(cluster.addresses.map((address) => statusOf(address, false)))
        return all.every(({ held }) => held?.entries === 1)
      })
      const [, second = '', third = ''] = cluster.addresses
      await cluster.kill(second)
      await cluster.kill(third)
      const file = join(directory, 'survivor.gz')
      const refused = await client(cluster, '--timeout', '1s', 'backup', file)
      expect(refused).toMatchObject({ status: 1, stdout: '', stderr: expect.stringMatching(/^error: .*majority/) })
      await expectSuccess(client(cluster, 'backup', file, '--survivors'))
      expect((await contentOf(file)).entries).toMatchObject([{ key: 'k' }])
    }))
})

describe('client restore', () => {
  const COUNT = rounds(10_000, 4_000)
  let file: string
  let entries: readonly PatchEntry[]

  beforeAll(async () => {
    file = join(directory, 'many.gz')
    await makeBackup(file, COUNT)
    entries = (await contentOf(file)).entries
  })

  it(
    'completes on retry after the command or the leader is killed at a random point',
    () =>
      withCluster([], async (cluster, db) => {
        const random = new Random(10)
        const copy = join(directory, 'after.gz')
        for (let round = 1; round <= KILLS; round += 1) {
          const goal = random.below(COUNT)
          const restoring = spawn(process.execPath, [CLIENT, '--server-ip', cluster.addresses.join(), 'restore', file])
          const leader = await waitForRestoredEntries(cluster, goal, restoring)
          if (round % 2 === 0) {
            restoring.kill('SIGKILL')
            await expectSuccess(client(cluster, 'restore', file))
          } else {
            await cluster.kill(leader)
            cluster.start(leader)
            const [status] = restoring.exitCode === null ? await once(restoring, 'exit') : [restoring.exitCode]
            expect(status).toBe(0)
          }
          await expectSuccess(client(cluster, 'backup', copy))
          expect((await contentOf(copy)).entries, `round ${round}, killed at ${goal}`).toEqual(entries)
          await deleteAll(db)
        }
      }),
    SLOW_MS,
  )

  it('makes the cluster reject programs until it completes, and can be undone', () =>
    withCluster([], async (cluster, db) => {
      await beginRestore(cluster, file)
      // Make the calls one at a time, so that both reach the server. If they ran concurrently, an `overloaded` error
      // for one call could make the client reject the other without sending it.
      const options = { timeoutMs: 500 }
      for (const call of [() => db.put('k', 1, options), () => db.get('key 000000001', options)]) {
        const why = `^no program can run until the restore of a backup is completed, 1000 of ${COUNT} entries are restored`
        await expect(call()).rejects.toMatchObject({
          code: 'overloaded',
          outcome: 'none',
          message: expect.stringMatching(new RegExp(why)),
        })
      }
      const other = join(directory, 'other.gz')
      await makeBackup(other, 10)
      const refused = await client(cluster, 'restore', other)
      expect(refused.stderr).toMatch(
        new RegExp(`^error: another backup is being restored: 1000 of ${COUNT} entries are restored. Repeat `),
      )
      expect(await expectSuccess(client(cluster, 'restore', '--undo'))).toBe(
        'the restore was undone, and the cluster has no entries\n',
      )
      expect(await db.get('key 000000001')).toBeNull()
      await expectSuccess(client(cluster, 'restore', other))
      expect(await db.get('key 000000001')).toBe('1 '.repeat(10))
    }))

  it('writes nothing if the cluster is not empty or the file is damaged', () =>
    withCluster(
      [],
      async (cluster, db) => {
        const whole = readFileSync(file)
        const damaged = join(directory, 'damaged.gz')
        const changed = Buffer.from(whole)
        changed.writeUInt8(changed.readUInt8(whole.length - 1_000) ^ 1, whole.length - 1_000)
        for (const bytes of [whole.subarray(0, whole.length - 1), changed, Buffer.from('{}')]) {
          writeFileSync(damaged, bytes)
          const { status, stdout, stderr } = await client(cluster, 'restore', damaged)
          expect({ status, stdout }).toEqual({ status: 1, stdout: '' })
          expect(stderr).toMatch(/^error: \S+ is (incomplete|damaged|not a backup)[^\n]+\n$/)
        }
        // This write would be rejected if a restore had started.
        await db.put('k', 'mine')
        const refused = await client(cluster, 'restore', file)
        expect(refused).toMatchObject({ status: 1, stderr: expect.stringMatching(/^error: the cluster has entries\./) })
        expect((await statusOf(cluster.addresses[0] ?? '', false)).held?.entries).toBe(1)
      },
      1,
    ))
})

/** Waits until `count` entries have been restored or the restore has finished. Returns the leader's address. */
function waitForRestoredEntries(cluster: ProcessCluster, count: number, restoring: ChildProcess): Promise<string> {
  const look = async (): Promise<string | false | undefined> => {
    const [leader] = await leaders(cluster.addresses)
    if (leader === undefined) return undefined
    const { held } = await statusOf(leader, false)
    return (restoring.exitCode !== null || (held?.entries ?? 0) >= count) && leader
  }
  return waitFor(`${count} entries`, look, SLOW_MS)
}

async function deleteAll(db: Database): Promise<void> {
  const text = 'n = 0; for key, value in scan "" limit 1000 { delete key; n = n + 1; } return n;'
  let deleted: unknown
  do deleted = (await db.run(text)).value
  while (deleted !== 0)
}
