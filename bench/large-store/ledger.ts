// Measures transfers in a ledger that already has a long history. The data stays on disk for the next run.

import { existsSync, readFileSync, statSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { Command } from 'commander'
import { connect } from '../../client/index.ts'
import { memoryOf } from '../../node/runtime/process-memory.ts'
import { cpuTimeUs } from '../../test/harness/cpu-time.ts'
import { listOf, number, wholeNumber } from '../../test/harness/option-values.ts'
import { mebibytes, tableBytes, tableFiles } from '../resource-usage.ts'
import { KEYS_PER_TRANSFER, transferOf } from './ledger-data.ts'
import { type Description, LedgerNodes, openLedger, PATIENT, type Shape, totalOf } from './ledger-nodes.ts'
import { outputOf } from './store.ts'
import { callDuring, secondsOf } from './trial.ts'

interface Options extends Shape {
  readonly systems: readonly string[]
  readonly rate: number
  readonly warmUpSeconds: number
  readonly peakSeconds: number
  readonly steadySeconds: number
  readonly kill?: boolean
}

const seconds = number(0, 86_400)
export const ledgerCommand = new Command('ledger')
  .description('measure transfers with two indexes; needs Linux')
  .argument('<directory>', 'where the ledger is created, or was created by an earlier run')
  .option('--systems <list>', 'decree, or the paths of built checkouts, which take turns', listOf(String), ['decree'])
  .option('--keys <number>', 'keys in a new ledger, three for each transfer', wholeNumber(0, 1e9), 10_000_000)
  .option('--nodes <number>', 'nodes of a new ledger', wholeNumber(1, 7), 1)
  .option('--ordered', 'give a new ledger ascending ids instead of random ones')
  .option('--grown', 'write the files of a new ledger one checkpoint at a time, with all their merges')
  .option('--rate <number>', 'transfers per second before the peak phase', wholeNumber(1, 1e6), 1_000)
  .option('--warm-up-seconds <number>', 'length of the warm-up', seconds, 15)
  .option('--peak-seconds <number>', 'length of the peak phase', seconds, 60)
  .option('--steady-seconds <number>', 'length of the steady phase; the default spans three checkpoints', seconds, 70)
  .option('--kill', 'finally kill the nodes, and measure their start-up again')
  .action(async (directory: string, options: Options) => {
    console.log('| system | measurement | result |\n|---|---|---|')
    const description = await openLedger(directory, options, ledgerCommand)
    for (const system of options.systems) await measure(system, directory, description, options)
  })

async function measure(
  system: string,
  directory: string,
  { addresses, hasOrderedIds }: Description,
  options: Options,
): Promise<void> {
  await using nodes = new LedgerNodes(addresses, directory, system)
  const report = (what: string, result: string) => console.log(`| ${system} | ${what} | ${result} |`)
  const start = async (what: string): Promise<void> => {
    const took = await secondsOf(() => nodes.startAll())
    const { cpuUs, memoryBytes } = usageOf(nodes)
    report(
      what,
      `${took.toFixed(1)} s, ${(cpuUs / 1e6).toFixed(1)} s of CPU time, ${mebibytes(memoryBytes)} MiB; ${await describeFiles(nodes)}`,
    )
  }
  await start('start-up')
  await using db = await connect({ servers: addresses, ...PATIENT })
  let total = await totalOf(db)
  // An interrupted run may have committed a transfer without all of the preceding ones.
  let next = total
  for (let n = total; n < next + 256; n += 1)
    if ((await db.get(`entry/${transferOf(n, hasOrderedIds).id}`)) !== null) next = n + 1
  const transfer = () => db.call('ledger.transfer', transferOf(next++, hasOrderedIds), PATIENT).then(() => (total += 1))
  const phases = [
    ['warm-up', options.warmUpSeconds, options.rate],
    ['steady', options.steadySeconds, options.rate],
    ['peak', options.peakSeconds],
  ] as const
  for (const [name, length, rate] of phases)
    if (length > 0)
      report(`${name}, from ${KEYS_PER_TRANSFER * total} keys`, await runPhase(nodes, transfer, length, rate))
  if (options.kill === true) {
    await nodes.killAll()
    await start('start-up after kill -9')
  }
  const stored = await totalOf(db)
  if (stored !== total) throw new Error(`The ledger has ${stored} transfers instead of ${total}.`)
  await nodes.shutDown()
}

async function runPhase(
  nodes: LedgerNodes,
  transfer: () => Promise<unknown>,
  length: number,
  rate?: number,
): Promise<string> {
  await nodes.longestPause()
  const before = usageOf(nodes)
  let peakBytes = 0
  const sampling = setInterval(() => (peakBytes = Math.max(peakBytes, memoryBytesOf(nodes))), 100)
  const calling = callDuring(transfer, () => pause(length * 1_000), rate)
  const { text, calls } = await Promise.race([calling, nodes.died]).finally(() => clearInterval(sampling))
  const after = usageOf(nodes)
  const each = (name: keyof typeof after, unit = 1, digits = 1) =>
    ((after[name] - before[name]) / calls / unit).toFixed(digits)
  const disk = `${each('writes')} disk writes of ${each('writtenBytes', 1_024)} KiB in total, ${each('readBytes', 1_024)} KiB read`
  return `${text}; for each transfer and node: ${each('cpuUs', 1, 0)} µs, ${disk}; ${mebibytes(peakBytes)} MiB, longest pause ${await nodes.longestPause()} ms`
}

function memoryBytesOf(nodes: LedgerNodes): number {
  return Math.max(...nodes.pids().map((pid) => memoryOf(pid)?.ownBytes ?? 0))
}

function directoryOf(nodes: LedgerNodes): string {
  return nodes.dataDirectory(nodes.addresses[0] ?? '')
}

/** The resources that an average node has used so far. The disk's counters include all other processes. */
function usageOf(nodes: LedgerNodes) {
  const pids = nodes.pids()
  const { dev } = statSync(directoryOf(nodes))
  const device = `/sys/dev/block/${dev >> 8}:${dev & 255}/stat`
  const counters = existsSync(device) ? readFileSync(device, 'utf8').trim().split(/ +/) : []
  const counter = (column: number) => Number(counters[column]) / pids.length
  return {
    cpuUs: pids.reduce((sum, pid) => sum + (cpuTimeUs(pid) ?? Number.NaN), 0) / pids.length,
    memoryBytes: memoryBytesOf(nodes),
    readBytes: 512 * counter(2),
    writes: counter(4),
    writtenBytes: 512 * counter(6),
  }
}

async function describeFiles(nodes: LedgerNodes): Promise<string> {
  const paths = tableFiles(directoryOf(nodes))
  const size = tableBytes(directoryOf(nodes))
  const cached = await outputOf('fincore', '--bytes', '--noheadings', '--output', 'RES', ...paths).then(
    (lines) => `${Math.round((100 * lines.split('\n').reduce((sum, line) => sum + Number(line), 0)) / size)}% cached`,
    () => 'install fincore to see how much is cached',
  )
  return `data ${mebibytes(size)} MiB, ${cached}`
}
