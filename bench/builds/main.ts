// Compares this build with another built checkout, on data that is in the tables rather than in memory.
//
// Usage: node scripts/launch.mjs bench/builds/main CHECKOUT [ROUNDS]

import { hash } from 'node:crypto'
import { join, resolve } from 'node:path'
import { administer } from '../../client/admin.ts'
import { connect, type Database } from '../../client/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { SupervisedCluster } from '../../test/damage/cluster.ts'
import { closedLoop } from '../../test/harness/callers/closed-loop.ts'
import { Random } from '../../test/support/random.ts'
import { statusOf } from '../../test/support/status.ts'

const KEYS = 150_000
/** The builds alternate quickly, because a shared machine's speed varies from second to second. */
const ROUND_MS = 200
const WARM_UP_ROUNDS = 10
const VALUE = 'x'.repeat(100)

const random = new Random(1)
const keyOf = (n: number): string => `user/${1_000_000 + n}`
const anyKey = (): string => keyOf(random.below(KEYS))
const scan = (limit: number) => (db: Database) =>
  db.run('return scan "user/" after $key limit $limit;', { key: anyKey(), limit })

const WORKLOADS: readonly (readonly [name: string, callers: number, call: (db: Database) => Promise<unknown>])[] = [
  ['reads of absent keys', 256, (db) => db.get(`${anyKey()}-`)],
  ['reads', 256, (db) => db.get(anyKey())],
  ['scans of 10 keys', 64, scan(10)],
  ['scans of 1,000 keys', 4, scan(1_000)],
  ['writes', 256, (db) => db.put(anyKey(), VALUE)],
  ['writes', 1, (db) => db.put(anyKey(), VALUE)],
]

const hashedKey = (prefix: string, n: number): string => prefix + hash('md5', String(n), 'hex')
const DATA: readonly (readonly [name: string, entry: (n: number) => [string, string | boolean]])[] = [
  ['sequential keys, 100-byte values', (n) => [keyOf(n), VALUE]],
  ['random keys, 100-byte values', (n) => [hashedKey('a/', n), VALUE]],
  ['random keys, boolean values', (n) => [hashedKey('b/', n), true]],
]

async function start(checkout: string) {
  const cluster = new SupervisedCluster(await freeAddresses(3), join(resolve(checkout), 'dist/node/main.js'))
  for (const address of cluster.addresses) cluster.start(address, [])
  return { cluster, db: await connect({ servers: cluster.addresses, timeoutMs: 60_000 }) }
}

function report(name: string, [other = 0, own = 0]: readonly number[]): void {
  console.log(`| ${name} | ${Math.round(other)} | ${Math.round(own)} | ${(own / other).toFixed(2)} |`)
}

/** Forces a checkpoint, and waits until the node has measured the size of its tables again. */
async function usedBytes(cluster: SupervisedCluster): Promise<number> {
  await administer(cluster.addresses).status({ hash: true, timeoutMs: 60_000 })
  const measuredAtMs = performance.now() + 1_500
  await cluster.until('a measurement', async () => performance.now() > measuredAtMs)
  return (await statusOf(cluster.addresses[0] ?? '', false)).held?.usedBytes ?? 0
}

const [checkout = '.', rounds = '40'] = process.argv.slice(2)
const builds = await Promise.all([checkout, '.'].map(start))
try {
  console.log(`| | ${checkout} | this build | ratio |\n|---|---:|---:|---:|`)
  for (const [name, entry] of DATA) {
    const sizes: number[] = []
    for (const { cluster, db } of builds) {
      const before = await usedBytes(cluster)
      await db.load(
        Array.from({ length: KEYS }, (_, n) => entry(n)),
        { timeoutMs: 60_000 },
      )
      sizes.push(((await usedBytes(cluster)) - before) / KEYS)
    }
    report(`bytes per key: ${name}`, sizes)
  }
  for (const [name, callers, call] of WORKLOADS) {
    const totals = builds.map((build) => ({ ...build, calls: 0, ms: 0 }))
    // A write workload must span several checkpoints.
    const count = Number(rounds) * (name === 'writes' && callers > 1 ? 4 : 1)
    for (let round = 1 - WARM_UP_ROUNDS; round <= count; round += 1) {
      for (const total of totals) {
        // Pause the other cluster, so that each build pays for its own checkpoints.
        for (const { cluster } of builds) {
          for (const address of cluster.addresses)
            cluster.signal(address, cluster === total.cluster ? 'SIGCONT' : 'SIGSTOP')
        }
        const startMs = performance.now()
        await closedLoop(callers, async () => {
          await call(total.db)
          if (round > 0) total.calls += 1
          return performance.now() < startMs + ROUND_MS
        })
        if (round > 0) total.ms += performance.now() - startMs
      }
    }
    report(
      `${name} per second, ${callers} in flight`,
      totals.map(({ calls, ms }) => (1_000 * calls) / ms),
    )
  }
} finally {
  await Promise.all(builds.map(({ cluster, db }) => cluster.stop().then(() => db.close())))
}
