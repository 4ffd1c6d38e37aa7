import { setTimeout as sleep } from 'node:timers/promises'
import { Callers } from '../../test/harness/callers/callers.ts'
import { callsIn, longestCallMs, type Span } from '../../test/harness/callers/gaps.ts'
import type { Task } from '../../test/harness/callers/load.ts'
import { CLIENTS, type Network } from '../../test/harness/network/network.ts'
import type { Nodes } from '../../test/harness/network/nodes.ts'
import type { Table } from '../../test/harness/page.ts'
import { clockMs } from '../../test/support/clock.ts'
import { statusOf } from '../../test/support/status.ts'
import { waitFor } from '../../test/support/wait.ts'
import { distributionCells, ms } from './report.ts'

/**
 * The load during the restarts: the number of concurrent callers, and their call rate as a fraction of peak throughput.
 */
const CALLERS = 16
const SHARE_OF_PEAK = 0.5
/** The longest acceptable latency of a call during a rolling restart, in ms. */
const LATENCY_MS_MAX = 150
const WARM_UP_MS = 3_000
const PEAK_MS = 3_000
/**
 * `BASELINE_MS` is how long we measure normal latency before stopping a node. `TAIL_MS` is how long we keep measuring
 * after the node has exited, and again after it has recovered.
 */
const BASELINE_MS = 1_000
const TAIL_MS = 500
const CATCH_UP_MS_MAX = 60_000

/** The measurements taken while one node was stopped and restarted. */
export interface Restart {
  /** The node that was restarted: 1, 2 or 3. */
  readonly nodeNumber: number
  readonly wasLeader: boolean
  /**
   * The highest call latency before the shutdown (`calmMs`), during the shutdown (`stopMs`), and during startup
   * (`startMs`).
   */
  readonly calmMs: number
  readonly stopMs: number
  readonly startMs: number
  /**
   * The durations of the shutdown and the recovery, in ms:
   * - `goneAfterMs`: from SIGTERM until the process exited.
   * - `caughtUpAfterMs`: from the restart until the node caught up.
   */
  readonly goneAfterMs: number
  readonly caughtUpAfterMs: number
}

export interface RollingResult {
  readonly restarts: readonly Restart[]
  readonly calls: number
  readonly peakPerSecond: number
  /** Calls per second during the restarts. */
  readonly perSecond: number
  /** Number of failed calls by error code. */
  readonly failures: ReadonlyMap<string, number>
}

/**
 * Performs `rounds` rolling restarts under load. Each round restarts every node once. Whenever possible, the current
 * leader is restarted next, so that most restarts hit a leader. `onProgress` is called after each restart. Throws an
 * Error if a caller's counter ends up with the wrong value.
 */
export async function runRolling(
  nodes: Nodes,
  network: Network,
  rounds: number,
  onProgress: (restart: Restart) => void,
): Promise<RollingResult> {
  for (const address of nodes.addresses) nodes.start(address)
  await nodes.settled()
  const setup = {
    driver: 'decree',
    addresses: nodes.addresses,
    connections: Array.from({ length: CALLERS }, () => nodes.addresses),
    keys: { keys: CALLERS, valueBytes: 16, hasAccounts: true, prefix: '' },
    callersMax: CALLERS,
  } as const
  const callers = await Callers.start(setup, { onFork: (pid) => network.started(CLIENTS, pid) })
  try {
    const task: Task = { workload: 'increment', callers: CALLERS, keepsTimes: true }
    await callers.fill()
    await callers.start(task)
    await sleep(WARM_UP_MS)
    await callers.look()
    const peakFromMs = clockMs()
    await sleep(PEAK_MS)
    const peakPerSecond = perSecondSince(peakFromMs, (await callers.look()).latenciesMs.length)
    await callers.stop()
    await callers.start({ ...task, rate: peakPerSecond * SHARE_OF_PEAK })
    await sleep(BASELINE_MS)
    await callers.look()
    const restarts: Restart[] = []
    let calls = 0
    const fromMs = clockMs()
    for (let round = 0; round < rounds; round += 1) {
      const left = new Set(nodes.addresses)
      while (left.size > 0) {
        const leader = await nodes.settled()
        const node = left.has(leader) ? leader : ([...left][0] ?? '')
        left.delete(node)
        const { restart, calls: made } = await restartOne(nodes, callers, node)
        restarts.push(restart)
        calls += made
        onProgress(restart)
      }
    }
    const perSecond = perSecondSince(fromMs, calls)
    await callers.stop()
    await callers.verify()
    return { restarts, calls, peakPerSecond, perSecond, failures: callers.failures }
  } finally {
    await callers.end()
  }
}

function perSecondSince(fromMs: number, calls: number): number {
  return (calls / (clockMs() - fromMs)) * 1_000
}

