import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text as readAll } from 'node:stream/consumers'
import { afterEach, describe, expect, test } from 'vitest'
import { MapBackend } from '../node/conformance/testing/map-backend.ts'
import { destroyBlockWith } from '../node/store/testing/damage.ts'
import { rounds } from '../test/support/rounds.ts'
import { waitFor } from '../test/support/wait.ts'
import type { Database } from './database.ts'
import { DecreeError } from './errors.ts'
import { createMemoryNetwork, createStorage, type Network, type Storage } from './extend.ts'
import { type Cluster, type ClusterNode, openLocal, startCluster } from './local.ts'
import { program } from './program/program.ts'

const open: { close(): unknown }[] = []

afterEach(async () => {
  for (const resource of open.splice(0).reverse()) await resource.close()
})

async function start(options: Parameters<typeof startCluster>[0] = {}): Promise<{ cluster: Cluster; db: Database }> {
  const cluster = await startCluster(options)
  open.push(cluster)
  return { cluster, db: await cluster.connect() }
}

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'decree-local-'))
  open.push({ close: () => rmSync(directory, { recursive: true, force: true }) })
  return directory
}

async function failure(promise: Promise<unknown>): Promise<DecreeError> {
  const error = await promise.then(
    () => expect.fail('expected the promise to reject'),
    (thrown: unknown) => thrown,
  )
  expect(error).toBeInstanceOf(DecreeError)
  return error as DecreeError
}

/** Waits until all nodes have the same state. */
function waitForEqualStates(cluster: Cluster): Promise<boolean> {
  return waitFor('equal states', async () => {
    const all = await Promise.all(cluster.nodes.map((node) => node.status({ hash: true })))
    const states = all.map((one) => `${one?.state?.slot} ${Buffer.from(one?.state?.hash ?? []).toString('hex')}`)
    return new Set(states).size === 1
  })
}

/** Concurrent callers that each append to their own key. The final strings reveal lost or duplicated writes. */
class Load {
  readonly #db: Database
  readonly #appended = [0, 0, 0, 0, 0, 0, 0, 0]
  readonly #loops: Promise<void>[]
  #isStopping = false
  #count = 0

  constructor(db: Database) {
    this.#db = db
    this.#loops = this.#appended.map((_, caller) => this.#loop(caller))
    for (const loop of this.#loops) loop.catch(() => {})
  }

  async #loop(caller: number): Promise<void> {
    while (!this.#isStopping) {
      const n = (this.#appended[caller] ?? 0) + 1
      await this.#db.run(
        'put $key get $key + $item;',
        { key: `caller ${caller}`, item: `${n},` },
        { timeoutMs: 20_000 },
      )
      this.#appended[caller] = n
      this.#count += 1
    }
  }

