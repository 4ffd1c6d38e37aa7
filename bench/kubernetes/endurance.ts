import { setTimeout as pause } from 'node:timers/promises'
import { memoryOf } from '../../node/runtime/process-memory.ts'
import type { KubeClient } from '../../test/harness/kubernetes/client.ts'
import type { Kubernetes } from '../../test/harness/kubernetes/cluster.ts'
import { hasUpdateCounter, Mirror } from '../../test/harness/kubernetes/mirror.ts'
import { Collection, RESOURCES } from '../../test/harness/kubernetes/objects.ts'
import type { Store, StoreOptions } from '../../test/harness/kubernetes/store.ts'
import { differences, Writer } from '../../test/harness/kubernetes/writer.ts'
import { runningPid } from '../../test/harness/systems/system.ts'
import { waitFor } from '../../test/support/wait.ts'
import { type Column, type ReportProgress, tableOf } from '../report.ts'
import type { Outcome, StartCluster } from './outcome.ts'

export interface EnduranceOptions {
  readonly store: StoreOptions['store']
  readonly minutes: number
  /** The number of objects: half configmaps and half events. */
  readonly objects: number
  /** Maximum changes per second across all writers. */
  readonly rate: number
  /** The faults to inject. The test cycles through them, one per minute. */
  readonly faults: readonly FaultName[]
}

const WRITERS_PER_RESOURCE = 8
/** Each minute consists of a fault-free period, a fault, and time to recover. */
const FAULT_FREE_MS = 30_000
const FAULT_MS = 12_000
const MINUTE_MS = 60_000
/** How long watchers and controllers may take to converge. Allows for the controllers' backoff after errors. */
const CONVERGE_MS_MAX = 120_000
/** The interval between consistent LIST requests to each API server. */
const LIST_PAUSE_MS = 500
const PROBLEMS_SHOWN_MAX = 20

async function restart(store: Store, addresses: readonly string[], downMs: number): Promise<void> {
  await Promise.all(addresses.map((address) => store.nodes.kill(address)))
  await pause(downMs)
  for (const address of addresses) store.startNode(address)
}

const FAULTS = {
  kill: (store, address) => restart(store, [address], FAULT_MS),
  async partition(store, address) {
    const mend = store.isolate(address)
    await pause(FAULT_MS)
    mend()
  },
  'kill-all': (store) => restart(store, store.nodes.addresses, 0),
  none: async () => {},
} satisfies Record<string, (store: Store, address: string) => Promise<void>>

export type FaultName = keyof typeof FAULTS
export const FAULT_NAMES = Object.keys(FAULTS) as readonly FaultName[]

/** The statistics for one minute of the test. */
interface MinuteStats {
  readonly number: number
  readonly fault: string
  readonly writes: number
  readonly retries: number
  /**
   * Counts of the consistent LIST requests in the fault-free period:
   * - `cached`: the API server answered from its cache.
   * - `calmFallbacks`: the API server had to query the store.
   */
  readonly cached: number
  readonly calmFallbacks: number
  readonly faultFallbacks: number
  readonly expirations: number
  /** Each node's memory usage at the end of the fault-free period, excluding mapped files. */
  readonly memoryMiB: readonly number[]
}

const COLUMNS: readonly Column<MinuteStats>[] = [
  ['minute', (minute) => minute.number],
  ['fault', (minute) => minute.fault],
  ['writes', (minute) => minute.writes],
  ['retries', (minute) => minute.retries],
  ['fault-free lists from cache', (minute) => minute.cached],
  ['fault-free fallbacks', (minute) => minute.calmFallbacks],
  ['other fallbacks', (minute) => minute.faultFallbacks],
  ['410s', (minute) => minute.expirations],
  ['MiB per node', (minute) => minute.memoryMiB.join(' / ')],
]

/**
 * Runs writers, watchers and controllers against two API servers while store nodes fail. Checks that these clients see
 * the correct data.
 */
