import { expect, it, onTestFinished } from 'vitest'
import type { Database } from '../../client/index.ts'
import { openLocal, startCluster } from '../../client/local.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { startRedisCluster } from '../support/redis-cluster.ts'
import { rounds } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'

const CONTENDERS = 4
const TURNS = rounds(50, 5)
/** No lock expires or is renewed during the test, so only a release can wake a waiter. */
const LOCK_OPTIONS = { ...PATIENT, ttlMs: 600_000 }

function disposeAfterTest<T extends AsyncDisposable>(resource: T): T {
  onTestFinished(async () => await resource[Symbol.asyncDispose]())
  return resource
}

/** Each function starts an engine, and returns a function that connects to it. */
const ENGINES: Record<string, () => Promise<() => Promise<Database>>> = {
  'a cluster on disk': async () => {
    const { addresses } = disposeAfterTest(await ProcessCluster.start(3))
    return () => connect({ servers: addresses })
  },
  'a cluster in memory': async () => {
    const cluster = disposeAfterTest(await startCluster(PATIENT))
    return () => cluster.connect(PATIENT)
  },
  'an embedded database': async () => {
    const db = await openLocal(PATIENT)
    return async () => db
  },
  'a cluster on Redis': async () => {
    const { nodes, stop } = await startRedisCluster()
    onTestFinished(stop)
    return () => connect({ servers: nodes.addresses })
  },
  PostgreSQL: async () => {
    const server = disposeAfterTest(await PostgresServer.start())
    return () => connectPostgres(server.url())
  },
}

it.each(Object.entries(ENGINES))('a lock has one holder at a time in %s', async (_, start) => {
  const open = await start()
  const db = disposeAfterTest(await open())
  const contenders = await Promise.all(Array.from({ length: CONTENDERS }, () => open().then(disposeAfterTest)))

  // Of several callers that find the lock free at the same time, only one acquires it.
  for (let turn = 0; turn < TURNS; turn += 1) {
    const attempts = await Promise.all(contenders.map((contender) => contender.tryLock('l', LOCK_OPTIONS)))
    const winners = attempts.filter((lock) => lock !== null)
    expect(winners).toHaveLength(1)
    await winners[0]!.release()
  }

  const first = await db.lock('l', LOCK_OPTIONS)
  let previous = first
  const contend = async (contender: Database) => {
    for (let turn = 0; turn < TURNS; turn += 1) {
      await using lock = await contender.lock('l', LOCK_OPTIONS)
      expect(previous.signal.aborted, 'the previous holder has released the lock').toBe(true)
      expect(lock.token).toBeGreaterThan(previous.token)
      previous = lock
      // These are two transactions, so only the lock prevents a lost update.
      const count = await contender.get<number>('count', PATIENT)
      await contender.put('count', (count ?? 0) + 1, PATIENT)
    }
  }
  const releaseWhenAllWait = async () => {
    await waitFor('a full queue', async () => (await db.run('return len(scan "lock/");')).value === CONTENDERS + 1)
    await first.release()
  }
  await Promise.all([...contenders.map(contend), releaseWhenAllWait()])
  expect(await db.get('count', PATIENT)).toBe(CONTENDERS * TURNS)
})
