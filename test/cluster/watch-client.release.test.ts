import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { afterEach, describe, expect, it } from 'vitest'
import type { Database, Value, WatchBatch } from '../../client/index.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { CLIENT } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
import { Random } from '../support/random.ts'
import { waitFor } from '../support/wait.ts'

const open: { stop(): Promise<void> }[] = []

afterEach(async () => {
  for (const resource of open.splice(0).reverse()) await resource.stop()
})

async function startCluster(): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.start(3)
  open.push(cluster)
  return cluster
}

const CONNECTIONS = 10
const PREFIXES = ['', 'a/', 'b/1']
const KEYS = ['a/1', 'a/2', 'a/3', 'b/1', 'b/10', 'b/2', 'c']

/** A copy of the entries under a prefix, maintained by a watch. */
class Mirror {
  readonly prefix: string
  readonly entries = new Map<string, Value>()
  #revision = -1n

  constructor(prefix: string) {
    this.prefix = prefix
  }

  async follow(db: Database): Promise<void> {
    for await (const batch of db.watch(this.prefix, { after: 0 })) this.#apply(batch)
  }

  #apply({ revision, changes, reset }: WatchBatch): void {
    expect(revision).toBeGreaterThan(this.#revision)
    if (reset) this.entries.clear()
    for (const change of changes) {
      expect(change.key.startsWith(this.prefix)).toBe(true)
      expect(change.revision).toBeLessThanOrEqual(revision)
      if (!reset) expect(change.revision).toBeGreaterThan(this.#revision)
      if (change.value === null) this.entries.delete(change.key)
      else this.entries.set(change.key, change.value)
    }
    this.#revision = revision
  }

  /** The entries in key order, as text. */
  get text(): string {
    return textOf([...this.entries].filter(([key]) => key.startsWith(this.prefix)))
  }
}

function textOf(entries: readonly (readonly [string, Value])[]): string {
  return JSON.stringify([...entries].sort(([a], [b]) => (a < b ? -1 : 1)))
}

describe('watches', () => {
  it('converge to the state of the store after each node is killed and restarted', async () => {
    const cluster = await startCluster()
    const connections = await Promise.all(Array.from({ length: CONNECTIONS }, () => connect(cluster.addresses)))
    for (const db of connections) open.push({ stop: () => db.close() })
    const mirrors = connections.flatMap((db) => PREFIXES.map((prefix) => ({ db, mirror: new Mirror(prefix) })))
    const errors: unknown[] = []
    for (const { db, mirror } of mirrors) mirror.follow(db).catch((error: unknown) => errors.push(error))

    const random = new Random(1)
    let count = 0
    let isStopping = false
    const write = async (db: Database): Promise<void> => {
      while (!isStopping) {
        const key = random.pick(KEYS)
        const other = random.pick(KEYS)
        const value = random.chance(0.3) ? null : count
        await db.run('put $key $value; put $other $count;', { key, value, other, count }, { timeoutMs: 20_000 })
        count += 1
      }
    }
    const writers = Promise.all(connections.slice(0, 3).map(write))
    writers.catch(() => {})
    const progress = (writes: number) => {
      const goal = count + writes
      return Promise.race([writers, waitFor(`${writes} writes`, () => count >= goal)])
    }
    await progress(50)
    for (const address of cluster.addresses) {
      await cluster.kill(address)
      await progress(50)
      cluster.start(address)
      await progress(50)
    }
    isStopping = true
    await writers

    const [db] = connections
    const entries: [string, Value][] = []
    for await (const { key, value } of db?.scan('') ?? []) entries.push([key, value])
    for (const { mirror } of mirrors) {
      const expected = textOf(entries.filter(([key]) => key.startsWith(mirror.prefix)))
      await waitFor(`the state of ${mirror.prefix}`, () => errors.length > 0 || mirror.text === expected)
    }
    expect(errors).toEqual([])
  })

  it('are printed by `client watch` until Ctrl-C, even across an outage of all nodes', async () => {
    const cluster = await startCluster()
    const args = [CLIENT, 'watch', 'k', '--after', '0', '--server-ip', cluster.addresses.join()]
    const client = spawn(process.execPath, args)
    open.push({ stop: async () => void client.kill('SIGKILL') })
    const output = { stdout: '', stderr: '' }
    for (const name of ['stdout', 'stderr'] as const) {
      client[name].on('data', (data: Buffer) => {
        output[name] += String(data)
      })
    }
    const said = (name: 'stdout' | 'stderr', text: string) =>
      waitFor(JSON.stringify(text), () => output[name].includes(text))
    await said('stdout', 'all entries')
    await using db = await connect(cluster.addresses)
    await db.put('k1', [1])
    await said('stdout', '"k1": [1]\n')
    await cluster.killAll()
    await said('stderr', 'No node is sending changes: no node can be reached. Waiting for one.\n')
    for (const address of cluster.addresses) cluster.start(address)
    await db.put('k2', 2, { timeoutMs: 30_000 })
    await said('stdout', '"k2": 2\n')
    await said('stderr', 'The cluster is responding again. Resuming with the missed changes.\n')
    const ended = once(client, 'exit')
    client.kill('SIGINT')
    expect(await ended).toEqual([0, null])
  })
})