export async function runEnduranceTest(
  options: EnduranceOptions,
  start: StartCluster,
  say: ReportProgress,
): Promise<Outcome> {
  const { store, objects, rate, minutes } = options
  const cluster = await start({ store, apiServers: 2, controllers: true, tls: true, proxies: true })
  const writers: Writer[] = []
  for (const resource of RESOURCES) {
    const collection = await Collection.create(cluster.client(), 'load', resource)
    for (let n = 0; n < WRITERS_PER_RESOURCE; n += 1)
      writers.push(new Writer(cluster.clients, collection, `writer-${n}`))
  }
  say(`creating ${objects} objects`)
  const fill = async (writer: Writer) => {
    while (writer.objects.length < objects / writers.length) await writer.add()
  }
  await cluster.unlessDied(Promise.all([...writers.map(fill), createDeployment(cluster.client())]))

  const collections = [...new Set(writers.map(({ collection }) => collection))]
  const mirrors = cluster.clients.flatMap((client) => collections.map((collection) => new Mirror(client, collection)))
  const rows: MinuteStats[] = []
  const problems: string[] = []
  const loading = new AbortController()
  const load = Promise.all([
    ...writers.map((writer) => every((1_000 * writers.length) / rate, loading.signal, () => writer.change())),
    // Ignore errors, because LIST requests may fail during a fault. The metrics count the successful requests.
    ...cluster.clients.map((client) =>
      every(LIST_PAUSE_MS, loading.signal, () => client.text(`${collections[0]?.path}?limit=10`).catch(() => {})),
    ),
  ])
  const runMinutes = async () => {
    for (let number = 1; number <= minutes && !loading.signal.aborted; number += 1) {
      const minute = await runMinute(cluster, writers, mirrors, number, options.faults)
      rows.push(minute)
      say(COLUMNS.map(([head, cellOf]) => `${head}: ${cellOf(minute)}`).join(', '))
    }
    loading.abort()
  }
  try {
    await cluster.unlessDied(Promise.all([load, runMinutes()]))
    problems.push(...(await cluster.unlessDied(verify(cluster, writers, mirrors))))
  } catch (error) {
    problems.push(`The run ended early: ${error instanceof Error ? error.message : String(error)}`)
  }
  loading.abort()
  await Promise.all(mirrors.map((mirror) => mirror.stop()))
  problems.push(...mirrors.flatMap((mirror) => mirror.problems.slice(0, PROBLEMS_SHOWN_MAX)))

  const events = total(mirrors, (mirror) => mirror.events)
  return {
    title: 'Kubernetes while nodes fail',
    facts: [
      `Control plane: two API servers and the controller manager, on three nodes of ${store}, with TLS and client certificates`,
      `Load: ${objects} configmaps and events with 1 KB of data, up to ${rate} changes per second, ${mirrors.length} watchers`,
    ],
    parts: [tableOf(2, COLUMNS, rows)],
    notes: [
      `Each minute has ${FAULT_FREE_MS / 1_000} fault-free seconds, followed by the fault. A single node stays killed or cut off for ${FAULT_MS / 1_000} s.`,
      'Memory is measured before the fault, and excludes mapped files. A killed node starts with a new process.',
      `Consistent lists that fell back to the store outside the faults: ${total(rows, (row) => row.calmFallbacks)}.`,
      ...(problems.length > 0
        ? []
        : [
            `No acknowledged write was lost. The watchers received ${events} events, without gaps or duplicates, and reached the true state.`,
          ]),
    ],
    problems,
  }
}

