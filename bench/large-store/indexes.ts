// Measures the building of an index, paging, counting, and writes with maintained and with hand-written indexes and counters.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect, key } from '../../client/index.ts'
import { closedLoop } from '../../test/harness/callers/closed-loop.ts'
import { percentile } from '../../test/harness/statistics.ts'
import { Random } from '../../test/support/random.ts'
import type { DecreeStore } from './decree.ts'
import { CALLERS, type Observe, secondsOf, type Trial } from './trial.ts'

const SMALL_KEYS = 1_000
const UPDATED_KEYS = 10_000
const ORGS = 10
/** The variants alternate quickly, because a shared machine's speed varies from second to second. */
const ROUND_MS = 500
const ROUNDS = 15
const WARM_UP_ROUNDS = 5

const ISSUE = 'type Issue = {number: int, title: string, status: string, assignee: string, updatedAt: int};'
const keyOf = (name: string) => `key issue("${name}", org: string, number: int): Issue;`

const paging = (name: string, more = '') => `module ${name}; ${ISSUE} ${keyOf(name)}
index byTime of issue(org, updatedAt) count(); ${more}
export program total() { return byTime().count; }
export program deep() { return page byTime() offset 10000 limit 20; }
export program list(org: string, since: int) { return page byTime(org) from since limit 50; }`

const MAINTAINED = `module maintained; ${ISSUE} ${keyOf('maintained')}
index byStatus of issue(org, status); index byAssignee of issue(org, assignee); index byTime of issue(org, updatedAt);
export program touch(org: string, number: int, at: int) {
  old = get issue(org, number);
  if old == null { abort "absent"; }
  put issue(org, number) merge(old, {updatedAt: at});
}`

/** The program knows which field it changes, so it does not even compare the other two. */
const BY_HAND = `module byHand; ${ISSUE} ${keyOf('byHand')}
key byTime("byHandTime", org: string, at: int, number: int): bool;
export program touch(org: string, number: int, at: int) {
  old = get issue(org, number);
  if old == null { abort "absent"; }
  delete byTime(org, old.updatedAt, number);
  put byTime(org, at, number) true;
  put issue(org, number) merge(old, {updatedAt: at});
}`

const inserting = (name: string, count: string, upkeep: string) => `module ${name}; ${ISSUE} ${keyOf(name)}
key total("${name}Total", org: string): int; index byTime of issue(org, updatedAt) ${count};
export program add(org: string, number: int) {
  put issue(org, number) {number: number, title: "New", status: "open", assignee: "ann", updatedAt: number}; ${upkeep}
}`
const COUNTED = inserting('counted', 'count(org)', '')
const TALLIED = inserting('tallied', '', 'put total(org) (get total(org) ?? 0) + 1;')

