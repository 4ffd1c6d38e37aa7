import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { connect, type Database } from '../../client/index.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { BackupPiece } from '../../proto/gen/decree/v1/store.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { JudgedClients } from '../harness/callers/judged-clients.ts'
import { SHOP, user } from '../indexes/shop.ts'
import { describeServers } from '../indexes/suite.ts'
import { describeLiveServers } from '../live/suite.ts'
import { describeConformance } from '../postgres/conformance.ts'
import { mirror } from '../postgres/mirror.ts'
import { openStore } from '../postgres/open-store.ts'
import { CHECKERS, databaseWorkloads } from '../postgres/workloads.ts'
import { unpackPreviousServer, unpackTooOldServer } from '../released/released.ts'
import { ProcessCluster, withCluster } from '../support/cluster.ts'
import { CockroachCluster, cockroachUrl, SETTLE_MS_MAX } from '../support/cockroach-cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { Random } from '../support/random.ts'
import { Relay } from '../support/relay.ts'
import { afterAdding, RENEWALS } from '../support/renewals.ts'
import { IS_SHORT, rounds, SEED } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'
import { observe, PATIENT } from './observers.ts'

// The tests share a cluster, because starting one is slow. It grows from three nodes to five.
vi.setConfig({ testTimeout: 5 * SETTLE_MS_MAX, hookTimeout: 5 * SETTLE_MS_MAX })

let cluster: CockroachCluster
let directory: string
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'decree-cockroach-files-'))
  cluster = await CockroachCluster.start()
})
afterAll(async () => {
  await cluster?.stop()
  rmSync(directory, { recursive: true })
})

/** Runs `decree-client`, expects it to succeed, and returns its standard output. */
async function client(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await run(CLIENT, args, { msMax: SETTLE_MS_MAX })
  expect(status, stderr).toBe(0)
  return stdout
}

async function contentOf(db: Database): Promise<readonly unknown[]> {
  const entries: unknown[] = []
  for await (const entry of db.scan('', PATIENT)) entries.push(entry)
  return entries
}

describe('on three nodes,', () => describeConformance((process) => cluster.url(process), {}, rounds(1, 40)))

describe.each([
  ['indexes', 'indexed', describeServers],
  ['live queries', 'live', describeLiveServers],
] as const)('with %s,', (_, schema, describeSuite) => {
  let servers: ProcessCluster
  beforeAll(async () => {
    const addresses = await freeAddresses(2)
    const launch = (address: string) => ({
      prefix: [],
      options: [],
      store: cluster.url(addresses.indexOf(address), schema),
    })
    servers = new ProcessCluster(addresses, launch)
    for (const address of addresses) servers.start(address)
    return () => servers.stop()
  })
  describeSuite(() => servers.addresses)
})

test('the first index locks out a running server that is too old', async () => {
  const [address = ''] = await freeAddresses(1)
  const store = cluster.url(0, 'upgraded')
  await using old = new ProcessCluster([address], () => ({ prefix: [], options: [], store }))
  old.start(address, { server: unpackTooOldServer(old.directory) })
  await using outdated = await connect({ servers: address, ...PATIENT })
  await outdated.put('user/o/a', user('a'), PATIENT)
  await using db = await connectPostgres(store, PATIENT)
  await db.modules.deploy(SHOP, PATIENT)
  await expect(outdated.put('user/o/twin', user('a'))).rejects.toThrow('now contains a different store')
  expect(await db.has('user/o/twin', PATIENT)).toBe(false)
})

test('this build and the previous release share a store', async () => {
  const [address = ''] = await freeAddresses(1)
  const store = cluster.url(0, 'renewals')
  await using old = new ProcessCluster([address], () => ({ prefix: [], options: [], store }))
  old.start(address, { server: unpackPreviousServer(old.directory) })
  await using previous = await connect({ servers: address, ...PATIENT })
  await previous.put('app/started', true, PATIENT)
  await using db = await connectPostgres(store, PATIENT)
  await db.modules.deploy(RENEWALS, PATIENT)
  for (const [index, each] of [previous, db].entries())
    expect((await each.call('renewals.add', { id: index + 1 }, PATIENT)).value).toEqual(afterAdding(index + 1))
})

