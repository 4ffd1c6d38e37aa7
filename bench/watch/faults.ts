import { setTimeout as sleep } from 'node:timers/promises'
import { connect, type Database } from '../../client/index.ts'
import { closedLoop } from '../../test/harness/callers/closed-loop.ts'
import type { Table } from '../../test/harness/page.ts'
import { ProcessCluster } from '../../test/support/cluster.ts'
import { Random } from '../../test/support/random.ts'
import { leaderOf, statusOf } from '../../test/support/status.ts'
import { waitFor } from '../../test/support/wait.ts'
import { type Counts, type Entry, Watcher } from './watcher.ts'

/** The total number of client connections that the watchers share. */
const CONNECTIONS = 10
/** The number of key groups. Each group has one writer, and most watchers follow a single group. */
const GROUPS = 50
const KEYS = 10
/** One in this many watchers follows all groups. */
const FOLLOWS_ALL_ONE_IN = 50
/** One in this many watchers occasionally stops watching and resumes later. */
const PAUSES_ONE_IN = 10
/** The average time that a writer pauses between transactions. */
const THINK_MS = 250
/** The pause before each kill. The killed node then stays down for `DOWN_MS`. */
const KILL_DELAY_MS = 1_500
const DOWN_MS = 1_000
const START_MS_MAX = 60_000
const CALL_MS_MAX = 60_000
/** How long to wait for all watchers to receive the final write. If any takes longer, the run reports a problem. */
const CONVERGE_MS_MAX = 60_000

/**
 * Transfers an amount between two keys in a group. A missing key counts as 0, and a key that reaches 0 is deleted.
 * Groups start out empty, so the values in each group always sum to 0.
 */
const MOVE = `
a = (get $from ?? 0) - $amount;
b = (get $to ?? 0) + $amount;
if a == 0 { delete $from; } else { put $from a; }
if b == 0 { delete $to; } else { put $to b; }
`
const END = 'for key in $ends { put key 0; }'
const READ = `
rows = [];
for key, value in scan $prefix { rows = append(rows, [key, value, version key, revision key]); }
return rows;
`

/** The parameters of a run. `seconds` is how long to keep killing nodes. */
interface Plan {
  readonly watchers: number
  readonly seconds: number
  /** Additional command-line options for the servers. */
  readonly server: readonly string[]
}

interface WatchersResult {
  readonly watchers: number
  readonly kills: number
  readonly writes: number
  /** The number of batches received, excluding each watcher's initial batch. */
  readonly batches: Readonly<Counts>
  /** The longest time that any watcher went without a batch of changes. Watchers that pause on purpose are excluded. */
  readonly silenceMs: number
  /** The longest time that any writer went without a response. */
  readonly pauseMs: number
  /** One message per problem: a call failed, or a watcher diverged from the store or received incorrect data. */
  readonly problems: readonly string[]
}

/**
 * Kills and restarts nodes one at a time while writers change keys. Each watcher maintains a local copy of the keys
 * that it watches, and that copy must match the store at the end. `onProgress` receives a progress message after each
 * kill. Aborting `stop` cancels the run with an error.
 */
export async function runWatchers(
  plan: Plan,
  stop: AbortSignal,
  onProgress: (line: string) => void,
): Promise<WatchersResult> {
  const cluster = await ProcessCluster.start(3, plan.server)
  const open: Database[] = []
  try {
    for (let n = 0; n < CONNECTIONS; n += 1) {
      // Rotate the address list to spread watches over the nodes, because the client prefers the first address.
      const servers = cluster.addresses.map((_, place) => cluster.addresses[(n + place) % 3] ?? '')
      open.push(await connect({ servers, timeoutMs: CALL_MS_MAX }))
    }
    return await run(plan, cluster, open, stop, onProgress)
  } finally {
    await Promise.all(open.map((db) => db.close()))
    await cluster.stop()
  }
}

async function run(
  { watchers: count, seconds }: Plan,
  cluster: ProcessCluster,
  open: readonly Database[],
  stop: AbortSignal,
  onProgress: (line: string) => void,
): Promise<WatchersResult> {
  const random = new Random(1)
  const databaseOf = (n: number): Database => open[n % open.length] as Database
  const watchers = Array.from({ length: count }, (_, n) => {
    const group = n % FOLLOWS_ALL_ONE_IN === FOLLOWS_ALL_ONE_IN - 1 ? null : n % GROUPS
    const prefix = group === null ? '' : prefixOf(group)
    return new Watcher(
      databaseOf(n),
      prefix,
      sentinelKeyOf(group ?? 0),
      n % PAUSES_ONE_IN === 1 ? random.stream(`watcher ${n}`) : null,
    )
  })
  const followed = Promise.all(watchers.map((watcher) => watcher.follow()))
  // Any watcher error aborts the run.
  const broken = new Promise<never>((_, reject) => {
    followed.catch(reject)
    stop.addEventListener('abort', () => reject(stop.reason))
  })
  const during = <T>(work: Promise<T>): Promise<T> => Promise.race([work, broken])
  await during(waitFor('all watchers to begin', () => watchers.every(({ hasBegun }) => hasBegun), START_MS_MAX))

  let isOver = false
  const writing = write(databaseOf, random, () => isOver)
  const kills = await during(killInTurn(cluster, seconds, random.stream('kills'), onProgress))
  isOver = true
  const { writes, pauseMs, failures } = await during(writing)
  const problems = [...failures]
  const silenceMs = Math.max(...watchers.map((watcher) => watcher.silenceMs()))

  await during(databaseOf(0).run(END, { ends: Array.from({ length: GROUPS }, (_, n) => sentinelKeyOf(n)) }))
  const late = sleep(CONVERGE_MS_MAX, 'late', { ref: false })
  if ((await during(Promise.race([followed, late]))) === 'late') {
    const lacking = watchers.filter(({ hasEnded }) => !hasEnded).length
    problems.push(`${lacking} watchers have not seen the last change within ${CONVERGE_MS_MAX / 1_000} s.`)
  }
  const stored = await during(read(databaseOf(0)))
  for (const { prefix, copy } of watchers) {
    const expected = new Map([...stored].filter(([key]) => key.startsWith(prefix)))
    const difference = copy.differenceFrom(expected)
    problems.push(...copy.problems, ...(difference === null ? [] : [difference]))
  }
  const total = (kind: keyof Counts) => watchers.reduce((sum, { copy }) => sum + copy.counts[kind], 0)
  return {
    watchers: count,
    kills,
    writes,
    batches: { ordinary: total('ordinary'), merged: total('merged'), reset: total('reset') },
    silenceMs,
    pauseMs,
    problems,
  }
}

