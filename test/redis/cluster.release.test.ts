import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { hashState, openRedisStore } from '../../node/store/index.ts'
import type { Replica } from '../check/event.ts'
import { JudgedClients } from '../harness/callers/judged-clients.ts'
import { fatalErrorOf } from '../support/commands.ts'
import { expireBehindBacklog } from '../support/expiry-backlog.ts'
import { Load } from '../support/load.ts'
import { connect } from '../support/patience.ts'
import { Random } from '../support/random.ts'
import { type RedisCluster, startRedisCluster } from '../support/redis-cluster.ts'
import { SEED } from '../support/rounds.ts'
import { commonState, leaderOf, leaders, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'
import { appendWorkload } from '../workload/append.ts'
import { counterWorkload } from '../workload/counter.ts'
import { bankWorkload } from '../workload/invariants.ts'
import { registerWorkload } from '../workload/register.ts'

const CLIENT_OPTIONS = { clients: 3, lanes: 3, timeoutMs: 2_000, thinkMs: 20 }
const ROUNDS = 2

async function withRedisCluster(use: (cluster: RedisCluster) => Promise<void>): Promise<void> {
  const cluster = await startRedisCluster(['--rotate', '1s'])
  try {
    await use(cluster)
  } finally {
    await cluster.stop()
  }
}

it(
  'three nodes stay strictly serializable while Redis connections drop and one Redis or node at a time is killed',
  () =>
    withRedisCluster(async ({ nodes, databases }) => {
      const directory = mkdtempSync(join(tmpdir(), 'decree-history-'))
      const random = new Random(SEED)
      const workloads = [appendWorkload(), registerWorkload(), bankWorkload(), counterWorkload()]
      const clients = new JudgedClients(
        nodes.addresses,
        workloads,
        CLIENT_OPTIONS,
        random,
        join(directory, 'history.jsonl'),
      )
      const { record } = clients
      const progress = async (what: string) => {
        const enough = record.counts.committed + 50
        await waitFor(`commits while ${what}`, () => record.counts.committed >= enough)
      }
      try {
        await clients.connect()
        clients.begin(false)
        for (let round = 0; round < ROUNDS; round += 1) {
          const leader = await leaderOf(nodes.addresses)
          const victim = round === 0 ? leader : random.pick(nodes.addresses)
          const redis = databases.get(victim)
          if (redis === undefined) throw new Error(`${victim} has no Redis`)
          for (const database of databases.values()) await database.command('CLIENT', 'KILL', 'TYPE', 'normal')
          await progress('the nodes reconnect to Redis')
          await redis.kill()
          await progress('a Redis is down')
          await waitFor('a leader with a Redis', async () => {
            const found = await leaders(nodes.addresses)
            return found.length > 0 && !found.includes(victim)
          })
          await redis.restart()
          await progress('the Redis is back')
          await Promise.all([nodes.kill(victim), redis.kill()])
          await progress('a node is down')
          await redis.restart()
          nodes.start(victim)
          await waitFor('the node to be back', async () => (await statusOf(victim, false)).role !== 'forming')
        }
        await clients.finish()
        await waitFor('equal states', () => commonState(nodes.addresses))
        expect(nodes.strays).toEqual([])
        await nodes.killAll()
        const replicas: Replica[] = []
        for (const [node, { url }] of databases) {
          const store = await openRedisStore(url)
          if (replicas.length === 0) record.resolveOutcomes((key) => store.view.get(key)?.revision)
          const { slot, hash } = await hashState(store)
          replicas.push({ node, slot, hash: Buffer.from(hash).toString('hex') })
          await store.close()
        }
        clients.end(replicas)
        expect(clients.problems()).toEqual([])
      } finally {
        await clients.close()
        record.close()
        rmSync(directory, { recursive: true })
      }
    }),
  180_000,
)

it(
  'a node whose Redis was flushed exits, waits if restarted without --join, and rejoins with --join',
  () =>
    withRedisCluster(async ({ nodes, databases }) => {
      const db = await connect({ servers: nodes.addresses })
      try {
        const load = new Load(db)
        await load.progress(50)
        const [victim = ''] = nodes.addresses
        const redis = databases.get(victim)
        await redis?.command('FLUSHALL')
        await waitFor('the node to exit', () => nodes.pid(victim) === undefined)
        expect(nodes.output(victim)).toContain(
          `the data of this node was deleted from Redis at ${redis?.host}:${redis?.port}; start the node with --join to fetch its data from the other members.`,
        )
        nodes.start(victim)
        await waitFor('the recovery instructions', () =>
          nodes.output(victim).includes(`${victim} is already a member of the cluster`),
        )
        await nodes.kill(victim)
        nodes.start(victim, { options: ['--join'] })
        await waitForRejoin(victim)
        await load.progress(50)

        // Corrupt the node's data, and check that restarting it with `--join` recovers it.
        await nodes.kill(victim, 'SIGTERM')
        await redis?.command('DEL', 'decree:entries')
        const args = ['--my-ip', victim, '--node-ips', ...nodes.addresses, '--store', redis?.url ?? '']
        expect(await fatalErrorOf(args)).toMatch(
          /^the data in Redis at \S+ is incomplete: .*; start the node with --join to fetch/,
        )
        nodes.start(victim, { options: ['--join'] })
        await waitForRejoin(victim)
        await load.progress(50)
        await load.verify()
        await waitFor('equal states', () => commonState(nodes.addresses))
      } finally {
        await db.close()
      }
    }),
  120_000,
)

async function waitForRejoin(address: string): Promise<void> {
  await waitFor('the node to be a member again', async () => {
    const { id, members } = await statusOf(address, false)
    return members.length === 3 && members.some((member) => member.id === id)
  })
}

it('no read sees an expired key that waits behind a backlog', () =>
  withRedisCluster(async ({ nodes }) => {
    await using db = await connect({ servers: nodes.addresses })
    await expireBehindBacklog(db, 30, 'put "code" 1 ttl ms; put "lease" 1 ttl ms; put "seat/1" 1 ttl "lease";')
    expect(await Promise.all([db.get('code'), db.count('seat/')])).toEqual([null, 0])
  }))
