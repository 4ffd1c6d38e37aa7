import { hash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { administer } from '../../client/admin.ts'
import type { Database, Parameters, Value } from '../../client/index.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { type Network, type ServerOptions, startServer } from '../../client/server.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { createMemoryNetwork } from '../../node/peer/index.ts'
import { freeAddress, freeAddresses } from '../../proto/testing/addresses.ts'
import { credentialsFor } from '../../proto/transport/channel.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { IS_SHORT } from '../support/rounds.ts'
import { statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'
import { unpackData } from './released.ts'

/** A large value has `length` and `sha256` instead of `text`. */
interface ListedEntry {
  readonly text?: string
  readonly sha256?: string
  readonly version: number
  readonly revision?: string
  readonly owner?: string
  readonly created?: string
}

interface Listing {
  readonly addresses: readonly string[]
  readonly token?: string
  readonly calls?: { readonly token: string; readonly results: readonly [string, Parameters, Value][] }
  readonly entries: Readonly<Record<string, ListedEntry>>
  /** The writes of the transactions that got no response. The first key of each exists only if it has committed. */
  readonly possible: readonly Readonly<Record<string, ListedEntry | null>>[]
}

const SETS = 'clean killed expiring secured owners modules types keys indexes counts files words savepoints'.split(' ')

it.each(SETS)(
  'the data directories and backups in %s open completely',
  async (name) => {
    const directory = unpackData(name)
    const listing: Listing = JSON.parse(readFileSync(join(directory, 'listing.json'), 'utf8'))
    const servers = await startMoved(directory, listing)
    await checkStore(servers, listing)

    // The last set has the features of all the others.
    if (!IS_SHORT || name === SETS.at(-1)) {
      const file = join(directory, 'upgraded.gz')
      await administer({ servers, token: listing.token }).backup(file)
      const restored = await freeAddress()
      await start({ myIp: restored, nodeIps: [restored], memory: true })
      await administer(restored).restore(file)
      await checkStore([restored], listing)
    }

    const points = join(directory, 'points')
    if (!existsSync(points)) return
    for (const revision of readdirSync(points)) {
      const { stdout } = await runClient(['export', '--from', join(directory, 'backups'), '--at', revision])
      expect(stdout).toBe(readFileSync(join(points, revision), 'utf8'))
    }
  },
  120_000,
)

async function start(options: ServerOptions): Promise<void> {
  const server = await startServer({ logLevel: 'silent', rotate: 'off', ...options })
  onTestFinished(() => server.stop())
}

/** Starts the nodes at free addresses, because the saved ones may be in use. Returns once the members have moved there. */
async function startMoved(directory: string, { addresses, token }: Listing): Promise<string[]> {
  const servers = await freeAddresses(addresses.length)
  const saved = addresses.map((host) => `${host}:50051`)
  const inner = createMemoryNetwork()
  const network: Network = {
    connect: async (address, events) => {
      const link = await inner.connect(address, events)
      return { ...link, send: (to, ...rest) => link.send(servers[saved.indexOf(to)] ?? to, ...rest) }
    },
  }
  await Promise.all(
    servers.map((myIp, n) =>
      start({ myIp, nodeIps: saved.with(n, myIp), dataDir: join(directory, `node${n + 1}`), network }),
    ),
  )
  for (const address of servers)
    await waitFor(`${address} to know the new addresses`, async () => {
      const { members } = await statusOf(address, false, credentialsFor({ tls: null, token: token ?? null }))
      return members.every((member) => servers.includes(member.address))
    })
  return servers
}

async function checkStore(servers: readonly string[], { token, calls, entries, possible }: Listing): Promise<void> {
  await using db = await connect({ servers, token })
  const stored = new Map<string, bigint>()
  for await (const { key, revision } of db.scan('', { keysOnly: true })) stored.set(key, revision)
  const expected = new Map(Object.entries(entries))
  for (const writes of possible) {
    const revision = stored.get(Object.keys(writes)[0]!)
    if (revision === undefined) continue
    for (const [key, entry] of Object.entries(writes))
      if (entry === null) expected.delete(key)
      else expected.set(key, { ...entry, revision: String(revision) })
  }
  expect([...stored.keys()].sort()).toEqual([...expected.keys()].sort())
  await Promise.all(Array.from(expected, ([key, entry]) => checkEntry(db, key, entry)))

  if (calls === undefined) return
  await using caller = await connect({ servers, token: calls.token })
  for (const [program, parameters, result] of calls.results) {
    const called = await caller.call(program, parameters).then(
      ({ value }) => value,
      ({ code }) => code,
    )
    expect(called, program).toEqual(result)
  }
}

const DESCRIBE = `e = entry($key);
return {text: $isSmall ? text(get $key) : null, version: e.version, revision: str(e.revision), owner: e.owner, created: str(e.created ?? 0)};`

async function checkEntry(db: Database, key: string, { text, sha256, version, revision, owner, created }: ListedEntry) {
  const { value } = await db.run(DESCRIBE, { key, isSmall: sha256 === undefined }, { reads: false })
  expect(value, key).toMatchObject({ version, revision, ...(!sha256 && { text }), ...(owner && { owner, created }) })
  if (sha256 !== undefined) expect(hash('sha256', (await db.get(key)) as string | Uint8Array), key).toBe(sha256)
}

it('the PostgreSQL store of every release opens completely', async () => {
  const directory = unpackData('postgres')
  await using postgres = await PostgresServer.start()
  const dumps = readdirSync(directory)
  expect(dumps).toContain('0.9.0.sql')
  for (const [index, dump] of dumps.entries()) {
    const database = `release${index}`
    postgres.query(`CREATE DATABASE ${database}`)
    postgres.query(readFileSync(join(directory, dump), 'utf8'), database)
    await using db = await connectPostgres(postgres.url(database), { callTimeoutMs: PATIENT.timeoutMs })
    expect((await db.run('return [[k, v, version k, expires k != null] for k, v in scan ""];')).value, dump).toEqual([
      ['app/plan/00000000000000000001', { dueAt: 1 }, 0, false],
      ['app/plan/00000000000000000002', { dueAt: 2 }, 0, false],
      ['expiring', 1, 0, true],
      ['value', { list: [1, 2.5, null, true, new Uint8Array(3)], text: 'é' }, 1, false],
    ])
    // The module counts the plans, with an index or a counter if its release has them.
    await db.put('app/plan/00000000000000000003', { dueAt: 3 })
    if (dump !== '0.2.0-dev.sql') expect((await db.call('plain.count')).value, dump).toBe(3)
  }
}, 120_000)
