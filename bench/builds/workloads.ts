/** A part of a run that gets a row in the report. Its bounds are transactions or milliseconds since the run began. */
export type Period = readonly [name: string, unit: 'count' | 'ms', from: number, to: number]

export interface Workload {
  /** The data that must be loaded first. */
  readonly data: 'ledger' | 'tpcc' | 'desk' | 'keys' | '25 KB' | '1 MB'
  readonly callers: number
  /** The builds wait for each other after this many transactions. */
  readonly step: number
  /** Transactions per second. Without a rate, the callers run as fast as they can. */
  readonly rate?: number
  readonly periods: readonly Period[]
}

const APPLICATION_PERIODS: readonly Period[] = [
  ['first minute', 'ms', 0, 60_000],
  ['after 15,000', 'count', 15_000, 30_000],
]

function onKeys(callers: number, step: number): Workload {
  return { data: 'keys', callers, step, periods: [['warm', 'count', 4 * step, 16 * step]] }
}

/** The workloads in the order in which they run. `client-process.ts` has their calls. */
export const WORKLOADS = {
  transfers: { data: 'ledger', callers: 256, step: 10_000, periods: [['warm', 'count', 100_000, 500_000]] },
  page: { data: 'desk', callers: 32, step: 1_000, periods: APPLICATION_PERIODS },
  'write-beside-pages': { data: 'desk', callers: 1, step: 50, periods: [['warm', 'count', 50, 500]] },
  tpcc: { data: 'tpcc', callers: 32, step: 1_000, periods: APPLICATION_PERIODS },
  light: { data: 'tpcc', callers: 32, step: 50, rate: 20, periods: [['20 per second', 'count', 50, 650]] },
  reads: onKeys(256, 20_000),
  scans: onKeys(64, 1_000),
  writes: onKeys(256, 5_000),
  'single-writer': onKeys(1, 200),
  documents: { ...onKeys(16, 1_000), data: '25 KB' },
  'large-documents': { ...onKeys(4, 50), data: '1 MB' },
  failover: {
    data: 'tpcc',
    callers: 32,
    step: 250,
    periods: [
      ['first 3 s', 'ms', 0, 3_000],
      ['3 to 10 s', 'ms', 3_000, 10_000],
      ['10 to 20 s', 'ms', 10_000, 20_000],
    ],
  },
} as const satisfies Record<string, Workload>

export type WorkloadName = keyof typeof WORKLOADS