async function restartOne(
  nodes: Nodes,
  callers: Callers,
  node: string,
): Promise<{ readonly restart: Restart; readonly calls: number }> {
  const calmFromMs = clockMs()
  await sleep(BASELINE_MS)
  const wasLeader = (await nodes.settled()) === node
  const stopAtMs = clockMs()
  await nodes.shutDown(node)
  const [problem] = nodes.problems
  if (problem !== undefined) throw new Error(problem)
  const goneAtMs = clockMs()
  await sleep(TAIL_MS)
  const startAtMs = clockMs()
  nodes.start(node)
  await waitUntilCaughtUp(nodes.addresses, node)
  const caughtUpAtMs = clockMs()
  await sleep(TAIL_MS)
  const calls = callsIn((await callers.look()).times)
  const longest = (fromMs: number, toMs: number) => longestCallMs(calls, { fromMs, toMs } satisfies Span)
  return {
    calls: calls.length,
    restart: {
      nodeNumber: nodes.addresses.indexOf(node) + 1,
      wasLeader,
      calmMs: longest(calmFromMs, stopAtMs),
      stopMs: longest(stopAtMs, startAtMs),
      startMs: longest(startAtMs, clockMs()),
      goneAfterMs: goneAtMs - stopAtMs,
      caughtUpAfterMs: caughtUpAtMs - startAtMs,
    },
  }
}

/** Waits until `node` has caught up with the highest slot that any other node reports as applied. */
async function waitUntilCaughtUp(nodes: readonly string[], node: string): Promise<void> {
  const hasCaughtUp = async () => {
    const others = await Promise.all(nodes.filter((one) => one !== node).map((one) => statusOf(one, false)))
    const { complete, role } = await statusOf(node, false)
    return role !== 'forming' && complete >= Math.max(...others.map(({ applied }) => applied))
  }
  await waitFor(`${node} to catch up`, hasCaughtUp, CATCH_UP_MS_MAX)
}

/** Whether every call succeeded within the latency limit. */
export function isWithinBounds({ restarts, failures }: RollingResult): boolean {
  return failures.size === 0 && restarts.every(({ stopMs, startMs }) => Math.max(stopMs, startMs) <= LATENCY_MS_MAX)
}

/** Formats a restart as one line of progress output. */
export function formatRestart(restart: Restart): string {
  const { nodeNumber, wasLeader, calmMs, stopMs, startMs, goneAfterMs, caughtUpAfterMs } = restart
  const what = `node ${nodeNumber}${wasLeader ? ', the leader,' : ''}`
  const longest = `longest call ${ms(calmMs)} before, ${ms(stopMs)} during shutdown, ${ms(startMs)} during startup`
  return `${what} restarted: ${longest}; exited after ${ms(goneAfterMs)}, caught up after ${ms(caughtUpAfterMs)}`
}

/** Builds the latency table for the rolling restarts, omitting rows that have no measurements. */
export function rollingTable({ restarts }: RollingResult): Table {
  const stopsOf = (isLeader: boolean) =>
    restarts.filter(({ wasLeader }) => wasLeader === isLeader).map(({ stopMs }) => stopMs)
  const rows: readonly (readonly [what: string, values: readonly number[], bound: number | null])[] = [
    ['nothing happens', restarts.map(({ calmMs }) => calmMs), null],
    ['the leader stops', stopsOf(true), LATENCY_MS_MAX],
    ['a follower stops', stopsOf(false), LATENCY_MS_MAX],
    ['the node rejoins', restarts.map(({ startMs }) => startMs), LATENCY_MS_MAX],
    ['from SIGTERM to exit', restarts.map(({ goneAfterMs }) => goneAfterMs), null],
    ['from start until caught up', restarts.map(({ caughtUpAfterMs }) => caughtUpAfterMs), null],
  ]
  return {
    labels: 2,
    heads: ['longest call, ms', 'times', 'min', 'median', 'p95', 'max', 'bound', 'within'],
    rows: rows.flatMap(([what, values, bound]) =>
      values.length === 0 ? [] : [[what, ...distributionCells(values, bound)]],
    ),
  }
}

/** Returns the notes that accompany the table of rolling restarts. */
export function rollingNotes(rolling: RollingResult): readonly string[] {
  const { restarts, calls, peakPerSecond, perSecond, failures } = rolling
  const longest = Math.max(...restarts.flatMap(({ stopMs, startMs }) => [stopMs, startMs]))
  const failed = [...failures.values()].reduce((sum, count) => sum + count, 0)
  const load = `${CALLERS} callers, each with all addresses; ${peakPerSecond.toFixed(0)} calls/s at their peak, then held at ${perSecond.toFixed(0)}`
  return [
    `${load}.`,
    `Failed calls: ${failed} of ${calls + failed}. Longest pause of any caller: ${ms(longest)} (bound ${ms(LATENCY_MS_MAX)}).`,
    ...[...failures].map(([code, count]) => `Calls that failed with ${code}: ${count}.`),
  ]
}
