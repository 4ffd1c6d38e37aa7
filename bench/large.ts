import { Callers } from '../test/harness/callers/callers.ts'
import type { DecreeSystem } from '../test/harness/systems/decree.ts'
import { figuresFindings, runRounds } from './figures.ts'
import type { Options } from './options.ts'
import type { Findings, ReportProgress } from './report.ts'
import { mebibytes, type ResourceUsage, resourceUsageOf, restartAll } from './resource-usage.ts'
import type { Stage } from './stage.ts'

/**
 * Benchmarks a large store. Loads as many keys as the time limit allows, times node restarts, and then runs the
 * workloads. Throws an Error if responses are inconsistent.
 */
export async function large(stage: Stage, options: Options, say: ReportProgress): Promise<Findings> {
  const system = await stage.system()
  const { keys, loadSeconds } = await load(system, options)
  if (keys < 2 * Math.max(...options.callers)) throw new Error(`Only ${keys} keys could be loaded.`)
  say(`loaded ${keys} keys in ${loadSeconds.toFixed(1)} s; waiting for all nodes`)
  await system.waitUntilCaughtUp()
  const loaded = resourceUsageOf(system)
  const followerSeconds = await restartFollower(system)
  say(`restarted a follower in ${followerSeconds.toFixed(2)} s`)
  const allSeconds = await restartAll(system)
  say(`restarted all nodes in ${allSeconds.toFixed(2)} s`)
  const contestant = await stage.decree(system, { keys })
  const series = await runRounds([contestant], options, say)
  say('reading every key back')
  await contestant.callers.verify(keys)
  const ended = resourceUsageOf(system)

  const memory = ({ memory: all }: ResourceUsage, which: 'ownBytes' | 'residentBytes') =>
    all.map((one) => mebibytes(one?.[which] ?? null)).join(' / ')
  const table = {
    labels: 1,
    heads: ['a large store', ''],
    rows: [
      ['keys', String(keys)],
      ['load, keys/s', (keys / loadSeconds).toFixed(0)],
      ['disk usage per node, MiB', mebibytes(ended.diskBytes)],
      ['private memory per node after loading, MiB', memory(loaded, 'ownBytes')],
      ['including reclaimable file-backed pages, MiB', memory(loaded, 'residentBytes')],
      ['private memory after the restart and the runs, MiB', memory(ended, 'ownBytes')],
      ['including file-backed pages, MiB', memory(ended, 'residentBytes')],
      ['restart of a follower until it has merged everything, s', followerSeconds.toFixed(2)],
      ['restart of all nodes until a leader is elected, s', allSeconds.toFixed(2)],
    ],
  }
  const findings = figuresFindings(series, [contestant])
  return { ...findings, tables: [table, ...findings.tables] }
}

async function load(
  { addresses, died }: DecreeSystem,
  { keys, valueBytes, loadMinutes = 0, loadProcesses }: Options,
): Promise<{ readonly keys: number; readonly loadSeconds: number }> {
  const setup = { keys, valueBytes, hasAccounts: false, prefix: '' }
  const options = { processes: loadProcesses, died }
  const callers = await Callers.start({ driver: 'decree', addresses, keys: setup, callersMax: 1 }, options)
  try {
    const startedMs = performance.now()
    const loaded = await callers.fill(keys, loadMinutes * 60_000)
    return { keys: loaded, loadSeconds: (performance.now() - startedMs) / 1_000 }
  } finally {
    await callers.end()
  }
}

/** Kills and restarts a follower. Returns how many seconds the follower took to catch up. */
async function restartFollower(system: DecreeSystem): Promise<number> {
  const [follower = ''] = await system.watchersAddresses()
  await system.nodes.kill(follower)
  const startedMs = performance.now()
  system.nodes.start(follower)
  await Promise.race([system.waitUntilCaughtUp(), system.died])
  return (performance.now() - startedMs) / 1_000
}