async function runMinute(
  cluster: Kubernetes,
  writers: readonly Writer[],
  mirrors: readonly Mirror[],
  number: number,
  faults: readonly FaultName[],
): Promise<MinuteStats> {
  const { store } = cluster
  const { addresses } = store.nodes
  const count = async () => {
    const reads = await Promise.all(cluster.clients.map((client) => client.consistentReads()))
    return {
      cached: total(reads, (read) => read.cached),
      fallbacks: total(reads, (read) => read.fallbacks),
      writes: total(writers, (writer) => writer.writes),
      retries: total(writers, (writer) => writer.retries),
      expirations: total(mirrors, (mirror) => mirror.expirations),
    }
  }
  const endMs = performance.now() + MINUTE_MS
  const first = await count()
  mirrors[number % mirrors.length]?.relist()
  await pause(FAULT_FREE_MS)
  const calm = await count()
  const memoryMiB = addresses.map((address) =>
    Math.round((memoryOf(runningPid(store.nodes.pid(address)))?.ownBytes ?? 0) / 2 ** 20),
  )

  const fault = faults[(number - 1) % faults.length] ?? 'none'
  // Never kill the first node, so that one node runs long enough to reveal gradual memory growth.
  const index = fault === 'kill' ? 1 + (Math.floor((number - 1) / faults.length) % 2) : number % addresses.length
  const replicas = 1 + (number % 5)
  await cluster.client().send('PATCH', `${DEPLOYMENTS}/web`, { spec: { replicas } })
  await FAULTS[fault](store, addresses[index] ?? '')
  await store.healthy()
  const isScaled = async () => (await cluster.client(1).list(PODS)).items.length === replicas
  await waitFor(`the controllers to scale a deployment to ${replicas} pods`, isScaled, CONVERGE_MS_MAX)
  await pause(Math.max(0, endMs - performance.now()))
  const last = await count()
  return {
    number,
    fault: fault === 'kill' || fault === 'partition' ? `${fault} node ${index + 1}` : fault,
    writes: last.writes - first.writes,
    retries: last.retries - first.retries,
    cached: calm.cached - first.cached,
    calmFallbacks: calm.fallbacks - first.fallbacks,
    faultFallbacks: last.fallbacks - calm.fallbacks,
    expirations: last.expirations - first.expirations,
    memoryMiB,
  }
}

/**
 * Checks that both API servers, and every watcher's local copy, contain exactly the objects that were written. Returns
 * one message per mismatch.
 */
async function verify(
  cluster: Kubernetes,
  writers: readonly Writer[],
  mirrors: readonly Mirror[],
): Promise<readonly string[]> {
  const problems: string[] = []
  for (const [index, mirror] of mirrors.entries()) {
    const { path, resource } = mirror.collection
    const report = (what: string, wrong: readonly (string | number)[]) => {
      if (wrong.length > 0)
        problems.push(`${resource}: ${what} (${wrong.length}): ${wrong.slice(0, PROBLEMS_SHOWN_MAX).join(', ')}.`)
    }
    const own = writers.filter(({ collection }) => collection === mirror.collection)
    const truth = own.flatMap(({ objects }) => objects)
    const { items } = await cluster.client(Math.floor(index / RESOURCES.length)).list(path)
    report('objects that differ from the acknowledged writes', differences(truth, items.filter(hasUpdateCounter)))
    const stale = () => differences(truth, mirror.objects.values())
    await waitFor('a watcher', () => stale().length === 0, CONVERGE_MS_MAX).catch(() =>
      report('objects that are stale in a watcher', stale()),
    )
    report(
      'versions that a watcher has missed',
      own.flatMap(({ versions }) => versions.filter((version) => mirror.hasMissed(version))),
    )
  }
  return problems
}

const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments'
const PODS = '/api/v1/namespaces/default/pods'

/** Creates a deployment for the controllers to scale. Its pods stay pending, so the image does not have to exist. */
async function createDeployment(client: KubeClient): Promise<void> {
  const labels = { app: 'web' }
  const template = { metadata: { labels }, spec: { containers: [{ name: 'web', image: 'none' }] } }
  await client.send('POST', DEPLOYMENTS, {
    metadata: { name: 'web' },
    spec: { selector: { matchLabels: labels }, template },
  })
}

/** Repeats an action, at most once in each interval, until the signal fires. */
async function every(intervalMs: number, stop: AbortSignal, act: () => Promise<unknown>): Promise<void> {
  while (!stop.aborted) await Promise.all([act(), pause(intervalMs)])
}

function total<T>(all: readonly T[], countOf: (each: T) => number): number {
  return all.reduce((sum, each) => sum + countOf(each), 0)
}