test('a slow writer commits, although a fast one keeps changing what it reads', async () => {
  await using fast = await connectPostgres(cluster.url(0), PATIENT)
  const relay = await Relay.open(cluster.target(1), 50)
  onTestFinished(() => relay.close())
  await using slow = await connectPostgres(cockroachUrl(`127.0.0.1:${relay.port}`), PATIENT)
  await fast.run('put "a" "b"; put "b" "c"; put "c" 1; put "hot" 0;', {}, PATIENT)
  const slowly = slow.run('n = get "hot"; put "hot" n + get (get (get "a")); put "done" true;', {}, PATIENT)
  let writes = 1
  while (!(await fast.run('put "hot" (get "hot") + 1; return exists "done";', {}, PATIENT)).value) writes += 1
  await slowly
  expect(await slow.get('hot', PATIENT)).toBe(writes + 1)
})

test('backups through one node are consistent while another node keeps writing', async () => {
  const { db } = await openStore({ url: cluster.url(0, 'saved') })
  const { engine } = await openStore({ url: cluster.url(1, 'saved') })
  const write = 'for n in range(20) { put ("k/" + str(n)) $step; }'
  let written = 0n
  let isWriting = true
  const step = async (): Promise<void> => {
    const result = await db.run(write, { step: written }, PATIENT)
    if (result.status === 'committed') written = result.revision
  }
  await step()
  const writing = (async () => {
    while (isWriting) await step()
  })()
  try {
    for (let round = 0; round < rounds(50, 15); round += 1) {
      const before = written
      const revisions: number[] = []
      for await (const piece of engine.backup())
        revisions.push(...BackupPiece.decode(piece).entries.map(({ revision }) => revision))
      expect(revisions).toEqual(Array(20).fill(revisions[0]))
      expect(revisions[0]).toBeGreaterThanOrEqual(before)
    }
  } finally {
    isWriting = false
    await writing
  }
})

test('the old versions of rows that every batch rewrites are kept for an hour at most', async () => {
  await openStore({ url: cluster.url(0) })
  for (const table of ['stripes', 'turn', 'tickets']) {
    const [zone] = await cluster.query(`SHOW ZONE CONFIGURATION FOR TABLE decree.${table}`)
    expect(zone?.raw_config_sql).toContain('gc.ttlseconds = 3600,')
  }
})

test("a URL's database, which this release would ignore, is rejected", async () => {
  const url = cluster.url(0).replace(/defaultdb.*/, 'postgres')
  await expect(openStore({ url })).rejects.toThrow('Add ?schema=decree')
  await openStore({ url: `${url}?schema=decree` })
})

