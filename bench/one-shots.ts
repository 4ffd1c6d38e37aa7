import { setTimeout as pause } from 'node:timers/promises'
import { credentials } from '@grpc/grpc-js'
import { connect } from '../client/index.ts'
import { unary } from '../client/session/unary.ts'
import { encodeValue } from '../node/codec/testing/wire-value.ts'
import { type Response, StoreClient } from '../proto/gen/decree/v1/store.ts'
import { closedLoop } from '../test/harness/callers/closed-loop.ts'
import type { DecreeSystem } from '../test/harness/systems/decree.ts'
import { waitFor } from '../test/support/wait.ts'
import type { Options } from './options.ts'
import { type Column, type Findings, type ReportProgress, tableOf } from './report.ts'
import {
  describeMemoryGrowth,
  mebibytes,
  ownBytes,
  type ResourceUsage,
  resourceUsageOf,
  restartAll,
} from './resource-usage.ts'
import type { Stage } from './stage.ts'

/** Number of keys. Each is overwritten repeatedly. */
const KEYS = 10_000
const VALUE = 'v'.repeat(1_000)
/** How long to wait for the records of one-shot requests to expire. This is twice their ten-minute lifetime. */
const EXPIRY_WAIT_MS_MAX = 20 * 60_000
const REPORTS = 10
const WARM_UP_WRITES = 200_000
/**
 * The number of records expected to remain at the end. The benchmark warms up twice, and each warm-up leaves a session
 * record that lasts for an hour.
 */
const SESSION_RECORDS = 2
/**
 * Allowed memory growth. Some growth is normal even without a leak, because V8 keeps compiled code and does not return
 * all free heap space to the operating system.
 */
const MEMORY_GROWTH_BYTES = 32 * 1024 ** 2
/** Allowed growth in disk usage: enough for one extra journal segment. */
const DISK_GROWTH_BYTES = 16 * 1024 ** 2
/** Allowed increase in startup time: enough for one extra election. */
const STARTUP_GROWTH_SECONDS = 0.5

/** The resources that a cluster holds at one point in time. */
interface ResourceSample extends ResourceUsage {
  readonly when: string
  readonly records: number
  /** How long the cluster took to restart all nodes and elect a leader. Null if there was no restart. */
  readonly startSeconds: number | null
}

/**
 * Checks that one-shot requests (`Execute` calls, which have no session) do not leak resources. The cluster stores a
 * temporary record for each request, so the benchmark waits for these records to expire before it measures.
 */
export async function oneShots(stage: Stage, options: Options, say: ReportProgress): Promise<Findings> {
  const callers = Math.max(...options.callers)
  const system = await stage.system()
  say('warming up')
  await warmUp(system, callers)
  const before = await sampleResources(system, 'before')
  const first = await restartAndSample(system, 'before, restarted')
  await warmUp(system, callers)
  await sendOneShots(system, options.oneShots ?? 0, callers, say)
  const answered = await sampleResources(system, 'after the last response')
  say('waiting for the records to expire')
  const areGone = async () => {
    await pause(1_000)
    return (await system.records()) <= SESSION_RECORDS
  }
  await waitFor('all records to be gone', areGone, EXPIRY_WAIT_MS_MAX)
  const after = await sampleResources(system, 'when all records are gone')
  // The first restart has the extra work of shrinking the data file, so measure a second restart instead.
  await restartAndSample(system, '')
  const last = await restartAndSample(system, 'restarted')

  const failures: string[] = []
  if (last.diskBytes > 1.1 * first.diskBytes + DISK_GROWTH_BYTES) failures.push('The disk usage of a node has grown.')
  failures.push(
    ...describeMemoryGrowth(ownBytes(before), ownBytes(after), (bytes) => 0.1 * bytes + MEMORY_GROWTH_BYTES, ''),
  )
  if ((last.startSeconds ?? 0) > 1.1 * (first.startSeconds ?? 0) + STARTUP_GROWTH_SECONDS)
    failures.push('Startup has become slower.')
  return { tables: [tableOf(1, COLUMNS, [before, first, answered, after, last])], notes: [], failures }
}

const COLUMNS: readonly Column<ResourceSample>[] = [
  ['', ({ when }) => when],
  ['records', ({ records }) => records],
  ['disk MiB', ({ diskBytes }) => mebibytes(diskBytes)],
  ['memory of each node, MiB', (seen) => ownBytes(seen).map(mebibytes).join(' / ')],
  ['start, s', ({ startSeconds }) => startSeconds?.toFixed(2) ?? '-'],
]

/**
 * Warms up the servers, so that the baseline is not measured on cold processes. The writes use a session, so they leave
 * no one-shot request records behind.
 */
async function warmUp(system: DecreeSystem, callers: number): Promise<void> {
  await using db = await connect({ servers: system.addresses })
  let next = 0
  await closedLoop(callers, async () => {
    await db.put(`key ${next++ % KEYS}`, VALUE)
    return next < WARM_UP_WRITES
  })
}

async function sendOneShots(system: DecreeSystem, count: number, callers: number, say: ReportProgress): Promise<void> {
  const clients = new Map(
    system.addresses.map((address) => [address, new StoreClient(address, credentials.createInsecure())]),
  )
  let next = 0
  let leader = await system.leader()
  const work = closedLoop(callers, async () => {
    const n = next++
    if (n >= count) return false
    if (n > 0 && n % Math.ceil(count / REPORTS) === 0) say(`${n} requests`)
    while (!(await put(clients.get(leader), `key ${n % KEYS}`))) leader = await system.leader()
    return true
  })
  await Promise.race([work, system.died])
  for (const client of clients.values()) client.close()
}

/** Writes the key with a one-shot request. Returns false if the node is not the leader. */
async function put(client: StoreClient | undefined, key: string): Promise<boolean> {
  if (client === undefined) return false
  const parameters = [
    { name: 'key', value: encodeValue(key) },
    { name: 'value', value: encodeValue(VALUE) },
  ]
  const request = { program: { text: 'put $key $value;', parameters }, timeoutMs: 60_000, requestId: '' }
  const response = await unary<Response>((...rest) => client.execute(request, ...rest), { timeoutMs: 60_000 })
  const kind = response.kind?.$case
  if (kind === 'committed' || kind === 'redirect') return kind === 'committed'
  throw new Error(`not committed: ${JSON.stringify(response.kind)}`)
}

async function restartAndSample(system: DecreeSystem, when: string): Promise<ResourceSample> {
  const startSeconds = await restartAll(system)
  await system.waitUntilCaughtUp()
  return { ...(await sampleResources(system, when)), startSeconds }
}

async function sampleResources(system: DecreeSystem, when: string): Promise<ResourceSample> {
  return { when, records: await system.records(), ...resourceUsageOf(system), startSeconds: null }
}
