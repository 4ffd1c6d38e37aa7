import { randomInt, randomUUID } from 'node:crypto'
import { type Database, DecreeError } from '../client/index.ts'
import { connectPostgres } from '../client/postgres.ts'
import { closedLoop } from '../test/harness/callers/closed-loop.ts'
import { distributionOf, spreadOf } from '../test/harness/statistics.ts'
import { CockroachCluster, cockroachUrl } from '../test/support/cockroach-cluster.ts'
import { Relay } from '../test/support/relay.ts'
import type { Options } from './options.ts'
import { type Findings, type ReportProgress, tableOf } from './report.ts'
import type { Stage } from './stage.ts'

export const ROUND_TRIP_MS = 40
/** Eight applications on separate keys must commit this many times as many writes as one. */
const SPEEDUP_MIN = 4
/** With expiring keys, eight applications must reach this share of their rate with permanent keys. */
const EXPIRING_SHARE_MIN = 2 / 3
const INCREMENT = 'put $key (get $key ?? 0) + 1;'
const RANDOM_KEYS = 10_000

/** Each workload's program, and the key for a caller's next call. */
const WORKLOADS = {
  separate: { text: INCREMENT, keyOf: (caller: number) => caller },
  new: { text: INCREMENT, keyOf: () => randomUUID() },
  'new, expiring after 2 s': { text: 'put $key (get $key ?? 0) + 1 ttl 2000;', keyOf: () => randomUUID() },
  'random, out of 10,000': { text: INCREMENT, keyOf: () => randomInt(RANDOM_KEYS) },
  'separate, and 1% on one': { text: INCREMENT, keyOf: (caller: number) => (randomInt(100) === 0 ? 'hot' : caller) },
  one: { text: INCREMENT, keyOf: () => 'hot' },
}
type Keys = keyof typeof WORKLOADS
const WATCHED_WRITES = 50

/** Measures how writes on CockroachDB scale with the number of applications, and how soon a watcher sees them. */
export async function scaleOut(stage: Stage, options: Options, say: ReportProgress): Promise<Findings> {
  say('starting CockroachDB')
  const cluster = await stage.withCleanup(CockroachCluster.start(), (started) => started.stop())
  const relays = await Promise.all(
    [0, 1, 2].map((node) =>
      stage.withCleanup(Relay.open(cluster.target(node), ROUND_TRIP_MS), (relay) => relay.close()),
    ),
  )
  const watchMs = await measureWatch(cluster)
  const loads = [
    { applications: 1, keys: 'separate' as Keys },
    ...(Object.keys(WORKLOADS) as Keys[]).map((keys) => ({ applications: 8, keys })),
  ].map((load) => ({ ...load, runs: [] as Run[] }))
  for (let round = 1; round <= options.rounds; round += 1) {
    for (const { applications, keys, runs } of loads) {
      say(`round ${round}, applications: ${applications}, keys: ${keys}`)
      const urls = Array.from({ length: applications }, (_, n) =>
        cockroachUrl(`127.0.0.1:${relays[(round + n) % 3]?.port}`),
      )
      const all = await Promise.all(urls.map((url) => connectPostgres(url)))
      const keyOf = (caller: number) => `${round}/${applications}/${keys}/${WORKLOADS[keys].keyOf(caller)}`
      runs.push(
        await measure(all, WORKLOADS[keys].text, keyOf, options).finally(() =>
          Promise.all(all.map((db) => db.close())),
        ),
      )
    }
  }
  const median = (values: readonly number[]) => spreadOf(values)?.median ?? Number.NaN
  const rows = loads.map(({ runs, ...load }) => ({
    ...load,
    rate: median(runs.map(({ rate }) => rate)),
    speedup: median(runs.map(({ rate }, round) => rate / (loads[0]?.runs[round]?.rate ?? Number.NaN))),
    latency: distributionOf(runs.flatMap(({ latenciesMs }) => latenciesMs)),
    errors: runs.flatMap(({ errors }) => errors),
  }))
  const table = tableOf<(typeof rows)[number]>(
    2,
    [
      ['applications', (row) => row.applications],
      ['keys', (row) => row.keys],
      ['writes/s', (row) => row.rate.toFixed(0)],
      ['relative to one', (row) => row.speedup.toFixed(1)],
      ['p50, ms', (row) => row.latency.median.toFixed(0)],
      ['longest, ms', (row) => row.latency.max.toFixed(0)],
      ['failed calls', (row) => row.errors.length],
    ],
    rows,
  )
  const speedupOf = (keys: Keys) => rows.findLast((row) => row.keys === keys)?.speedup ?? 0
  const scales = speedupOf('separate') >= SPEEDUP_MIN
  const expires = speedupOf('new, expiring after 2 s') >= EXPIRING_SHARE_MIN * speedupOf('new')
  return {
    tables: [table],
    notes: [
      `${(await cluster.query('SELECT version()'))[0]?.version}.`,
      `Without added delay, a watcher on another node received a write after ${watchMs.median.toFixed(0)} ms (median), and at most ${watchMs.max.toFixed(0)} ms.`,
    ],
    failures: [
      ...new Set(rows.flatMap(({ errors }) => errors)),
      ...(scales ? [] : [`Eight applications committed less than ${SPEEDUP_MIN} times as many writes as one.`]),
      ...(expires ? [] : ['Expiring keys were written at less than two thirds of the rate of permanent keys.']),
    ],
  }
}

type Run = Awaited<ReturnType<typeof measure>>

/** Increments counters from all applications. Throws an Error if two calls read the same value of a counter. */
async function measure(all: readonly Database[], text: string, keyOf: (caller: number) => string, options: Options) {
  const callers = Math.max(...options.callers)
  const fromMs = performance.now() + options.warmUp * 1_000
  const untilMs = fromMs + options.seconds * 1_000
  const latenciesMs: number[] = []
  const errors: string[] = []
  const seen = new Set<string>()
  let writes = 0
  const call = async (db: Database, key: string): Promise<boolean> => {
    const beganMs = performance.now()
    const result = await db
      .run(text, { key })
      .catch((error) => void errors.push(`A call failed with ${DecreeError.from(error).code}.`))
    const endedMs = performance.now()
    if (endedMs >= fromMs) latenciesMs.push(endedMs - beganMs)
    if (result !== undefined) {
      const read = `${key} = ${result.reads.get(key)}`
      if (seen.has(read)) throw new Error(`two calls read ${read}`)
      seen.add(read)
      if (endedMs >= fromMs && endedMs < untilMs) writes += 1
    }
    return endedMs < untilMs
  }
  await Promise.all(all.map((db, n) => closedLoop(callers, (caller) => call(db, keyOf(n * callers + caller)))))
  return { rate: writes / options.seconds, latenciesMs, errors }
}

/** Measures the time from the start of a write until a watcher in another application receives it. */
async function measureWatch(cluster: CockroachCluster) {
  await using writer = await connectPostgres(cluster.url(0))
  await using watcher = await connectPostgres(cluster.url(1))
  const delaysMs: number[] = []
  await writer.put('watched', 0)
  for await (const { changes, reset } of watcher.watch('watched', { after: 0n })) {
    if (!reset) delaysMs.push(performance.now() - Number(changes[0]?.value))
    if (delaysMs.length === WATCHED_WRITES) break
    await writer.put('watched', performance.now())
  }
  return distributionOf(delaysMs)
}
