import { VERSION } from '../../node/shared/version.ts'
import { cpuTimeUs, loadAverage } from '../../test/harness/cpu-time.ts'
import type { KubeClient, KubeObject } from '../../test/harness/kubernetes/client.ts'
import type { Kubernetes } from '../../test/harness/kubernetes/cluster.ts'
import { Collection, type Resource } from '../../test/harness/kubernetes/objects.ts'
import type { StoreOptions } from '../../test/harness/kubernetes/store.ts'
import { difference, percentile, ratio, type Spread, spreadOf, sum } from '../../test/harness/statistics.ts'
import { etcdVersion } from '../../test/harness/systems/etcd.ts'
import { runningPid } from '../../test/harness/systems/system.ts'
import { type Column, type ReportProgress, tableOf } from '../report.ts'
import type { Outcome, StartCluster } from './outcome.ts'

export interface SpeedOptions {
  readonly workloads: readonly Workload[]
  /** Measurement time per workload, store and round. */
  readonly seconds: number
  readonly warmUp: number
  readonly rounds: number
  /** The number of concurrent writers. */
  readonly callers: number
  /** The number of objects that each LIST request returns. */
  readonly objects: number
}

/** The operation that one caller runs in a loop. */
type Operation = () => Promise<unknown>

/** Sets up a workload's objects in a new namespace, and returns one operation per caller. */
type Prepare = (client: KubeClient, options: SpeedOptions, stop: AbortSignal) => Promise<readonly Operation[]>

const WORKLOADS = {
  async create(client, { callers }) {
    const collection = await Collection.create(client, 'create', 'configmaps')
    let count = 0
    return Array.from({ length: callers }, () => () => collection.add(client, `object-${count++}`))
  },
  async update(client, { callers }) {
    const collection = await Collection.create(client, 'update', 'configmaps')
    const objects = await fill(client, collection, callers)
    return objects.map((first) => {
      let known = first
      return async () => {
        known = await collection.update(client, known)
      }
    })
  },
  'list-configmaps': listing('configmaps'),
  'list-events': listing('events'),
  'watch-configmaps': watching('configmaps'),
  'watch-events': watching('events'),
} satisfies Record<string, Prepare>

export type Workload = keyof typeof WORKLOADS
export const WORKLOAD_NAMES = Object.keys(WORKLOADS) as readonly Workload[]

function listing(resource: Resource): Prepare {
  return async (client, { objects }) => {
    const collection = await Collection.create(client, 'list', resource)
    await fill(client, collection, objects)
    // In a real cluster, unrelated writes keep advancing the store's revision. This forces the API server to revalidate
    // its cache against the store. Simulate that by writing to another resource before each LIST.
    const touch = (n: number) =>
      client.send('PATCH', '/api/v1/namespaces/default', { metadata: { labels: { n: `${n}` } } })
    let count = 0
    const list = async () => {
      await touch(count++)
      const { items } = await client.list(collection.path)
      if (items.length !== objects) throw new Error(`a list has ${items.length} ${resource} instead of ${objects}`)
    }
    return [list]
  }
}

function watching(resource: Resource): Prepare {
  return async (client, _, stop) => {
    const collection = await Collection.create(client, 'watch', resource)
    let known = await collection.add(client, 'watched')
    const events = client.watch(collection.path, known.metadata.resourceVersion, stop)
    const nextChange = async (): Promise<KubeObject> => {
      const { value } = await events.next()
      if (value === undefined) throw new Error(`the watch of ${resource} has ended`)
      return value.type === 'BOOKMARK' ? nextChange() : value.object
    }
    // Update the object and wait for the watch event. The event may arrive before the update's response.
    const change = async () => {
      const arrived = nextChange()
      known = await Promise.race([arrived, collection.update(client, known).then(() => arrived)])
    }
    // The watch opens lazily, so make one change now to open it. If we waited until the measurement began, the watch's
    // starting version might already have been compacted.
    await change()
    return [change]
  }
}

async function fill(client: KubeClient, collection: Collection, count: number): Promise<readonly KubeObject[]> {
  const objects: KubeObject[] = []
  let next = 0
  const add = async () => {
    while (next < count) objects.push(await collection.add(client, `object-${next++}`))
  }
  await Promise.all(Array.from({ length: 16 }, add))
  return objects
}

interface Run {
  readonly perSecond: number
  readonly p50: number
  readonly p99: number
  /** CPU time per operation, summed over the store's three processes. Null if unavailable. */
  readonly storeUs: number | null
  readonly load: number | null
}

/** A row of the results table: the runs of one workload on one store. */
interface Row {
  readonly workload: Workload
  readonly store: StoreOptions['store']
  readonly cluster: Kubernetes
  readonly operations: readonly Operation[]
  readonly runs: Run[]
}

