import { resolve } from 'node:path'
import { Option } from 'commander'
import { listOf, number, oneOf, wholeNumber } from '../../test/harness/option-values.ts'
import type { Scale } from './data.ts'

const SYSTEMS = ['decree', 'decree-batches', 'pg-statements', 'pg-functions', 'pgbench', 'pg-batches'] as const
const PHASES = ['transfer', 'read', 'tpcc', 'page', 'mixed'] as const

/** The options that only the application benchmark has. */
export interface ApplicationOptions extends Scale {
  readonly nodes: number
  readonly systems: readonly (typeof SYSTEMS)[number][]
  readonly phases: readonly (typeof PHASES)[number][]
  readonly roundTrip: number
  readonly hot: readonly number[]
  readonly transferCallers: number
  readonly background?: number
  readonly rate?: number
  readonly checkout?: string
  readonly postgresBin?: string
}

export const APPLICATION_DEFAULTS = {
  nodes: 3,
  systems: SYSTEMS,
  phases: PHASES,
  roundTrip: 0,
  hot: [0, 3, 10, 30, 100],
  transferCallers: 256,
  warehouses: 1,
  items: 100_000,
  customers: 3_000,
  tickets: 30_000,
} satisfies ApplicationOptions

function option(flags: string, description: string, parse: (text: string) => unknown): Option {
  const attribute = new Option(flags).attributeName()
  const preset = Object.entries(APPLICATION_DEFAULTS).find(([name]) => name === attribute)
  const help = `for applications: ${description}${preset === undefined ? '' : ` (default: ${preset[1]})`}`
  return new Option(flags, help).argParser((text) => parse(text))
}

export const APPLICATION_OPTIONS: readonly Option[] = [
  option('--nodes <number>', 'servers of each database', wholeNumber(1, 7)),
  option('--systems <list>', 'the systems to measure', listOf(oneOf(SYSTEMS))),
  option('--checkout <path>', 'also measure this built checkout of Decree', resolve),
  option('--postgres-bin <path>', "the directory of PostgreSQL's programs, instead of Debian's", resolve),
  option(
    '--background <number>',
    'keep this many live queries and a continuous backup running',
    wholeNumber(0, 30_000),
  ),
  option('--rate <number>', 'start this many transactions per second', wholeNumber(1, 100_000)),
  option('--phases <list>', 'the workloads to run', listOf(oneOf(PHASES))),
  option('--round-trip <ms>', 'delay between all processes; run as root under `unshare --net`', number(0, 200)),
  option('--hot <list>', 'percentages of the transfers that pay one account', listOf(wholeNumber(0, 100))),
  option('--transfer-callers <number>', 'concurrent callers of transfers', wholeNumber(1, 256)),
  option('--warehouses <number>', 'warehouses in TPC-C', wholeNumber(1, 100)),
  option('--items <number>', 'items in TPC-C', wholeNumber(100, 1_000_000)),
  option('--customers <number>', 'customers per district in TPC-C', wholeNumber(10, 100_000)),
  option('--tickets <number>', 'records that the pages are read from', wholeNumber(1, 100_000_000)),
]