test('histories, watches and a lock stay correct while servers restart, nodes fail or join, and ranges move', async () => {
  const random = new Random(SEED)
  // Each Decree server reaches a different node, through a relay that acts as its load balancer.
  const relays = await Promise.all([0, 1, 2].map((node) => Relay.open(cluster.target(node))))
  const servers = await freeAddresses(3)
  const gateways = relays.map((relay, node) => {
    const gateway = ProcessCluster.gateways([servers[node]!], cockroachUrl(`127.0.0.1:${relay.port}`))
    onTestFinished(() => gateway.stop().finally(() => relay.close()))
    return gateway
  })
  await using first = await connect({ servers: servers[0]!, ...PATIENT })
  await using second = await connect({ servers: servers[1]!, ...PATIENT })
  await using third = await connect({ servers: servers[2]!, ...PATIENT })
  const options = { clients: 3, lanes: 3, timeoutMs: 10_000, thinkMs: 0 }
  const clients = new JudgedClients(servers, databaseWorkloads(), options, random, join(directory, 'history'))
  onTestFinished(() => clients.close())
  const progress = () => {
    const goal = clients.record.counts.committed + rounds(50, 30)
    return waitFor('more calls to succeed', () => clients.record.counts.committed >= goal, SETTLE_MS_MAX)
  }
  const survive = async (node: number, fail: () => unknown, recover: () => unknown) => {
    relays[node]!.setTarget(cluster.target((node + 1) % 3))
    await fail()
    await progress()
    await recover()
    relays[node]!.switchTo(cluster.target(node))
    await progress()
  }

  await using watcher = await connect({ servers, ...PATIENT })
  const rooms = mirror(watcher, first, rounds(50, 15), SETTLE_MS_MAX)
  await clients.connect()
  clients.begin(false)
  for (const [node, gateway] of gateways.entries()) {
    await rooms.delivering()
    await gateway.kill(servers[node]!, node === 1 ? 'SIGKILL' : 'SIGTERM')
    gateway.start(servers[node]!)
    await [first, second, third][node]!.get('k', PATIENT)
  }
  const checkObservers = observe(second, [first, third])
  for (let round = 0; round < rounds(2, 1); round += 1) {
    const killed = (round + 1) % 3
    const paused = (round + 2) % 3
    await cluster.moveRange('decree.stripes', String(4 + 4 * round), [killed, paused, round])
    await cluster.moveRange('decree.entries', `'${'cl'[round]}'::bytea`, [paused, killed, round])
    await progress()
    await survive(
      killed,
      () => cluster.kill(killed),
      () => cluster.start(killed),
    )
    if (!IS_SHORT)
      await survive(
        paused,
        () => cluster.signal(paused, 'SIGSTOP'),
        () => cluster.signal(paused, 'SIGCONT'),
      )
  }
  await cluster.start(3)
  await cluster.moveRange('decree.stripes', '2', [3, 0, 1])
  await progress()
  await Promise.all([checkObservers(), rooms.check(), clients.finish()])
  clients.end([])
  expect(clients.problems(CHECKERS)).toEqual([])
})

test('a store moves from a Decree cluster to five nodes, none of which has all the data', async () => {
  const nodes = [0, 1, 2, 3, 4]
  const count = rounds(1_500, 100)
  await Promise.all(nodes.map((node) => cluster.start(node)))
  let original: readonly unknown[] = []
  const copy = async ({ addresses }: ProcessCluster, source: Database) => {
    await source.load(Array.from({ length: count }, (_, n) => [`k/${n % 5}/${n}`, n]))
    await source.put('lease', 1, { ttlMs: 3_600_000, ...PATIENT })
    original = await contentOf(source)
    await client('copy', addresses.join(), cluster.url(0, 'moved'))
  }
  await withCluster([], copy, rounds(3, 1))

  // CockroachDB would not split so small a table.
  await cluster.query(`ALTER TABLE moved.entries SPLIT AT VALUES ${nodes.map((n) => `('k/${n}')`)}`)
  for (const n of nodes) await cluster.moveRange('moved.entries', `'k/${n}'::bytea`, [n, (n + 1) % 5, (n + 2) % 5])
  const ranges = await cluster.query(
    `SELECT replicas FROM [SHOW RANGES FROM TABLE moved.entries] WHERE start_key LIKE '%k/%'`,
  )
  const stores = ranges.flatMap(({ replicas }) => (replicas as unknown[]).map(Number))
  const held = nodes.map((node) => stores.filter((store) => store === node + 1).length)
  expect(Math.min(...held)).toBeGreaterThan(0)
  expect(Math.max(...held)).toBeLessThan(ranges.length)

  const [address = ''] = await freeAddresses(1)
  await using _ = ProcessCluster.gateways([address], cluster.url(4, 'moved'))
  await using db = await connect({ servers: address, ...PATIENT })
  expect(await contentOf(db)).toEqual(original)
  const migration = join(directory, 'add.decree')
  writeFileSync(migration, 'module add; export program one(name: string, n: int) { put name n + 1; }')
  await client('--server-ip', address, 'migrate', 'k/', migration)
  await using direct = await connectPostgres(cluster.url(3, 'moved'), PATIENT)
  await direct.modules.deploy('module m; export program sum() { return (get "k/0/0") + (get "k/4/4"); }')
  expect(await db.call('m.sum', {}, PATIENT)).toMatchObject({ value: 6 })
  await client('--server-ip', address, 'backup', join(directory, 'moved.gz'))
  await client('--server-ip', address, 'token', 'add', 'ops', '--admin')
  await expect(db.get('lease', PATIENT)).rejects.toThrow(/access token/)
})