function prefixOf(group: number): string {
  return `group ${group}/`
}

/** Returns the group's sentinel key, which is written last to signal to watchers that the test is over. */
function sentinelKeyOf(group: number): string {
  return `${prefixOf(group)}end`
}

async function read(db: Database): Promise<ReadonlyMap<string, Entry>> {
  const entries = new Map<string, Entry>()
  for (let group = 0; group < GROUPS; group += 1) {
    const { value } = await db.run(READ, { prefix: prefixOf(group) })
    for (const [key, number, version, revision] of value as [string, number, number, number][]) {
      entries.set(key, { value: number, version: BigInt(version), revision: BigInt(revision) })
    }
  }
  return entries
}

/** Kills and restarts nodes, alternating between the leader and a random follower. Returns the number of kills. */
async function killInTurn(
  cluster: ProcessCluster,
  seconds: number,
  random: Random,
  onProgress: (line: string) => void,
): Promise<number> {
  const endMs = performance.now() + seconds * 1_000
  let kills = 0
  while (performance.now() < endMs) {
    await sleep(KILL_DELAY_MS)
    const leader = await leaderOf(cluster.addresses, START_MS_MAX)
    const followers = cluster.addresses.filter((address) => address !== leader)
    const node = kills % 2 === 0 ? leader : random.pick(followers)
    await cluster.kill(node)
    kills += 1
    onProgress(`killed node ${cluster.addresses.indexOf(node) + 1}${node === leader ? ', the leader' : ''}`)
    await sleep(DOWN_MS)
    cluster.start(node)
    const isBack = () => statusOf(node, false).then(({ leader: known }) => known !== '')
    await waitFor(`${node} to rejoin`, isBack, START_MS_MAX)
  }
  return kills
}

/** Runs one writer per group until `isOver` returns true. Each writer issues its transactions sequentially. */
async function write(
  databaseOf: (group: number) => Database,
  random: Random,
  isOver: () => boolean,
): Promise<Pick<WatchersResult, 'writes' | 'pauseMs'> & { readonly failures: readonly string[] }> {
  let writes = 0
  let pauseMs = 0
  const failures: string[] = []
  const lastMs = new Float64Array(GROUPS).fill(performance.now())
  await closedLoop(GROUPS, async (group) => {
    const from = random.below(KEYS)
    const to = (from + 1 + random.below(KEYS - 1)) % KEYS
    const prefix = prefixOf(group)
    const amount = 1 + random.below(2)
    try {
      await databaseOf(group).run(MOVE, { from: `${prefix}${from}`, to: `${prefix}${to}`, amount })
      writes += 1
    } catch (error) {
      failures.push(`A call failed: ${error instanceof Error ? error.message : String(error)}.`)
    }
    pauseMs = Math.max(pauseMs, performance.now() - (lastMs[group] ?? 0))
    lastMs[group] = performance.now()
    await sleep(THINK_MS * random.between(0.5, 1.5))
    return !isOver()
  })
  return { writes, pauseMs, failures }
}

export function watchersTable(watched: WatchersResult): Table {
  const { watchers, kills, writes, batches, silenceMs, pauseMs } = watched
  return {
    labels: 1,
    heads: ['', 'number'],
    rows: [
      ['watchers', String(watchers)],
      ['killed nodes', String(kills)],
      ['writing transactions', String(writes)],
      ['batches with one transaction', String(batches.ordinary)],
      ['merged batches', String(batches.merged)],
      ['resets', String(batches.reset)],
      ['longest gap between batches for a watcher, ms', silenceMs.toFixed(0)],
      ['longest gap between responses for a writer, ms', pauseMs.toFixed(0)],
    ],
  }
}

/** Returns the notes that accompany the watcher experiment's results table. */
export function watchersNotes({ problems }: WatchersResult): readonly string[] {
  if (problems.length === 0) return ['At the end, the copy of every watcher matched the store.']
  return [`Problems: ${problems.length}.`, ...problems.slice(0, 20)]
}
