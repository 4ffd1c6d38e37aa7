import { expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import type { Database } from '../../client/index.ts'
import { DEFAULT_OPTIONS } from '../../node/core/options.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { hostOf } from '../../proto/transport/address.ts'
import { TOO_OLD } from '../../proto/wire/features.ts'
import { importPreviousLibrary, unpackPreviousServer, unpackTooOldServer } from '../released/released.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { SERVER } from '../support/commands.ts'
import { HOLDS, reserveAndExpire, verifyHolds } from '../support/holds.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { afterAdding, RENEWALS } from '../support/renewals.ts'
import { leaderOf, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/** A TTL that outlasts the test. */
const TTL_MS = 600_000

type Admin = ReturnType<typeof administer>

/** A feature whose state was created by the old release. */
interface Feature {
  /** Checks the state and uses the feature. Called at every stage of the upgrade. */
  use(): Promise<void>
  /** Checks that the upgraded cluster can also remove or replace the state. */
  finish(): Promise<void>
}

const etcdAddressOf = (node: string) => `${hostOf(node)}:2379`

async function evaluate(db: Database, text: string, parameters = {}): Promise<unknown> {
  return (await db.run(text, parameters)).value
}

async function restrictedToken(admin: Admin, servers: readonly string[]): Promise<Feature> {
  const { secret: token } = await admin.tokens.add({ name: 'reader', read: ['public/'] })
  const runAsReader = async (text: string) => {
    await using db = await connect({ servers, token })
    return await evaluate(db, text)
  }
  return {
    async use() {
      expect(await runAsReader('return exists "public/k";')).toBe(false)
      for (const text of ['get "private/k";', 'put "public/k" 1;'])
        await expect(runAsReader(text)).rejects.toMatchObject({ code: 'not_allowed' })
    },
    async finish() {
      await admin.tokens.revoke('reader')
      await expect(runAsReader('get "public/k";')).rejects.toMatchObject({ code: 'not_allowed' })
    },
  }
}

async function expiringKey(db: Database): Promise<Feature> {
  const expiresMs = await evaluate(db, `put "app/lasting" 1 ttl ${TTL_MS}; return expires "app/lasting";`)
  expect(expiresMs).toBeGreaterThan(Date.now())
  const expire = async (key: string) => {
    await evaluate(db, 'put $key 1 ttl 20ms;', { key })
    await waitFor(`${key} to expire`, async () => !(await db.has(key)))
  }
  return {
    async use() {
      await expire('app/brief')
      expect(await evaluate(db, 'return expires "app/lasting";')).toBe(expiresMs)
    },
    finish: () => expire('app/lasting'),
  }
}

async function owner(db: Database): Promise<Feature> {
  await evaluate(db, `put "app/owner" 1 ttl ${TTL_MS};`)
  const countOwned = () => evaluate(db, 'return len(scan "app/owned/");')
  let owned = 0
  return {
    async use() {
      expect(await db.touch('app/owner', TTL_MS)).toBe(true)
      await evaluate(db, 'put $key 1 ttl "app/owner";', { key: `app/owned/${owned++}` })
      expect(await countOwned()).toBe(owned)
    },
    async finish() {
      await db.touch('app/owner', 1)
      await waitFor('the keys to expire with their owner', async () => (await countOwned()) === 0)
    },
  }
}

/** Uses every node's etcd port, because each release translates etcd requests into different programs. */
async function etcdLease(db: Database, nodes: readonly string[], token: string): Promise<Feature> {
  const post = async (node: string, path: string, request: object) => {
    const response = await fetch(`http://${etcdAddressOf(node)}/v3/${path}`, {
      method: 'POST',
      headers: { authorization: token, connection: 'close' },
      body: JSON.stringify(request),
    })
    const body = await response.text()
    expect(response.status, `${path} on ${node}: ${body}`).toBe(200)
    return JSON.parse(body)
  }
  const TTL = String(TTL_MS / 1_000)
  const { ID } = await post(nodes[0]!, 'lease/grant', { TTL })
  const keys = new Set<string>()
  const countLeased = () => evaluate(db, 'return len(scan "app/leased/");')
  return {
    async use() {
      for (const node of nodes) {
        const key = btoa(`app/leased/${keys.size}`)
        keys.add(key)
        await post(node, 'kv/put', { key, lease: ID })
        const { kvs } = await post(node, 'kv/range', { key: btoa('app/leased/'), range_end: btoa('app/leased0') })
        expect(kvs).toMatchObject(Array(keys.size).fill({ lease: ID }))
        expect(await post(node, 'lease/keepalive', { ID })).toMatchObject({ result: { ID, TTL } })
        expect(new Set((await post(node, 'lease/timetolive', { ID, keys: true })).keys)).toEqual(keys)
      }
    },
    async finish() {
      expect(await countLeased()).toBe(keys.size)
      await post(nodes[0]!, 'lease/revoke', { ID })
      expect(await countLeased()).toBe(0)
    },
  }
}

async function storedModule(admin: Admin, servers: readonly string[]): Promise<Feature> {
  const counter = (step: number) =>
    `module counter; export program next(): int { put "n" (get "n" ?? 0) + ${step}; return get "n"; }`
  const { hash } = await admin.modules.deploy(counter(1))
  const { secret: token } = await admin.tokens.add({ name: 'caller', call: ['counter.next'] })
  const next = async () => {
    await using db = await connect({ servers, token })
    return (await db.call('counter.next')).value
  }
  let calls = 0
  return {
    async use() {
      expect(await next()).toBe(++calls)
    },
    async finish() {
      await admin.modules.deploy(counter(100), { ifHash: hash })
      expect(await next()).toBe(calls + 100)
    },
  }
}

async function counters({ modules }: Admin, servers: readonly string[], token: string): Promise<Feature> {
  await modules.deploy(HOLDS)
  let shows = 0
  return {
    async use() {
      await using db = await connect({ servers, token })
      await reserveAndExpire(db, ++shows)
      await verifyHolds(modules)
    },
    async finish() {
      await modules.remove('holds')
      expect(await modules.removeIndex('holds.byShow')).toBe(true)
    },
  }
}

async function calendars({ modules }: Admin, servers: readonly string[], token: string): Promise<Feature> {
  await modules.deploy(RENEWALS)
  let plans = 0
  return {
    async use() {
      await using db = await connect({ servers, token })
      expect((await db.call('renewals.add', { id: ++plans })).value).toEqual(afterAdding(plans))
    },
    async finish() {
      await modules.remove('renewals')
      expect(await modules.removeIndex('renewals.byDue')).toBe(true)
    },
  }
}

/** Resumes from a position of the old release, and from the latest position, which either release may have reported. */
async function watchPositions(db: Database): Promise<Feature> {
  const keys: string[] = []
  /** Returns the batches up to `revision`. */
  const follow = async (after: string | number, revision: bigint) => {
    const batches = []
    for await (const batch of db.watch('app/seen/', { after })) {
      batches.push(batch)
      if (batch.revision >= revision) break
    }
    return batches
  }
  const first = (await follow(0, (await db.put('app/seen/before', 1)).revision)).at(-1)!.position
  expect(first).toMatch(/^\d+@[0-9a-f]{47}_[0-9a-f]{16}$/)
  let latest = first
  const use = async () => {
    const key = `app/seen/${keys.length}`
    keys.push(key)
    const { revision } = await db.put(key, 1)
    for (const after of [latest, first]) {
      const batches = await follow(after, revision)
      expect(batches.filter(({ reset }) => reset)).toEqual([])
      const seen = batches.flatMap(({ changes }) => changes.map((change) => change.key))
      expect(seen.toSorted()).toEqual(after === first ? keys.toSorted() : [key])
      latest = batches.at(-1)!.position
    }
  }
  return { use, finish: use }
}

/** Both libraries deploy new versions of a module, which each sends in another form. */
function deployments(admins: readonly Admin[], servers: readonly string[], token: string): Feature {
  let version = 0
  const use = async () => {
    await using db = await connect({ servers, token })
    for (const { modules } of admins) {
      const declaration = ['', 'type N = int;', 'key k("k"): int;'][++version % 3]
      await modules.deploy(`module latest; ${declaration} export program number(): int { return ${version}; }`)
      expect((await db.call('latest.number')).value).toBe(version)
    }
  }
  return { use, finish: use }
}

/** Writes new keys during and after `step`, and waits until the watch has reported them. */
type WhileWriting = (step: Promise<unknown>) => Promise<void>

/** Keeps one watch open while `act` runs, and checks that it reports each written key exactly once. */
async function withWatch(db: Database, act: (whileWriting: WhileWriting) => Promise<void>) {
  const { revision } = await db.put('app/count', 0)
  const append = 'n = get "app/count"; put "app/count" n + 1; put ("app/log/" + str(n)) n; return n;'
  let written = 0
  let reported = 0
  const whileWriting: WhileWriting = async (step) => {
    let end = Number.POSITIVE_INFINITY
    const write = async () => {
      for (; written < end; written += 1) expect(await evaluate(db, append)).toBe(written)
    }
    await Promise.all([write(), step.finally(() => (end = written + 5))])
    await waitFor('the watch to report all writes', () => reported === written)
  }
  const watch = async () => {
    for await (const { changes } of db.watch('app/log/', { after: revision })) {
      // A merged batch is not ordered by revision.
      for (const { key, value } of changes.toSorted((a, b) => Number(a.revision - b.revision))) {
        expect(value).toBe(reported)
        if (key === 'app/log/last') return
        reported += 1
      }
    }
  }
  await Promise.all([watch(), act(whileWriting).then(() => db.put('app/log/last', written))])
}

async function waitForEqualData(admin: Admin, servers: readonly string[]): Promise<void> {
  await waitFor('all nodes to have the same data', async () => {
    const { nodes } = await admin.status({ hash: true })
    const hashes = nodes.flatMap((node) => (node.reached && node.state !== null ? [node.state.hash] : []))
    return hashes.length === servers.length && new Set(hashes).size === 1
  })
}

// `db` and `admin` use the previous release's library. The features' own connections use this build's.
it('the previous release keeps working during a rolling upgrade', async () => {
  const previous = await importPreviousLibrary()
  const servers = await freeAddresses(3)
  await using cluster = new ProcessCluster(servers, (node) => ({
    prefix: [],
    options: ['--rotate', 'off', '--suspect', '1s', '--etcd', etcdAddressOf(node)],
  }))
  const start = async (node: string, options = {}) => {
    const { length } = cluster.output(node)
    cluster.start(node, options)
    const isServing = () => cluster.output(node).includes(`http://${etcdAddressOf(node)}`, length)
    await Promise.race([cluster.died, waitFor(`the etcd port of ${node}`, isServing)])
  }
  const server = unpackPreviousServer(cluster.directory)
  await Promise.all(servers.map((node) => start(node, { server })))
  await leaderOf(servers)

  const { secret } = await administer(servers).tokens.add({ name: 'ops', admin: true })
  const admin = previous.administer({ servers, token: secret })
  const current = administer({ servers, token: secret })
  const { secret: token } = await admin.tokens.add({ name: 'app', read: ['app/'], write: ['app/'] })
  await using db = await previous.connect({ servers, token, callTimeoutMs: PATIENT.timeoutMs })
  const features = [
    await restrictedToken(admin, servers),
    await expiringKey(db),
    await owner(db),
    await etcdLease(db, servers, token),
    await storedModule(current, servers),
    await counters(admin, servers, secret),
    await calendars(current, servers, secret),
    await watchPositions(db),
    deployments([admin, current], servers, secret),
  ]

  await withWatch(db, async (whileWriting) => {
    const useWithLeader = async (node: string) => {
      await whileWriting(waitFor(`${node} to lead`, () => admin.handOff({ to: node })))
      await Promise.all(features.map((feature) => feature.use()))
    }
    await useWithLeader(servers[0]!)
    for (const [index, node] of servers.entries()) {
      await waitFor(`${node} to be ready to stop`, async () => (await admin.readyToStop(node)).ready)
      await whileWriting(cluster.kill(node, 'SIGTERM').then((status) => expect(status).toBe(0)))
      await start(node)
      // First the upgraded node leads, and then a node that still runs the old release.
      for (const leader of servers.slice(index, index + 2)) await useWithLeader(leader)
    }
  })

  for (const feature of features) await feature.finish()
  await waitForEqualData(admin, servers)
  expect(cluster.strays).toEqual([])
}, 180_000)

it('a module that needs the latest level waits for the last node of the previous release', async () => {
  const servers = await freeAddresses(2)
  const [upgraded = '', old = ''] = servers
  await using cluster = new ProcessCluster(servers, () => ({ prefix: [], options: STABLE_LEADER_OPTIONS }))
  cluster.start(upgraded)
  cluster.start(old, { server: unpackPreviousServer(cluster.directory) })
  const { modules, handOff } = administer(servers)
  const sources = [
    'module m; export program f(n: int = 1) {}',
    'module m; export program f(r: {k: "a"} | {k: "b"}) {}',
    'module m; key k("k", id: int): {n: int = 0}; index byN of k(n);',
    'module m; export program f() { return weekday(now()); }',
  ]
  const deploy = () => modules.deploy(sources[2]!)
  for (const leader of [old, upgraded]) {
    await waitFor(`${leader} to lead`, () => handOff({ to: leader }))
    const rejection = `${leader === old ? 'the leader' : old} is too old for this module; upgrade all nodes first`
    for (const source of sources) await expect(modules.deploy(source)).rejects.toThrow(rejection)
  }
  expect(await modules.listIndexes()).toEqual([])
  await cluster.kill(old, 'SIGTERM')
  cluster.start(old)
  await waitFor('the deployment', deploy)
}, 120_000)

it('a node from before the previous release is ignored until it is upgraded', async () => {
  const servers = await freeAddresses(3)
  const [old = '', ...others] = servers
  await using cluster = new ProcessCluster(servers, () => ({ prefix: [], options: STABLE_LEADER_OPTIONS }))
  cluster.start(old, { server: unpackTooOldServer(cluster.directory) })
  for (const node of others) cluster.start(node)
  for (const node of others) await waitFor('the rejection', () => cluster.output(node).includes(TOO_OLD))
  await using db = await connect({ servers: others })
  const { revision } = await db.put('key', 1)
  const admin = administer(servers)
  const { findings } = await admin.doctor()
  expect(findings.find(({ code }) => code === 'versions-differ')?.remedy).toContain('stop all nodes first')
  expect((await statusOf(old)).revision).toBeLessThan(revision)

  await cluster.kill(old, 'SIGTERM')
  cluster.start(old)
  await waitForEqualData(admin, servers)
  expect(cluster.strays).toEqual([])
}, 120_000)

it.each(['this build', 'the previous release'] as const)(
  'a node on %s catches up from nodes on the other release with a snapshot of many chunks',
  async (requester) => {
    const servers = await freeAddresses(3)
    const [lagging = '', ...others] = servers
    await using cluster = new ProcessCluster(servers, () => ({ prefix: [], options: STABLE_LEADER_OPTIONS }))
    const previous = unpackPreviousServer(cluster.directory)
    const start = (node: string) =>
      cluster.start(node, { server: (node === lagging) === (requester === 'this build') ? SERVER : previous })
    for (const node of servers) start(node)
    await leaderOf(servers)
    const admin = administer(servers)
    await using db = await connect({ servers: others })
    await db.put('deleted', 1)
    await waitForEqualData(admin, servers)
    await cluster.kill(lagging, 'SIGTERM')

    // The node misses more decrees than its peers keep. The values fill several chunks of the largest size.
    await db.delete('deleted', PATIENT)
    const keys = Array.from({ length: DEFAULT_OPTIONS.recentSlotsMax + 50 }, (_, n) => `missed/${n}`)
    const entries = new Map(keys.map((key) => [key, key.padEnd(8_000, '.')]))
    for (const [key, value] of entries) await db.put(key, value)
    start(lagging)

    await waitForEqualData(admin, servers)
    await waitFor(`${lagging} to lead`, () => admin.handOff({ to: lagging }))
    expect(await db.getMany([...keys, 'deleted'], PATIENT)).toEqual(entries)
    expect(cluster.strays).toEqual([])
  },
  120_000,
)
