import type { Counter, Gauge } from 'prom-client'
import { READ_METRICS, type Value } from './catalog.ts'
import type { Reading } from './reading.ts'

const PREFIX = 'decree_'

/**
 * The bucket boundaries for all histograms, in seconds. They cover everything from a fast network or disk operation to
 * a request timeout.
 */
const BUCKETS = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]

/** Exports a node's metrics in the Prometheus text format. */
export type Exporter = Awaited<ReturnType<typeof createExporter>>

/**
 * Callbacks that record events as they happen. All durations are in ms.
 *
 * Prefer deriving a new metric from the node's status. A callback runs on every event, whereas the status costs nothing
 * between scrapes.
 */
export type Measurements = Exporter['measurements']

/** Creates the exporter. prom-client is imported lazily, because a node without metrics does not need it. */
export async function createExporter() {
  const { Registry, Counter, Gauge, Histogram, collectDefaultMetrics } = await import('prom-client')
  const registry = new Registry()
  const registers = [registry]
  collectDefaultMetrics({ register: registry, prefix: PREFIX })
  // Remove these default gauges. Their `_total` suffix makes them look like counters, and each is just the sum of the
  // corresponding metric without the suffix.
  for (const what of ['resources', 'handles', 'requests']) {
    registry.removeSingleMetric(`${PREFIX}nodejs_active_${what}_total`)
  }

  const histogram = (name: string, help: string, labelNames: readonly string[] = []) =>
    new Histogram({ name: `${PREFIX}${name}`, help, labelNames, buckets: BUCKETS, registers })
  const transactions = new Counter({
    name: `${PREFIX}transactions_total`,
    help: 'Programs by outcome: committed, aborted, redirected (another attempt answers the call), or the code of an error.',
    labelNames: ['outcome'],
    registers,
  })
  // Start these counters at 0. Otherwise, Prometheus would miss the first increment, and an alert might not fire.
  const outcomes = new Map(['committed', 'aborted', 'redirected', 'overloaded', 'timeout'].map((name) => [name, 0]))
  const calls = histogram('call_duration_seconds', 'Time from the arrival of a program at the leader to its response.')
  const slots = histogram(
    'slot_duration_seconds',
    'Time from the proposal of a slot by this leader until it was chosen.',
  )
  const syncs = histogram('disk_sync_duration_seconds', 'Time until a write to the write-ahead log was durable.')
  const roundTrips = histogram('peer_round_trip_seconds', 'Round trips to the other members.', ['peer'])
  const leaderships = new Counter({
    name: `${PREFIX}leader_changes_total`,
    help: 'Number of times this node became the leader. planned="true": after a handoff.',
    labelNames: ['planned'],
    registers,
  })
  for (const planned of ['true', 'false']) leaderships.inc({ planned }, 0)

  const read = Object.entries(READ_METRICS).map(([name, metric]) => {
    const labelNames = metric.label === undefined ? [] : [metric.label]
    const config = { name: `${PREFIX}${name}`, help: metric.help, labelNames, registers }
    return { metric, target: metric.type === 'counter' ? new Counter(config) : new Gauge(config) }
  })

  const measurements = {
    /**
     * Records a transaction's outcome and latency. `outcome` is `committed`, `aborted`, `redirected` or an error code.
     * `ms` is the time since the request arrived.
     */
    transaction: (outcome: string, ms: number): void => {
      // Count in a plain map and copy the counts to prom-client on each scrape. The map is ten times as fast as
      // prom-client's counter, which matters at tens of thousands of transactions per second.
      outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
      if (outcome !== 'redirected') calls.observe(ms / 1_000)
    },
    /** Records how long a slot took to be chosen after this leader proposed it. */
    slot: (ms: number): void => slots.observe(ms / 1_000),
    /** Records how long a log write took to reach the disk. */
    sync: (ms: number): void => syncs.observe(ms / 1_000),
    /** Records the round-trip time of a ping to the member at the address `peer`. */
    roundTrip: (peer: string, ms: number): void => roundTrips.observe({ peer }, ms / 1_000),
    /** Records that this node became the leader. `isPlanned` is true after a handoff from the previous leader. */
    leading: (isPlanned: boolean): void => leaderships.inc({ planned: String(isPlanned) }),
  }

  return {
    measurements,
    contentType: registry.contentType,
    /**
     * Renders the metrics page. `reading` is the node's current status. During startup, `reading` is null, and the
     * metrics that depend on it are omitted.
     */
    text: (reading: Reading | null): Promise<string> => {
      replaceSamples(transactions, 'outcome', outcomes)
      for (const { metric, target } of read) {
        replaceSamples(target, metric.label, reading === null ? null : metric.read(reading))
      }
      return registry.metrics()
    },
  }
}

/** Replaces all samples of a metric. Old labels, such as a removed node's address, disappear. */
function replaceSamples(target: Counter | Gauge, label: string | undefined, value: Value): void {
  target.reset()
  if (value === null) {
    // There is no value to report, but `reset` leaves an unlabelled gauge at 0. Remove that sample, or it would look
    // like a real measurement.
    if (label === undefined) target.remove()
  } else if (typeof value === 'number') target.inc(value)
  else for (const [name, one] of value) target.inc({ [label ?? '']: name }, one)
}
