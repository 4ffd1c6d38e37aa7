import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { type Database, key } from '../../client/index.ts'
import { closedLoop } from '../../test/harness/callers/closed-loop.ts'
import { distributionOf } from '../../test/harness/statistics.ts'
import type { Options } from '../options.ts'
import type { Findings, ReportProgress } from '../report.ts'
import { mebibytes } from '../resource-usage.ts'
import type { Stage } from '../stage.ts'
import { crowd } from './crowd.ts'
import { type Deployment, deploy, RECORDS_PER_LIST } from './deployment.ts'

/** The subscriptions come and go this many times. In each wave, this many of them share a new query. */
const WAVES = 100
const SHARING = 100
/** The number of HTTP clients that follow one list. */
const CROWD = 1_000
/** Longer than the interval between a query's runs. */
const QUIET_MS = 60

/** Measures what live queries cost. The method is described in bench/results/README.md. */
export async function live(stage: Stage, options: Options, say: ReportProgress): Promise<Findings> {
  const { keys: count, rounds, seconds, warmUp, checkout } = options
  const rows: string[][] = []
  const report = (what: string, goal: string, found: string | number) => {
    rows.push([what, goal, String(found)])
    say(`${what}: ${found}`)
  }
  const { decree, bare } = await crowd(stage, Math.min(count, CROWD), 4 * rounds)
  const ratio = `${(decree.cpuMs / bare.cpuMs).toFixed(2)} (${decree.cpuMs.toFixed(0)} ms / ${bare.cpuMs.toFixed(0)} ms)`
  report('CPU time per update over HTTP / a bare Node.js server', '2', ratio)
  report('additional MiB for those clients', '128', mebibytes(decree.grownBytes))

  // These writes use the same index as the queries, but other lists.
  const unrelated = ({ db }: Deployment, duration = seconds) =>
    rateOf(Math.max(...options.callers), duration, (n) =>
      db.put(key('item', count * RECORDS_PER_LIST + (n % 1_000)), { list: -1 - (n % 7) }),
    )
  const start = async (server?: string) => {
    const started = await deploy(stage, count, server)
    await unrelated(started, warmUp)
    return started
  }
  const subject = await start()
  const control = await start()

  const older = checkout === undefined ? null : await start(join(checkout, 'dist/node/main.js'))
  const without = older === null ? 'needs --checkout' : await compare(rounds, control, older, unrelated)
  report('writes without subscriptions / on the checkout', '1', without)
  await older?.stop()

  await control.watch()
  await subject.watch()
  const emptyBytes = await subject.memoryBytes()
  const closeDistinct = await subject.subscribe(count, (n) => n)
  report('bytes per distinct subscription', '4096', Math.round(((await subject.memoryBytes()) - emptyBytes) / count))
  const runs = await subject.settledRuns()
  report('unrelated writes / beside one idle watch', '0.9', await compare(rounds, subject, control, unrelated))
  report('runs for unrelated writes', '0', (await subject.settledRuns()) - runs)

  const lock = await subject.db.lock('held', { ttlMs: 3_000 })
  const ballot = await subject.ballot()
  const hot = async ({ db, settledRuns }: Deployment) => {
    const rate = await rateOf(1, seconds, (n) => db.put('hot', n))
    await settledRuns()
    return rate
  }
  report('writes to a hot key / beside one idle watch', '0.5', await compare(rounds, subject, control, hot))
  report('lost locks', '0', Number(lock.signal.aborted))
  report('elections', '0', (await subject.ballot()) - ballot)
  await lock.release()
  closeDistinct()
  await Promise.all([subject.untilUnsubscribed(), control.stop()])

  report('from acknowledgement to update', 'twice a call', await latency(subject.db, 15 * rounds))
  report('runs per change, for identical subscriptions', '1', await sharedRuns(subject, count, 2 * rounds))
  report(`MiB while ${WAVES * count} subscriptions come and go`, 'flat', await churn(subject, count))
  return {
    tables: [{ labels: 1, heads: ['measurement', 'goal', 'result'], rows }],
    notes: ['A ratio is the median of the paired rounds, followed by their range.'],
    failures: [],
  }
}

async function rateOf(callers: number, seconds: number, write: (n: number) => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  let count = 0
  await closedLoop(callers, () => write(count++).then(() => performance.now() - startMs < seconds * 1_000))
  return (count * 1_000) / (performance.now() - startMs)
}

/** Measures both clusters in alternating order, and describes the ratios. */
async function compare(rounds: number, a: Deployment, b: Deployment, measure: (on: Deployment) => Promise<number>) {
  const ratios: number[] = []
  for (let n = 0; n < rounds; n += 1)
    ratios.push(n % 2 === 0 ? (await measure(a)) / (await measure(b)) : (1 / (await measure(b))) * (await measure(a)))
  const { median, min, max } = distributionOf(ratios)
  return `${median.toFixed(2)} (${min.toFixed(2)} to ${max.toFixed(2)})`
}

async function latency(db: Database, samples: number): Promise<string> {
  const results = db.liveCall('lists.show', { list: 0 })[Symbol.asyncIterator]()
  await results.next()
  const updates: number[] = []
  const calls: number[] = []
  const time = async (act: () => Promise<unknown>) => {
    const startMs = performance.now()
    await act()
    return performance.now() - startMs
  }
  for (let n = 0; n < samples; n += 1) {
    await pause(QUIET_MS)
    // The call also follows a write, so that both measurements find the processes awake.
    await db.put('cold', n)
    calls.push(await time(() => db.call('lists.show', { list: 0 })))
    await db.put('hot', `sample ${n}`)
    updates.push(await time(() => results.next()))
  }
  await results.return?.()
  return `${distributionOf(updates).median.toFixed(2)} ms; a call takes ${distributionOf(calls).median.toFixed(2)} ms`
}

async function sharedRuns(on: Deployment, count: number, changes: number): Promise<number> {
  const close = await on.subscribe(count, () => 0)
  const before = await on.settledRuns()
  let runs = before
  for (let n = 0; n < changes; n += 1) {
    await on.db.put('hot', n)
    runs = await on.settledRuns(runs + 1)
  }
  close()
  return (runs - before) / changes
}

async function churn(on: Deployment, count: number): Promise<string> {
  const sizes: string[] = []
  for (let wave = 1; wave <= WAVES; wave += 1) {
    const close = await on.subscribe(count, (n) => Math.floor(((wave - 1) * count + n) / SHARING))
    close()
    if (wave % (WAVES / 5) !== 0) continue
    await on.untilUnsubscribed()
    sizes.push(mebibytes(await on.memoryBytes()))
  }
  return sizes.join(', ')
}
