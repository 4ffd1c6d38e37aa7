import { setTimeout as pause } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster, withCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { leaderOf } from '../support/status.ts'

const TTL_MS = 3_000
/** This many slow calls exceed the library's limit on calls in flight, and take much longer than `TTL_MS`. */
const CALLS = 10_000
const SLOW_PROGRAM = 'put key("row", $row) sum([n * n % 7 for n in range(3000)]);'
const STABLE = ['--rotate', 'off', '--suspect', '2s']

/** Holds a lock and an election behind a backlog of calls, and then hands both over by closing the connection. */
async function holdBehindOwnCalls(servers: readonly string[]): Promise<void> {
  await using db = await connect({ servers, callTimeoutMs: 600_000 })
  await using successor = await connect({ servers })
  const held = await Promise.all([db.lock('job', { ttlMs: TTL_MS }), db.elect('job', 'me', { ttlMs: TTL_MS })])
  await db.lock('lasting', { ttlMs: 600_000 })
  let done = 0
  const work = async (_: unknown, row: number): Promise<never> => {
    for (; ; done += 1) await db.run(SLOW_PROGRAM, { row })
  }
  const callers = Promise.allSettled(Array.from({ length: CALLS }, work))
  await pause(3 * TTL_MS)
  expect(held.map(({ signal }) => signal.reason)).toEqual([undefined, undefined])
  expect(done).toBeGreaterThan(0)
  await db.close()
  await callers
  await (await successor.lock('lasting', { timeoutMs: 60_000 })).release()
}

it(
  'a busy holder keeps its locks',
  () => withCluster(STABLE, ({ addresses }) => holdBehindOwnCalls(addresses)),
  120_000,
)

it(
  'a busy holder keeps its locks through a node that forwards',
  () =>
    withCluster([...STABLE, '--forward'], async ({ addresses }) => {
      const leader = await leaderOf(addresses)
      await holdBehindOwnCalls(addresses.filter((address) => address !== leader).slice(0, 1))
    }),
  120_000,
)

it('a busy holder keeps its locks on PostgreSQL', async () => {
  const server = await PostgresServer.start()
  try {
    await using gateways = ProcessCluster.gateways(await freeAddresses(1), server.url())
    await holdBehindOwnCalls(gateways.addresses)
  } finally {
    await server.stop()
  }
}, 120_000)
