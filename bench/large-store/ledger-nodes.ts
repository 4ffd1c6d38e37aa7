// Creates a ledger's data directories, and runs its nodes.

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { Command } from 'commander'
import { administer } from '../../client/admin.ts'
import type { Database } from '../../client/index.ts'
import { diskSpaceAt } from '../../node/store/directory/space.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../../test/support/cluster.ts'
import { projectRoot } from '../../test/support/commands.ts'
import { leaderOf, statusOf } from '../../test/support/status.ts'
import { waitFor } from '../../test/support/wait.ts'
import { mebibytes } from '../resource-usage.ts'
import { KEYS_PER_TRANSFER, LEDGER_MODULE, writeHistory } from './ledger-data.ts'
import { WAIT_MS_MAX } from './store.ts'
import { secondsOf } from './trial.ts'

const DISK_BYTES_PER_KEY = 120
export const PATIENT = { timeoutMs: 120_000 }
/** Runs inside each node. On SIGUSR2, it prints the longest pause of the event loop since the previous signal. */
const PAUSE_PROBE = `data:text/javascript,${encodeURIComponent(`
  import { monitorEventLoopDelay } from 'node:perf_hooks'
  const delays = monitorEventLoopDelay()
  delays.enable()
  process.on('SIGUSR2', () => (console.log('longest pause', Math.round(delays.max / 1e6)), delays.reset()))`).replaceAll(
  "'",
  '%27',
)}`

export interface Shape {
  readonly keys: number
  readonly nodes: number
  readonly ordered?: boolean
  readonly grown?: boolean
}

/** The content of `ledger.json`, which is written once the ledger is complete. */
export interface Description {
  readonly addresses: readonly string[]
  readonly hasOrderedIds: boolean
}

export class LedgerNodes extends ProcessCluster {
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

/** Creates the ledger unless an earlier run has done so. `command` reports a directory that cannot be used. */
export async function openLedger(directory: string, shape: Shape, command: Command): Promise<Description> {
  const path = join(directory, 'ledger.json')
  if (!existsSync(path)) writeFileSync(path, JSON.stringify(await create(directory, shape, command)))
  return JSON.parse(readFileSync(path, 'utf8'))
}

async function create(directory: string, options: Shape, command: Command): Promise<Description> {
  if (mkdirSync(directory, { recursive: true }) === undefined)
    command.error(`${directory} exists, but contains no complete ledger.`)
  const neededBytes = options.nodes * options.keys * DISK_BYTES_PER_KEY
  if (diskSpaceAt(directory).freeBytes < neededBytes)
    command.error(`The ledger needs ${mebibytes(neededBytes)} MiB of free disk space.`)
  const addresses = await freeAddresses(options.nodes)
  const hasOrderedIds = options.ordered === true
  await using nodes = new LedgerNodes(addresses, directory)
  await nodes.startAll()
  await administer(addresses).modules.deploy(LEDGER_MODULE)
  await nodes.shutDown()
  const history = {
    transfers: Math.floor(options.keys / KEYS_PER_TRANSFER),
    hasOrderedIds,
    isGrown: options.grown === true,
  }
  for (const address of addresses) {
    const took = await secondsOf(() => writeHistory(nodes.dataDirectory(address), history))
    console.error(`wrote ${history.transfers} transfers in ${took.toFixed(0)} s`)
  }
  return { addresses, hasOrderedIds }
}

export async function totalOf(db: Database): Promise<number> {
  return Number(await db.get('total', PATIENT))
}
