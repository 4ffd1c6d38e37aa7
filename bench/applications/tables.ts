import type { Table } from '../../test/harness/page.ts'
import { ratio, spreadOf, sum } from '../../test/harness/statistics.ts'
import { type Column, tableOf } from '../report.ts'
import { mebibytes } from '../resource-usage.ts'
import { total } from './checks.ts'
import type { Run } from './client-process.ts'
import type { Observed } from './network.ts'

export interface Round extends Run, Observed {
  readonly serversUs: number | null
  /** Each node's memory usage at the end of the round. Empty for PostgreSQL. */
  readonly memoryBytes: readonly (number | null)[]
  /** The writer's results, in a mixed round. */
  readonly writes: Run | null
}

/** The rounds of one system in one phase. */
export interface Series {
  readonly name: string
  /** The number of calls in flight. With PostgreSQL, it is the number of connections. */
  readonly concurrency: number
  readonly rounds: Round[]
}

export function format(value: number | null | undefined, digits = 0): string {
  return value?.toFixed(digits) ?? '-'
}

function median(head: string, digits: number, measure: (round: Round) => number | undefined): Column<Series> {
  return [head, ({ rounds }) => format(spreadOf(rounds.map((round) => measure(round) ?? null))?.median, digits)]
}

/** CPU time is averaged over all rounds, because a median could leave out the checkpoints. */
function perTransaction(head: string, measure: (round: Round) => number | null): Column<Series> {
  const count = (rounds: readonly Round[]) => total(rounds, (round) => round.count)
  return [head, ({ rounds }) => format(ratio(sum(rounds.map(measure)), count(rounds)))]
}

export const ratesOf = ({ rounds }: Series) => spreadOf(rounds.map(({ perSecond }) => perSecond))

function rangeOfRates(series: Series): string {
  const spread = ratesOf(series)
  return `${format(spread?.least)} to ${format(spread?.most)}`
}

const memoryOf = ({ rounds }: Series) => spreadOf(rounds.flatMap(({ memoryBytes }) => memoryBytes))

const RATES: readonly Column<Series>[] = [
  ['concurrency', ({ concurrency }) => concurrency],
  median('transactions/s', 0, ({ perSecond }) => perSecond),
  ['min to max', rangeOfRates],
  median('p50 ms', 1, ({ p50Ms }) => p50Ms),
  median('p99 ms', 1, ({ p99Ms }) => p99Ms),
]
const COSTS: readonly Column<Series>[] = [
  perTransaction('client µs', ({ clientUs }) => clientUs),
  perTransaction('servers µs', ({ serversUs }) => serversUs),
  perTransaction('delay µs', ({ networkUs }) => networkUs),
  median('round trip ms', 2, ({ roundTripMs }) => roundTripMs),
  ['MiB per node', (series) => mebibytes(memoryOf(series)?.median ?? null)],
  ['max MiB', (series) => mebibytes(memoryOf(series)?.most ?? null)],
]
const WRITES: readonly Column<Series>[] = [
  median('writes/s', 0, ({ writes }) => writes?.perSecond),
  median('write p50 ms', 1, ({ writes }) => writes?.p50Ms),
  median('write p99 ms', 1, ({ writes }) => writes?.p99Ms),
]

export function phaseTable(phase: string, series: readonly Series[]): Table {
  return tableOf(1, [[phase, ({ name }) => name], ...RATES, ...(phase === 'mixed' ? WRITES : COSTS)], series)
}