export async function measureIndexes(trial: Trial, store: DecreeStore, underLoad: () => Promise<Observe>) {
  const count = trial.options.indexKeys
  const random = new Random(1)
  const db = await connect({ servers: store.nodes.addresses, callTimeoutMs: 120_000 })
  const orgOf = (number: number) => `org${number % ORGS}`
  /** The times are a permutation of the numbers, so the index's order is unrelated to that of the keys. */
  function* issues(name: string, size: number) {
    for (let first = 0; first < ORGS; first += 1)
      for (let number = first; number < size; number += ORGS) {
        const org = orgOf(number)
        const updatedAt = (number * 7_919) % size
        const issue = { number, title: `Issue ${number}`, status: 'open', assignee: `user${number % 97}`, updatedAt }
        yield [key(name, org, number), issue] as const
        if (name !== 'byHand') continue
        for (const [index, value] of Object.entries({
          Status: issue.status,
          Assignee: issue.assignee,
          Time: updatedAt,
        }))
          yield [key(name + index, org, value, number), true] as const
      }
  }
  const fileOf = (source: string) => {
    const file = join(store.nodes.directory, 'module.decree')
    writeFileSync(file, source)
    return file
  }
  // With `--force`, the command does not check the records' types first.
  const deploy = (source: string) => store.command('deploy', '--force', fileOf(source))
  const rate = async (keys: number, work: () => Promise<unknown>) =>
    `${Math.round(keys / (await secondsOf(work)))} records/s`
  try {
    for (const [name, size] of Object.entries({
      large: count,
      small: SMALL_KEYS,
      maintained: UPDATED_KEYS,
      byHand: UPDATED_KEYS,
    }))
      await db.load(issues(name, size))
    const migration = 'module m; export program up(k: string, v: any) { v.title += "."; put k v ttl keep; }'
    await trial.measure(`\`migrate\` of ${count / ORGS} records`, () =>
      rate(count / ORGS, () => store.command('migrate', 'large/org0/', fileOf(migration))),
    )
    await trial.measure(`building an index on ${count} records`, () => rate(count, () => deploy(paging('large'))))
    for (const source of [paging('small'), MAINTAINED, BY_HAND, COUNTED, TALLIED]) await deploy(source)

    const list = (name: string, size: number) => () =>
      db.call(`${name}.list`, { org: orgOf(random.below(ORGS)), since: random.below(size / 2) })
    await trial.measure(`pages of 50 from ${count} and ${SMALL_KEYS} records, one caller`, () =>
      alternate(1, list('large', count), list('small', SMALL_KEYS)),
    )
    await trial.measure(`counts of ${count} and ${SMALL_KEYS} records, one caller`, () =>
      alternate(
        1,
        () => db.call('large.total'),
        () => db.call('small.total'),
      ),
    )
    await trial.measure('pages at offset 10,000 and without an offset, one caller', () =>
      alternate(1, () => db.call('large.deep', {}, { noteWarnings: false }), list('large', count)),
    )
    let at = count
    const add = (name: string) => () => db.call(`${name}.add`, { org: orgOf(at), number: at++ })
    await trial.measure(`inserts with a maintained and a hand-kept counter, ${CALLERS} callers`, () =>
      alternate(CALLERS, add('counted'), add('tallied')),
    )
    const touch = (name: string) => () => {
      const number = random.below(UPDATED_KEYS)
      return db.call(`${name}.touch`, { org: orgOf(number), number, at: at++ })
    }
    await trial.measure(`updates with maintained and hand-written indexes, ${CALLERS} callers`, () =>
      alternate(CALLERS, touch('maintained'), touch('byHand')),
    )
    const observe = await underLoad()
    await trial.measure('building an index under load', () =>
      observe(() => deploy(paging('large', 'index byAssignee of issue(org, assignee);'))),
    )
  } finally {
    await db.close()
  }
}

/** Describes the median throughput of two calls, and the ratios of the first to the second. */
async function alternate(callers: number, ...calls: readonly (() => Promise<unknown>)[]): Promise<string> {
  const rounds: number[][] = []
  for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round += 1) {
    const rates: number[] = []
    for (const call of calls) {
      let done = 0
      const endMs = performance.now() + ROUND_MS
      const next = () => call().then(() => ++done > 0 && performance.now() < endMs)
      const seconds = await secondsOf(() => closedLoop(callers, next))
      rates.push(done / seconds)
    }
    if (round >= 0) rounds.push(rates)
  }
  const sorted = (of: (rates: number[]) => number) => Float64Array.from(rounds, of).sort()
  const medians = calls.map((_, index) =>
    Math.round(
      percentile(
        sorted((rates) => rates[index] ?? 0),
        0.5,
      ),
    ),
  )
  const ratios = sorted(([first = 0, second = 1]) => first / second)
  const [low, median, high] = [0.25, 0.5, 0.75].map((share) => percentile(ratios, share).toFixed(2))
  return `${medians.join(' and ')} calls/s, ratio ${median} (quartiles ${low} to ${high})`
}
