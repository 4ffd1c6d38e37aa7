// Measures transfers in a ledger that already has a long history. The data stays on disk for the next run.

import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { Command } from 'commander'
import { administer } from '../../client/admin.ts'
import { connect, type Database } from '../../client/index.ts'
import { memoryOf } from '../../node/runtime/process-memory.ts'
import { diskSpaceAt } from '../../node/store/directory/directory.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { cpuTimeUs } from '../../test/harness/cpu-time.ts'
import { listOf, number, wholeNumber } from '../../test/harness/option-values.ts'
import { ProcessCluster } from '../../test/support/cluster.ts'
import { projectRoot } from '../../test/support/commands.ts'
import { leaderOf, statusOf } from '../../test/support/status.ts'
import { waitFor } from '../../test/support/wait.ts'
import { mebibytes } from '../resource-usage.ts'
import { KEYS_PER_TRANSFER, LEDGER_MODULE, transferOf, writeHistory } from './ledger-data.ts'
import { outputOf, WAIT_MS_MAX } from './store.ts'
import { callDuring, secondsOf } from './trial.ts'

const DISK_BYTES_PER_KEY = 340
const PATIENT = { timeoutMs: 120_000 }
/** Runs inside each node. On SIGUSR2, it prints the longest pause of the event loop since the previous signal. */
const PAUSE_PROBE = `data:text/javascript,${encodeURIComponent(`
  import { monitorEventLoopDelay } from 'node:perf_hooks'
  const delays = monitorEventLoopDelay()
  delays.enable()
  process.on('SIGUSR2', () => (console.log('longest pause', Math.round(delays.max / 1e6)), delays.reset()))`).replaceAll(
  "'",
  '%27',
)}`

interface Options {
  readonly systems: readonly string[]
  readonly keys: number
  readonly nodes: number
  readonly ordered?: boolean
  readonly rate: number
  readonly warmUpSeconds: number
  readonly peakSeconds: number
  readonly steadySeconds: number
  readonly kill?: boolean
}

/** The content of `ledger.json`, which is written once the ledger is complete. */
interface Description {
  readonly addresses: readonly string[]
  readonly hasOrderedIds: boolean
}

const seconds = number(0, 86_400)
export const ledgerCommand = new Command('ledger')
  .description('measure transfers with two indexes; needs Linux')
  .argument('<directory>', 'where the ledger is created, or was created by an earlier run')
  .option('--systems <list>', 'decree, or the paths of built checkouts, which take turns', listOf(String), ['decree'])
  .option('--keys <number>', 'keys in a new ledger, three for each transfer', wholeNumber(0, 1e9), 10_000_000)
  .option('--nodes <number>', 'nodes of a new ledger', wholeNumber(1, 7), 1)
  .option('--ordered', 'give a new ledger ascending ids instead of random ones')
  .option('--rate <number>', 'transfers per second before the peak phase', wholeNumber(1, 1e6), 1_000)
  .option('--warm-up-seconds <number>', 'length of the warm-up', seconds, 15)
  .option('--peak-seconds <number>', 'length of the peak phase', seconds, 60)
  .option('--steady-seconds <number>', 'length of the steady phase; the default spans three checkpoints', seconds, 70)
  .option('--kill', 'finally kill the nodes, and measure their start-up again')
  .action(async (directory: string, options: Options) => {
    const path = join(directory, 'ledger.json')
    console.log('| system | measurement | result |\n|---|---|---|')
    if (!existsSync(path)) writeFileSync(path, JSON.stringify(await create(directory, options)))
    for (const system of options.systems)
      await measure(system, directory, JSON.parse(readFileSync(path, 'utf8')), options)
  })

class LedgerNodes extends ProcessCluster {
  readonly #directory: string
  readonly #server: string

  constructor(addresses: readonly string[], directory: string, system = 'decree') {
    super(addresses, () => ({
      prefix: ['env', `NODE_OPTIONS=${process.env.NODE_OPTIONS ?? ''} --import=${PAUSE_PROBE}`],
      options: [],
    }))
    this.#directory = directory
    this.#server = resolve(system === 'decree' ? projectRoot() : system, 'dist/node/main.js')
  }

  override dataDirectory(address: string): string {
    return resolve(this.#directory, String(this.addresses.indexOf(address)))
  }

  async startAll(): Promise<void> {
    for (const address of this.addresses) this.start(address, { server: this.#server })
    const statuses = () => Promise.all(this.addresses.map((address) => statusOf(address, false)))
    await Promise.race([waitFor('the nodes to start', statuses, WAIT_MS_MAX), this.died])
    await leaderOf(this.addresses)
  }

  async shutDown(): Promise<void> {
    await Promise.all(this.addresses.map((address) => this.kill(address, 'SIGTERM')))
  }

  /** The longest pause of any node since the previous call, in ms. */
  async longestPause(): Promise<number> {
    const pauses = this.addresses.map((address) => {
      const { length } = this.output(address)
      this.signal(address, 'SIGUSR2')
      return waitFor('the probe', () => /longest pause (\d+)\n/.exec(this.output(address).slice(length))?.[1])
    })
    return Math.max(...(await Promise.all(pauses)).map(Number))
  }
}

async function create(directory: string, options: Options): Promise<Description> {
  if (mkdirSync(directory, { recursive: true }) === undefined)
    ledgerCommand.error(`${directory} exists, but contains no complete ledger.`)
  const neededBytes = options.nodes * options.keys * DISK_BYTES_PER_KEY
  if (diskSpaceAt(directory).freeBytes < neededBytes)
    ledgerCommand.error(`The ledger needs ${mebibytes(neededBytes)} MiB of free disk space.`)
  const [addresses, hasOrderedIds] = [await freeAddresses(options.nodes), options.ordered === true]
  await using nodes = new LedgerNodes(addresses, directory)
  await nodes.startAll()
  await administer(addresses).modules.deploy(LEDGER_MODULE)
  await nodes.shutDown()
  const history = { transfers: Math.floor(options.keys / KEYS_PER_TRANSFER), hasOrderedIds }
  for (const address of addresses) {
    const took = await secondsOf(() => writeHistory(nodes.dataDirectory(address), history))
    console.log(`| | writing ${history.transfers} transfers | ${took.toFixed(0)} s |`)
  }
  return { addresses, hasOrderedIds }
}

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
      `${took.toFixed(1)} s, ${(cpuUs / 1e6).toFixed(1)} s of CPU time, ${mebibytes(memoryBytes)} MiB; ${await describeFile(nodes)}`,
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

async function totalOf(db: Database): Promise<number> {
  return Number(await db.get('total', PATIENT))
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

function dataFileOf(nodes: LedgerNodes): string {
  return join(nodes.dataDirectory(nodes.addresses[0] ?? ''), 'data.mdb')
}

/** The resources that an average node has used so far. The disk's counters include all other processes. */
function usageOf(nodes: LedgerNodes) {
  const [pids, { dev }] = [nodes.pids(), statSync(dataFileOf(nodes))]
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

async function describeFile(nodes: LedgerNodes): Promise<string> {
  const path = dataFileOf(nodes)
  const { size } = statSync(path)
  const cached = await outputOf('fincore', '--bytes', '--noheadings', '--output', 'RES', path).then(
    (bytes) => `${Math.round((100 * Number(bytes)) / size)}% cached`,
    () => 'install fincore to see how much is cached',
  )
  return `data file ${mebibytes(size)} MiB, ${cached}`
}
