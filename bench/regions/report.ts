import { machineLine, type Page } from '../../test/harness/page.ts'
import { percentile } from '../../test/harness/statistics.ts'
import { type Column, tableOf } from '../report.ts'
import type { Distances } from './distances.ts'
import { REGIONS, type Region, ROUND_TRIPS_MS } from './regions.ts'

/** The results for one leader placement. */
export interface Run {
  /** Index of the leader's region at the end of the run. */
  readonly leader: number
  /** Whether the cluster chose the leader's region automatically. */
  readonly isNearest: boolean
  /** How long each counter increment took, grouped by region. */
  readonly latenciesMs: readonly Float64Array[]
  readonly load: number
}

/** A table row: one region's increment latencies, sorted in ascending order. */
interface Row {
  readonly run: Run
  readonly region: Region
  readonly sorted: Float64Array
}

const COLUMNS: readonly Column<Row>[] = [
  ['leader in', ({ run }) => `${REGIONS[run.leader]?.name ?? 'nowhere'}${run.isNearest ? ' (chosen)' : ''}`],
  ['caller in', ({ region }) => region.name],
  ['increments', ({ sorted }) => sorted.length],
  ['mean ms', ({ sorted }) => (sorted.reduce((sum, ms) => sum + ms, 0) / sorted.length).toFixed(1)],
  ['p50 ms', ({ sorted }) => percentile(sorted, 0.5).toFixed(1)],
  ['p99 ms', ({ sorted }) => percentile(sorted, 0.99).toFixed(1)],
  ['wanted', ({ region }) => `≤ ${region.wantedMsMax}`],
  ['Gryadka', ({ region }) => region.paper.gryadka],
  ['etcd', ({ region }) => region.paper.etcd],
  ['MongoDB', ({ region }) => region.paper.mongodb],
  ['load', ({ run }) => run.load.toFixed(1)],
]

const NOTES = [
  'Figures for Gryadka, etcd and MongoDB are from the CASPaxos paper (Rystsov, 2018), for a read and a write; Decree does both in one program.',
  'Delays are injected by proxies in front of each node, half a round trip each way; all nodes share the disk and CPU of one machine.',
  'Callers and servers first warm up for a few seconds without injected delays.',
]

export function pageOf(command: string, distances: Distances, runs: readonly Run[]): Page {
  const rows = runs.flatMap((run) =>
    REGIONS.map((region, n) => ({ run, region, sorted: (run.latenciesMs[n] ?? new Float64Array(0)).toSorted() })),
  )
  return {
    title: 'Wide area',
    facts: [`Machine: ${machineLine()}`, `Command: \`${command}\``],
    parts: [tableOf(2, COLUMNS, rows)],
    notes: [...NOTES, describeRoundTrips(distances), 'Every counter matches the responses that its callers received.'],
  }
}

function describeRoundTrips({ ownMs, roundTripsMs, besideMs }: Distances): string {
  const pairs = ROUND_TRIPS_MS.map(([one, other, wantedMs], index) => {
    const names = `${REGIONS[one]?.name} – ${REGIONS[other]?.name}`
    return `${names} ${roundTripsMs[index]?.toFixed(1)} (wanted ${wantedMs})`
  })
  const own = ownMs.map((ms) => ms.toFixed(1)).join(', ')
  const beside = `within a region ${besideMs.toFixed(1)}`
  return `Round-trip times through the proxies, in ms: ${pairs.join(', ')}, ${beside}; the overhead of proxies and processes (${own}) is subtracted from the injected delays.`
}