async function measure({ cluster, operations }: Row, seconds: number): Promise<Run> {
  const { nodes } = cluster.store
  const storeUs = () => sum(nodes.addresses.map((address) => cpuTimeUs(runningPid(nodes.pid(address)))))
  const beforeUs = storeUs()
  const startMs = performance.now()
  const latenciesMs: number[] = []
  const repeat = async (operation: Operation) => {
    for (let fromMs = startMs; fromMs < startMs + seconds * 1_000; fromMs = performance.now()) {
      await operation()
      latenciesMs.push(performance.now() - fromMs)
    }
  }
  await cluster.unlessDied(Promise.all(operations.map(repeat)))
  const perSecond = (latenciesMs.length * 1_000) / (performance.now() - startMs)
  latenciesMs.sort((a, b) => a - b)
  const p50 = percentile(latenciesMs, 0.5)
  const p99 = percentile(latenciesMs, 0.99)
  return {
    perSecond,
    p50,
    p99,
    storeUs: ratio(difference(beforeUs, storeUs()), latenciesMs.length),
    load: loadAverage(),
  }
}

/**
 * Measures each workload on Decree and etcd alternately. Both stores stay up throughout, each with its own API server.
 */
export async function compareSpeed(
  options: SpeedOptions,
  start: StartCluster,
  stop: AbortSignal,
  say: ReportProgress,
): Promise<Outcome> {
  const etcd = etcdVersion()
  if (etcd === null) throw new Error('etcd is not installed (Debian: apt-get install etcd-server)')
  const rows: Row[] = []
  const clusters = { decree: await start({ store: 'decree' }), etcd: await start({ store: 'etcd' }) }
  for (const workload of options.workloads) {
    for (const store of ['decree', 'etcd'] as const) {
      const cluster = clusters[store]
      rows.push({
        workload,
        store,
        cluster,
        operations: await WORKLOADS[workload](cluster.client(), options, stop),
        runs: [],
      })
    }
  }
  for (let round = 0; round < options.rounds; round += 1) {
    // Alternate which store runs first.
    for (const row of round % 2 === 0 ? rows : rows.toReversed()) {
      await measure(row, options.warmUp)
      const run = await measure(row, options.seconds)
      row.runs.push(run)
      say(
        `round ${round + 1}, ${row.workload}, ${row.store}: ${run.perSecond.toFixed(1)}/s, p50 ${run.p50.toFixed(1)} ms`,
      )
    }
  }
  const notes = [
    `\`create\` and \`update\` write configmaps. A list is one write to another resource, followed by a consistent list of ${options.objects} objects in pages of 500. A watch is the time from sending an update until its event arrives.`,
    'kube-apiserver has a watch cache for configmaps, but not for events. It uses the cache for consistent lists only if the store reports etcd 3.4.31, or 3.5.13 and later.',
    'Figures are medians of the rounds. `store µs` is the CPU time of the three nodes for each operation.',
  ]
  for (const [store, cluster] of Object.entries(clusters)) {
    const { cached, fallbacks } = await cluster.client().consistentReads()
    notes.push(`On ${store}, the cache served ${cached} consistent lists, and fell back to the store for ${fallbacks}.`)
  }
  const facts = [
    `Stores: three nodes of Decree ${VERSION}, and three of etcd ${etcd}, each with one API server. Objects have 1 KB of data`,
  ]
  return { title: 'Kubernetes on Decree and on etcd', facts, parts: tablesOf(rows), notes, problems: [] }
}

function tablesOf(rows: readonly Row[]): Outcome['parts'] {
  const median = (spread: Spread | null, digits: number) => spread?.median.toFixed(digits) ?? '-'
  const range = (spread: Spread | null, digits: number) =>
    `${spread?.least.toFixed(digits)} to ${spread?.most.toFixed(digits)}`
  const of = ({ runs }: Row, name: keyof Run) => spreadOf(runs.map((run) => run[name]))
  const times = ({ workload, runs }: Row, name: keyof Run) => {
    const other = rows.find((row) => row.workload === workload && row.store === 'etcd')
    return spreadOf(runs.map((run, round) => ratio(run[name], other?.runs[round]?.[name] ?? null)))
  }
  const workload: Column<Row> = ['workload', (row) => row.workload]
  const figures: readonly Column<Row>[] = [
    workload,
    ['store', (row) => row.store],
    ['callers', (row) => row.operations.length],
    ['operations/s', (row) => median(of(row, 'perSecond'), 1)],
    ['min to max', (row) => range(of(row, 'perSecond'), 1)],
    ['p50 ms', (row) => median(of(row, 'p50'), 2)],
    ['p99 ms', (row) => median(of(row, 'p99'), 2)],
    ['store µs', (row) => median(of(row, 'storeUs'), 0)],
    ['load', (row) => median(of(row, 'load'), 1)],
  ]
  const ratios: readonly Column<Row>[] = [
    workload,
    ['operations/s, times', (row) => median(times(row, 'perSecond'), 2)],
    ['min to max', (row) => range(times(row, 'perSecond'), 2)],
    ['p50, times', (row) => median(times(row, 'p50'), 2)],
  ]
  const decree = rows.filter(({ store }) => store === 'decree')
  return [
    tableOf(2, figures, rows),
    'Decree against etcd, as a ratio within the same round:',
    tableOf(1, ratios, decree),
  ]
}
