import { hash } from 'node:crypto'
import { memoryOf } from '../../node/runtime/process-memory.ts'
import { closedLoop } from '../../test/harness/callers/closed-loop.ts'
import { Pacer } from '../../test/harness/callers/pacer.ts'
import { cpuTimeUs } from '../../test/harness/cpu-time.ts'
import { percentile } from '../../test/harness/statistics.ts'
import { Random } from '../../test/support/random.ts'
import { mebibytes } from '../resource-usage.ts'
import type { Store } from './store.ts'

export interface TrialOptions {
  readonly keys: number
  readonly sorted?: boolean
  readonly migrateKeys: number
  readonly indexKeys: number
  readonly steadySeconds: number
  readonly peakSeconds: number
  readonly quietSeconds: number
}

/** Runs `work`, and describes how it went. */
export type Observe = (work: () => Promise<unknown>) => Promise<string>

export const HEADER = `| system | measurement | result | CPU time per node, s | peak anonymous memory per node, MiB |
|---|---|---|---|---|`
export const STEADY_RATE = 1_000
export const CALLERS = 256
const VALUE_BYTES = 100
const SAMPLE_INTERVAL_MS = 100

/** The data, callers and measurements of one system. */
export class Trial {
  readonly name: string
  readonly options: TrialOptions
  /** Creates another cluster of the same system, without starting it. */
  readonly create: () => Promise<Store>
  store: Store
  /** The p99 of the latest `writeDuring`. */
  p99Ms = 0
  readonly #random = new Random(1)

  constructor(name: string, options: TrialOptions, store: Store, create: () => Promise<Store>) {
    this.name = name
    this.options = options
    this.store = store
    this.create = create
  }

  *entries(): Iterable<readonly [string, string]> {
    for (let n = 0; n < this.options.keys; n += 1) yield this.#entry(n)
  }

  /** Prints a row with the result of `work`, and with the resources that each node used meanwhile. */
  async measure(what: string, work: () => Promise<string>): Promise<void> {
    const { nodes } = this.store
    const before = new Map(nodes.pids().map((pid) => [pid, cpuTimeUs(pid)]))
    const peaks = new Map<number, number>()
    const sample = () => {
      for (const pid of nodes.pids()) peaks.set(pid, Math.max(peaks.get(pid) ?? 0, memoryOf(pid)?.ownBytes ?? 0))
    }
    const timer = setInterval(sample, SAMPLE_INTERVAL_MS)
    const result = await Promise.race([work(), nodes.died]).finally(() => clearInterval(timer))
    sample()
    const cpu = nodes.pids().map((pid) => (((cpuTimeUs(pid) ?? Number.NaN) - (before.get(pid) ?? 0)) / 1e6).toFixed(1))
    const memory = nodes.pids().map((pid) => mebibytes(peaks.get(pid) || null))
    console.log(`| ${[this.name, what, result, cpu.join(' / '), memory.join(' / ')].join(' | ')} |`)
  }

  /** Overwrites random keys until `work` completes. See `callDuring`. */
  async writeDuring(work: () => Promise<unknown>, rate?: number, p99MsMax?: number): Promise<string> {
    const put = () => this.store.put(...this.#entry(this.#random.below(this.options.keys)))
    const { text, p99Ms } = await callDuring(put, work, rate, p99MsMax)
    this.p99Ms = p99Ms
    return text
  }

  /** Keys are 32 hexadecimal digits. Values are random too, so that a backup cannot compress them away. */
  #entry(n: number): readonly [string, string] {
    const digits = hash('sha512', String(n), 'hex')
    const rank = this.options.sorted ? n.toString(16).padStart(8, '0') : ''
    return [rank + digits.slice(rank.length, 32), digits.slice(-VALUE_BYTES)]
  }
}

/**
 * Repeats `call` until `work` completes, and describes the latencies. With a `rate`, latency is measured from each call's
 * scheduled start. The benchmark exits with 1 if a call fails, or if the p99 exceeds `p99MsMax`.
 */
export async function callDuring(
  call: () => Promise<unknown>,
  work: () => Promise<unknown>,
  rate?: number,
  p99MsMax = Number.POSITIVE_INFINITY,
) {
  const pacer = rate === undefined ? null : new Pacer(rate)
  const latenciesMs: number[] = []
  const failures: unknown[] = []
  let isRunning = true
  const callers = closedLoop(CALLERS, async () => {
    const dueMs = (await pacer?.turn()) ?? performance.now()
    if (!isRunning) return false
    try {
      await call()
      latenciesMs.push(performance.now() - dueMs)
      return isRunning
    } catch (error) {
      failures.push(error)
      // Without a pacer, a caller whose connection is broken would never yield to the event loop.
      return isRunning && pacer !== null
    }
  })
  const seconds = await secondsOf(work).finally(() => {
    isRunning = false
    pacer?.stop()
  })
  const parts = [`${seconds.toFixed(1)} s`, `${Math.round(latenciesMs.length / seconds)} writes/s`]
  await callers
  const sorted = Float64Array.from(latenciesMs).sort()
  for (const [name, share] of Object.entries({ p50: 0.5, p99: 0.99, 'p99.9': 0.999, max: 1 }))
    parts.push(`${name} ${percentile(sorted, share).toFixed(1)} ms`)
  const p99Ms = percentile(sorted, 0.99)
  if (p99Ms > p99MsMax) {
    parts.push(`**p99 exceeds ${p99MsMax.toFixed(1)} ms**`)
    process.exitCode = 1
  }
  if (failures.length > 0) {
    parts.push(`${failures.length} calls failed (${failures[0]})`)
    process.exitCode = 1
  }
  return { text: parts.join(', '), p99Ms, calls: sorted.length, seconds }
}

export async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now()
  await work()
  return (performance.now() - startedMs) / 1_000
}