  async progress(calls: number): Promise<void> {
    const goal = this.#count + calls
    await Promise.race([Promise.all(this.#loops), waitFor(`${calls} calls`, () => this.#count >= goal)])
  }

  async verify(): Promise<void> {
    this.#isStopping = true
    await Promise.all(this.#loops)
    for (const [caller, count] of this.#appended.entries()) {
      const expected = Array.from({ length: count }, (_, n) => `${n + 1},`).join('')
      expect(await this.#db.get(`caller ${caller}`)).toBe(expected)
    }
  }
}

describe('an in-process cluster', () => {
  test('runs programs like a networked cluster', async () => {
    const { cluster, db } = await start()
    expect(cluster.nodes.map(({ address, isRunning }) => [address, isRunning])).toEqual([
      ['node-1:50051', true],
      ['node-2:50051', true],
      ['node-3:50051', true],
    ])
    expect(await db.get('k')).toBeNull()
    const { revision } = await db.put('k', new Uint8Array([1, 2]))
    expect(await db.get('k')).toEqual(new Uint8Array([1, 2]))
    expect(await db.run(program`x = get ${'k'}; put "l" x;`)).toEqual({
      status: 'committed',
      revision: revision + 1n,
      reads: new Map([['k', new Uint8Array([1, 2])]]),
      value: null,
      complete: true,
    })
    await db.delete('k')
    expect(await db.get('k')).toBeNull()
    // The outcome depends on timing: if parsing is slow, the client also sends the call to another node.
    expect(await failure(db.run('put "a";'))).toMatchObject({ code: 'syntax_error' })
    expect(await failure(db.run('put $k "v";'))).toMatchObject({ code: 'missing_parameter' })
    expect(await failure(db.put('k', 'x'.repeat(2 ** 21)))).toMatchObject({ code: 'limit_exceeded', outcome: 'none' })
  })

  test('copies values, so callers cannot mutate stored data', async () => {
    const { db } = await start()
    const bytes = new Uint8Array([1])
    await db.put('k', bytes)
    bytes[0] = 2
    const held = (await db.get('k')) as Uint8Array
    held[0] = 3
    expect(await db.get('k')).toEqual(new Uint8Array([1]))
  })

  test('stores no state for read-only clients', async () => {
    const { cluster, db } = await start({ rotateMs: 0 })
    const { revision } = await db.put('k', 'v')
    const state = async () => {
      await waitForEqualStates(cluster)
      const status = await cluster.nodes[0]?.status({ hash: true })
      return { applied: status?.applied, revision: status?.revision, hash: status?.state?.hash }
    }
    // Wait for the write to be applied to the store, which happens shortly after the response is sent.
    await waitFor('the merge', async () => (await state()).revision === Number(revision))
    const before = await state()
    for (let connection = 0; connection < 5; connection += 1) {
      const reader = await cluster.connect()
      expect(await reader.get('k')).toBe('v')
      await reader.close()
    }
    expect(await state()).toEqual(before)
    expect(before.applied).toBeGreaterThan(0)
  })

  test('completes thousands of concurrent calls', async () => {
    const { db } = await start()
    const add = () => db.run('put "n" get "n" + $by;', { by: 1 }, { timeoutMs: 50_000 })
    await Promise.all(Array.from({ length: 5_000 }, add))
    expect(await db.get('n')).toBe(5_000)
  })

  test('rotates leadership without disrupting callers', async () => {
    const { cluster, db } = await start({ rotateMs: 200 })
    const load = new Load(db)
    const leaders = new Set<ClusterNode>()
    await waitFor('three leaders', async () => leaders.add(await cluster.leader()).size === 3)
    await load.verify()
  })

  test('works with one node and with five', async () => {
    for (const nodes of [1, 5]) {
      const { cluster, db } = await start({ nodes })
      expect(cluster.nodes).toHaveLength(nodes)
      await db.put('k', nodes)
      expect(await db.get('k')).toBe(nodes)
    }
  })

  test('persists its data when given a directory', async () => {
    const directory = temporaryDirectory()
    const first = await start({ directory })
    await first.db.put('k', 'kept')
    const taken = await failure(startCluster({ directory }))
    expect(taken).toMatchObject({ code: 'invalid_argument', message: expect.stringMatching(/in use by this process/) })
    await first.cluster.close()
    const { cluster, db } = await start({ directory })
    expect(await db.get('k')).toBe('kept')
    const leader = await cluster.leader()
    await leader.kill()
    await leader.restart()
    expect(await db.get('k')).toBe('kept')
  })

  test('rejects invalid options', async () => {
    for (const nodes of [0, 10, 1.5]) {
      expect(await failure(startCluster({ nodes }))).toMatchObject({ code: 'invalid_argument' })
    }
    expect(await failure(startCluster({ rotateMs: -1 }))).toMatchObject({ code: 'invalid_argument' })
  })
})

describe('under load, no write is lost or duplicated when', () => {
  test('the leader is killed and restarted, several times in a row', async () => {
    const { cluster, db } = await start({ rotateMs: 0 })
    const load = new Load(db)
    for (let round = 0; round < rounds(5, 2); round++) {
      await load.progress(rounds(200, 50))
      const leader = await cluster.leader()
      await leader.kill()
      expect(leader.isRunning).toBe(false)
      expect(await leader.status()).toBeNull()
      expect(await cluster.leader()).not.toBe(leader)
      await load.progress(rounds(200, 50))
      await leader.restart()
    }
    await load.verify()
    await waitForEqualStates(cluster)
  })

  test('all nodes are killed simultaneously', async () => {
    const { cluster, db } = await start()
    const load = new Load(db)
    await load.progress(rounds(200, 50))
    await Promise.all(cluster.nodes.map((node) => node.kill()))
    await Promise.all(cluster.nodes.map((node) => node.restart()))
    await load.progress(rounds(200, 50))
    await load.verify()
    await waitForEqualStates(cluster)
  })

  test('the leader is partitioned and then reconnected', async () => {
    const { cluster, db } = await start({ rotateMs: 0 })
    const load = new Load(db)
    for (let round = 0; round < rounds(3, 1); round++) {
      await load.progress(rounds(200, 50))
      const old = await cluster.leader()
      old.isolate()
      expect(await cluster.leader()).not.toBe(old)
      await load.progress(rounds(200, 50))
      old.heal()
    }
    await load.verify()
    await waitForEqualStates(cluster)
  })

  test('each node is stopped and restarted in turn', async () => {
    const { cluster, db } = await start()
    const load = new Load(db)
    for (const node of cluster.nodes) {
      await node.stop()
      await load.progress(100)
      await node.restart()
      await waitFor('the node to follow', async () => (await node.status())?.role !== 'forming')
    }
    await load.verify()
    await waitForEqualStates(cluster)
  })
})

describe('a node', () => {
  test('catches up after being down', async () => {
    const { cluster, db } = await start()
    const [node] = cluster.nodes as [ClusterNode]
    await node.kill()
    await Promise.all(Array.from({ length: 200 }, (_, n) => db.put(`k${n}`, n)))
    await node.restart()
    await waitForEqualStates(cluster)
  })

  test('cannot commit without a majority, so writes time out with an unknown outcome', async () => {
    const { cluster, db } = await start({ rotateMs: 0 })
    await db.put('k', 'before')
    const leader = await cluster.leader()
    for (const node of cluster.nodes) node.isolate()
    const error = await failure(db.run('put "k" "during";', {}, { timeoutMs: 400 }))
    expect(error).toMatchObject({ code: 'timeout', outcome: 'unknown' })
    expect(await failure(cluster.leader({ timeoutMs: 50 }))).toMatchObject({ code: 'timeout' })
    expect(leader.isIsolated).toBe(true)
    for (const node of cluster.nodes) node.heal()
    expect(['before', 'during']).toContain(await db.get('k', { timeoutMs: 20_000 }))
  })

  test('handles repeated and overlapping calls to stop, kill and restart', async () => {
    const { cluster, db } = await start()
    const [node] = cluster.nodes as [ClusterNode]
    await Promise.all([node.stop(), node.stop(), node.kill(), node.restart(), node.restart(), node.kill(), node.kill()])
    expect(node.isRunning).toBe(false)
    await node.restart()
    await db.put('k', 1)
    await waitForEqualStates(cluster)
  })

  test('waits and logs advice if its data is missing, and recovers once the data is restored', async () => {
    const directory = temporaryDirectory()
    const logged: string[] = []
    const record = (fields: object, message: string) => logged.push(`${message} ${JSON.stringify(fields)}`)
    const log = { debug: () => {}, info: () => {}, warn: record, error: record }
    const { cluster, db } = await start({ directory, log })
    const [node] = cluster.nodes as [ClusterNode]
    await node.stop()
    renameSync(join(directory, 'node-1'), join(directory, 'away'))
    await node.restart()
    await waitFor('the recovery advice', () =>
      /node-1:50051 is already a member .* start the node on it/.test(logged.join()),
    )
    await db.put('k', 1)
    expect(await node.status()).toMatchObject({ role: 'forming' })
    await node.stop()
    rmSync(join(directory, 'node-1'), { recursive: true })
    renameSync(join(directory, 'away'), join(directory, 'node-1'))
    await node.restart()
    await waitForEqualStates(cluster)
  })

  test('is named in the error, with the reason it is down, when no node is running', async () => {
    const { cluster, db } = await start({ nodes: 1 })
    await cluster.nodes[0]?.kill()
    const error = await failure(db.put('k', 1, { timeoutMs: 300 }))
    expect(error).toMatchObject({ code: 'timeout', outcome: 'none' })
    expect(error.message).toContain('node-1:50051 cannot be reached: it was killed')
    expect(await failure(cluster.connect({ timeoutMs: 100 }))).toMatchObject({ code: 'unreachable' })
  })
})

describe('cluster membership', () => {
  const names = ({ nodes }: Cluster) => nodes.map(({ address }) => address.replace(':50051', ''))

  test('can be replaced entirely without disrupting active or idle clients', async () => {
    const { cluster, db } = await start()
    const idle = await cluster.connect()
    const load = new Load(db)
    const founders = cluster.nodes
    for (const node of founders) {
      await load.progress(50)
      const added = await cluster.add()
      expect(await added.status()).toMatchObject({ change: null })
      await cluster.remove(node)
      expect(node.isRunning).toBe(false)
    }
    expect(names(cluster)).toEqual(['node-4', 'node-5', 'node-6'])
    await load.progress(50)
    await load.verify()
    expect(await idle.get('caller 0')).toEqual(expect.any(String))
    await waitForEqualStates(cluster)
    const { members } = (await (await cluster.leader()).status())!
    expect(members.map(({ address }) => address).sort()).toEqual(cluster.nodes.map(({ address }) => address))
    const [gone] = founders as [ClusterNode]
    expect(await failure(gone.restart())).toMatchObject({ code: 'invalid_argument' })
  })

  test('changes one node at a time, and can shrink to one node and grow again', async () => {
    const { cluster, db } = await start({ rotateMs: 0 })
    await db.put('k', 'v')
    const leader = await cluster.leader()
    await Promise.all([cluster.remove(leader), cluster.add(), cluster.add()])
    expect(cluster.nodes).toHaveLength(4)
    for (const node of cluster.nodes.slice(1)) await cluster.remove(node)
    expect(await db.get('k')).toBe('v')
    await cluster.add()
    await waitForEqualStates(cluster)
  })

  test('is preserved when the cluster restarts from its directory', async () => {
    const directory = temporaryDirectory()
    const first = await start({ directory })
    await first.db.put('k', 'kept')
    await first.cluster.add()
    await first.cluster.remove(first.cluster.nodes[0]!)
    await first.cluster.close()
    const { cluster, db } = await start({ directory })
    expect(names(cluster)).toEqual(['node-2', 'node-3', 'node-4'])
    expect(await db.get('k')).toBe('kept')
    expect((await cluster.add()).address).toBe('node-5:50051')
  })

  test('allows replacing a node that has lost its data', async () => {
    const directory = temporaryDirectory()
    const { cluster, db } = await start({ directory })
    const [node] = cluster.nodes as [ClusterNode]
    await node.stop()
    rmSync(join(directory, 'node-1'), { recursive: true })
    await node.restart()
    await cluster.remove(node)
    await cluster.add()
    expect(names(cluster)).toEqual(['node-2', 'node-3', 'node-4'])
    await db.put('k', 'v')
    await waitForEqualStates(cluster)
  })

  test('allows replacing a node with corrupt data, as the error advises', async () => {
    const directory = temporaryDirectory()
    const first = await start({ directory })
    await first.db.put('k', 'kept')
    await first.cluster.close()
    destroyBlockWith(join(directory, 'node-1'), 'state')
    for (let attempt = 0; attempt < 2; attempt += 1) {
      const error = await failure(startCluster({ directory }))
      expect(error.code).toBe('internal')
      expect(error.message).toMatch(
        /node-1 is damaged at .*; delete this directory, then remove this node and add another/,
      )
    }
    rmSync(join(directory, 'node-1'), { recursive: true })
    const { cluster, db } = await start({ directory })
    await cluster.remove(cluster.nodes[0]!)
    await cluster.add()
    expect(await db.get('k')).toBe('kept')
    await waitForEqualStates(cluster)
  })

  test('is left unchanged by invalid calls to add and remove', async () => {
    const { cluster } = await start({ rotateMs: 0 })
    const other = await start({ nodes: 1 })
    const [stranger] = other.cluster.nodes as [ClusterNode]
    const rejected = (message: RegExp) => ({ code: 'invalid_argument', message: expect.stringMatching(message) })
    expect(await failure(cluster.remove(stranger))).toMatchObject(
      rejected(/node-1:50051 is not a node of this cluster/),
    )
    expect(await failure(cluster.remove(undefined as never))).toMatchObject(rejected(/is not a node of this cluster/))
    expect(await failure(other.cluster.remove(stranger))).toMatchObject(rejected(/only node; add another one first/))
    const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode]
    await first.kill()
    expect(await failure(cluster.remove(third))).toMatchObject(rejected(/would have no majority.*: node-1:50051$/))
    await second.kill()
    expect(await failure(cluster.add())).toMatchObject(rejected(/has no majority.*: node-1:50051, node-2:50051$/))
    expect(await failure(cluster.remove(first))).toMatchObject(rejected(/would have no majority.*: node-2:50051$/))
    expect(names(cluster)).toEqual(['node-1', 'node-2', 'node-3'])
    await cluster.close()
    expect(await failure(cluster.add())).toMatchObject({ code: 'closed' })
    expect(await failure(cluster.remove(first))).toMatchObject({ code: 'closed' })
  })
})

describe('invalid options', () => {
  test.each([Number.NaN, 0, '5s'])('a timeoutMs of %j is rejected everywhere', async (given) => {
    const timeoutMs = given as number
    const rejected = { code: 'invalid_argument', message: expect.stringMatching(/^timeoutMs is .* above 0$/) }
    expect(await failure(startCluster({ timeoutMs }))).toMatchObject(rejected)
    expect(await failure(openLocal({ timeoutMs }))).toMatchObject(rejected)
    const { cluster } = await start({ nodes: 1 })
    expect(await failure(cluster.leader({ timeoutMs }))).toMatchObject(rejected)
  })
})

describe('closing a cluster', () => {
  test('closes its connections, stops its nodes, and is idempotent', async () => {
    const { cluster, db } = await start()
    for (const node of cluster.nodes) node.isolate()
    const waiting = failure(db.put('k', 1, { timeoutMs: 60_000 }))
    await Promise.all([cluster.close(), cluster.close()])
    expect(await waiting).toMatchObject({ code: 'closed' })
    expect(cluster.nodes.some(({ isRunning }) => isRunning)).toBe(false)
    expect(await failure(db.get('k'))).toMatchObject({ code: 'closed' })
    expect(await failure(cluster.connect())).toMatchObject({ code: 'closed' })
    expect(await failure(cluster.leader())).toMatchObject({ code: 'closed' })
    expect(await failure(cluster.nodes[0]!.restart())).toMatchObject({ code: 'closed' })
    await db.close()
  })

  test('works through `await using`', async () => {
    const cluster = await startCluster()
    await cluster[Symbol.asyncDispose]()
    expect(cluster.nodes.some(({ isRunning }) => isRunning)).toBe(false)
  })

  test('lets the process exit', async () => {
    const script = `
      import { startCluster, openLocal } from 'decree/local'
      const cluster = await startCluster({ nodes: 3 })
      const db = await cluster.connect()
      await db.put('k', 'v')
      const leader = await cluster.leader()
      await leader.kill()
      console.log(await db.get('k'))
      await cluster.close()
      const local = await openLocal()
      await local.put('k', 'v')
      await local.close()
      console.log(process.getActiveResourcesInfo().filter((name) => name === 'Timeout').length)
    `
    const child = spawn(process.execPath, ['--input-type=module', '-e', script], { stdio: ['ignore', 'pipe', 'pipe'] })
    const [[code], out, err] = await Promise.all([once(child, 'exit'), readAll(child.stdout), readAll(child.stderr)])
    expect({ code, out, err }).toEqual({ code: 0, out: 'v\n0\n', err: '' })
  })
})

describe('an embedded store', () => {
  test('works in memory, and discards its data on close', async () => {
    const db = await openLocal()
    expect(await db.put('k', 'v')).toEqual({ revision: expect.any(BigInt) })
    expect(await db.get('k')).toBe('v')
    expect(await failure(db.run('put "a";'))).toMatchObject({ code: 'syntax_error', outcome: 'none' })
    await db.close()
    await db.close()
    expect(await failure(db.get('k'))).toMatchObject({ code: 'closed' })
    const other = await openLocal()
    open.push(other)
    expect(await other.get('k')).toBeNull()
  })

  test('persists its data in a directory, which it locks while open', async () => {
    const directory = join(temporaryDirectory(), 'made')
    const db = await openLocal({ directory })
    await db.put('k', 'v')
    expect(await failure(openLocal({ directory }))).toMatchObject({
      code: 'invalid_argument',
      message: expect.stringMatching(/is in use by this process/),
    })
    await db[Symbol.asyncDispose]()
    const again = await openLocal({ directory })
    open.push(again)
    expect(await again.get('k')).toBe('v')
  })

  test("rejects a cluster node's directory and names that node", async () => {
    const directory = temporaryDirectory()
    await (await startCluster({ directory })).close()
    expect(await failure(openLocal({ directory: join(directory, 'node-1') }))).toMatchObject({
      code: 'invalid_argument',
      message: expect.stringMatching(/belongs to the node at node-1:50051/),
    })
  })
})

describe('custom storage', () => {
  test("preserves a cluster's data and membership across a restart", async () => {
    const storages = new Map<string, Storage>()
    const asked: string[] = []
    const storage = (address: string) => {
      asked.push(address)
      const known = storages.get(address) ?? createStorage(new MapBackend())
      storages.set(address, known)
      return known
    }
    const { cluster, db } = await start({ storage })
    for (const node of cluster.nodes) {
      await cluster.add()
      await cluster.remove(node)
      // Send a request, so that the client learns the new node's address before all the old nodes are gone.
      await db.put('k', 'v')
    }
    await (await cluster.leader()).kill()
    await db.put('k', 'w')
    await cluster.close()
    expect(asked).toEqual([1, 2, 3, 4, 5, 6].map((n) => `node-${n}:50051`))

    const again = await start({ storage })
    expect(await again.db.get('k')).toBe('w')
    expect(again.cluster.nodes.map(({ address }) => address)).toEqual([4, 5, 6].map((n) => `node-${n}:50051`))
  })

  test("is not reused for a new node if it contains a removed node's data", async () => {
    const storages = new Map<string, Storage>()
    const storage = (address: string) => {
      const known = storages.get(address) ?? createStorage(new MapBackend())
      storages.set(address, known)
      return known
    }
    const { cluster } = await start({ storage })
    await cluster.remove(await cluster.add())
    await cluster.close()
    const again = await start({ storage })
    expect((await again.cluster.add()).address).toBe('node-5:50051')
  })

  test("preserves an embedded store's data", async () => {
    const storage = createStorage(new MapBackend())
    for (const round of [1, 2, 3]) {
      const db = await openLocal({ storage })
      expect(await db.change('n', (n) => Number(n ?? 0) + 1)).toBe(round)
      await db.close()
    }
  })

  test('cannot be combined with a directory', async () => {
    const storage = createStorage(new MapBackend())
    const rejection = { code: 'invalid_argument', message: 'directory and storage cannot be used together' }
    await expect(openLocal({ storage, directory: '/x' })).rejects.toMatchObject(rejection)
    await expect(startCluster({ storage: () => storage, directory: '/x' })).rejects.toMatchObject(rejection)
  })

  test.each<[what: string, options: object, message: string]>([
    [
      'not a function',
      { storage: createStorage(new MapBackend()) },
      'storage must be a function from an address to a storage',
    ],
    ['undefined', { storage: () => undefined }, 'the storage for node-1:50051 must be an object, not undefined'],
    [
      'a promise',
      { storage: async () => createStorage(new MapBackend()) },
      'the storage for node-1:50051 has no method open',
    ],
  ])('is rejected by startCluster if it is %s', async (_, options, message) => {
    await expect(startCluster(options)).rejects.toMatchObject({ code: 'invalid_argument', message })
  })
})

test("a custom network carries the cluster's messages and supports isolating nodes", async () => {
  const memory = createMemoryNetwork()
  let count = 0
  const network: Network = {
    connect: async (address, events) => {
      const link = await memory.connect(address, events)
      const send: typeof link.send = (...message) => {
        count += 1
        link.send(...message)
      }
      return { send, close: () => link.close() }
    },
  }
  const { cluster, db } = await start({ network })
  await db.put('k', 1)
  const leader = await cluster.leader()
  leader.isolate()
  await db.put('k', 2)
  leader.heal()
  await waitFor(
    'the healed node',
    async () => (await leader.status())?.revision === (await (await cluster.leader()).status())?.revision,
  )
  expect(count).toBeGreaterThan(0)
})
