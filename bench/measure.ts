import { setTimeout as pause } from 'node:timers/promises'
import type { Callers } from '../test/harness/callers/callers.ts'
import type { Task } from '../test/harness/callers/load.ts'
import { type Workload, writeShare } from '../test/harness/callers/workloads.ts'
import { cpuTimeUs, loadAverage, machineTime } from '../test/harness/cpu-time.ts'
import { difference, percentile, ratio, sum } from '../test/harness/statistics.ts'
import type { Progress, System } from '../test/harness/systems/system.ts'

/** The results of a run. Unavailable values are null. */
export interface Run {
  readonly transactionsPerSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly p999Ms: number
  /** CPU time per transaction in microseconds, summed over all load processes. */
  readonly clientUs: number | null
  /** CPU time per transaction in microseconds, summed over all servers. */
  readonly serversUs: number | null
  /** CPU time per transaction in microseconds, summed over all processes. */
  readonly processorUs: number | null
  readonly slotsPerSecond: number | null
  /** The average number of write transactions per Paxos slot. */
  readonly batch: number | null
  /** CPU steal: the fraction of CPU time used by other virtual machines on the same host, from 0 to 1. */
  readonly steal: number | null
  /** The fraction of CPU time used by unrelated processes on this machine, from 0 to 1. */
  readonly others: number | null
  /** The one-minute load average. */
  readonly load: number | null
}

/** A task to measure, together with its workload. */
export type MeasuredTask = Task & { readonly workload: Workload }

export interface Times {
  /** How long to warm up before measuring, in seconds. */
  readonly warmUp: number
  readonly seconds: number
}

/** A snapshot of cumulative CPU time (in microseconds) and of the system's progress counters. */
interface Usage {
  readonly atMs: number
  readonly clientUs: number | null
  readonly serversUs: number | null
  readonly progress: Progress | null
  readonly machine: ReturnType<typeof machineTime>
}

/**
 * Runs the callers through the warm-up and the measurement. Throws an Error if the responses are inconsistent, or if no
 * call completes.
 */
export async function measure(
  system: System,
  callers: Callers,
  task: MeasuredTask,
  { warmUp, seconds }: Times,
): Promise<Run> {
  if (warmUp > 0) {
    await callers.start(task)
    await pause(warmUp * 1_000)
  }
  const before = await usageOf(system, (await callers.look()).processorUs)
  // If there is no warm-up, start the callers only now, so that we also measure their slow first calls.
  if (warmUp === 0) await callers.start(task)
  await pause(seconds * 1_000)
  const { latenciesMs, processorUs } = await callers.look()
  const after = await usageOf(system, processorUs)
  await callers.stop()
  const sorted = latenciesMs.sort()
  if (sorted.length === 0) throw new Error('No call completed during the measurement.')
  return {
    transactionsPerSecond: sorted.length / ((after.atMs - before.atMs) / 1_000),
    p50Ms: percentile(sorted, 0.5),
    p99Ms: percentile(sorted, 0.99),
    p999Ms: percentile(sorted, 0.999),
    ...costOf(task.workload, sorted.length, before, after),
  }
}

/** The resources used by the callers, the servers and the machine. */
async function usageOf(system: System, clientUs: number | null): Promise<Usage> {
  return {
    atMs: performance.now(),
    clientUs,
    serversUs: sum(system.processes().map(cpuTimeUs)),
    progress: await system.progress(),
    machine: machineTime(),
  }
}

/** Computes the per-transaction cost and related statistics from the usage before and after a run. */
function costOf(
  workload: Workload,
  transactions: number,
  before: Usage,
  after: Usage,
): Omit<Run, 'transactionsPerSecond' | 'p50Ms' | 'p99Ms' | 'p999Ms'> {
  const seconds = (after.atMs - before.atMs) / 1_000
  const clientUs = difference(before.clientUs, after.clientUs)
  const serversUs = difference(before.serversUs, after.serversUs)
  const processorUs = sum([clientUs, serversUs])
  const slots = difference(before.progress?.slots, after.progress?.slots)
  const writes = transactions * writeShare(workload)
  const was = before.machine
  const is = after.machine
  const machineUs = difference(was?.totalUs, is?.totalUs)
  const busyUs = difference(was?.busyUs, is?.busyUs)
  return {
    clientUs: ratio(clientUs, transactions),
    serversUs: ratio(serversUs, transactions),
    processorUs: ratio(processorUs, transactions),
    slotsPerSecond: ratio(slots, seconds),
    batch: writes === 0 ? null : ratio(writes, slots),
    steal: ratio(difference(was?.stolenUs, is?.stolenUs), machineUs),
    others: ratio(difference(processorUs, busyUs), machineUs),
    load: loadAverage(),
  }
}
