import { setTimeout as pause } from 'node:timers/promises'
import { type Memory, memoryOf } from '../node/runtime/process-memory.ts'
import { cpuTimeUs } from '../test/harness/cpu-time.ts'
import { difference, ratio, sum } from '../test/harness/statistics.ts'
import type { System } from '../test/harness/systems/system.ts'
import { firstRuns } from './first-runs.ts'
import type { Times } from './measure.ts'
import type { Options } from './options.ts'
import { type Column, type Findings, type ReportProgress, tableOf } from './report.ts'
import { mebibytes } from './resource-usage.ts'
import type { Stage } from './stage.ts'

const NOTE =
  'Each system runs alone. % of a core is the mean of its nodes. Memory is measured per node at the end; "own" is the ' +
  'resident memory excluding file-backed pages, such as the executable, which processes share.'

/** Resource usage of a system's idle nodes. Unavailable values are null. */
interface IdleUsage {
  readonly name: string
  readonly title: string
  /** Each node's CPU usage as a fraction of one core, from 0 to 1. */
  readonly shares: readonly (number | null)[]
  readonly memory: readonly (Memory | null)[]
}

/**
 * Compares the idle resource usage of Decree and etcd. Also measures how long new nodes take to run their first
 * program.
 */
export async function idle(stage: Stage, options: Options, say: ReportProgress): Promise<Findings> {
  const usages = [await measureIdle('decree', await stage.system(), options, say)]
  const etcd = await stage.etcdSystem()
  if (etcd !== null) usages.push(await measureIdle('etcd', etcd, options, say))
  const first = await firstRuns(stage, options.rounds, say)
  return {
    tables: [tableOf(1, COLUMNS, usages), ...first.tables],
    notes: [NOTE, ...first.notes, ...usages.map(({ title }) => `${title}.`), ...stage.absent],
    failures: first.failures,
  }
}

/** Measures the idle system, then stops it. Sends no requests, because even a status request causes work. */
async function measureIdle(
  name: string,
  system: System,
  { warmUp, seconds }: Times,
  say: ReportProgress,
): Promise<IdleUsage> {
  say(`idle: ${name}`)
  await pause(warmUp * 1_000)
  const fromMs = performance.now()
  const beforeUs = system.processes().map(cpuTimeUs)
  await pause(seconds * 1_000)
  const elapsedUs = (performance.now() - fromMs) * 1_000
  const shares = system.processes().map((pid, n) => ratio(difference(beforeUs[n], cpuTimeUs(pid)), elapsedUs))
  const memory = system.processes().map(memoryOf)
  await system.stop()
  return { name, title: system.title, shares, memory }
}

const COLUMNS: readonly Column<IdleUsage>[] = [
  ['system', ({ name }) => name],
  ['% of a core', ({ shares }) => percent(ratio(sum(shares), shares.length))],
  ['of each node', ({ shares }) => shares.map(percent).join(' / ')],
  ['resident MiB', ({ memory }) => memory.map((one) => mebibytes(one?.residentBytes ?? null)).join(' / ')],
  ['own MiB', ({ memory }) => memory.map((one) => mebibytes(one?.ownBytes ?? null)).join(' / ')],
]

function percent(share: number | null): string {
  return share === null ? '-' : (share * 100).toFixed(2)
}
