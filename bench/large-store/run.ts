// Measures the operations that move all the data of a large store, and the latency of its clients, beside etcd.

import { setTimeout as pause } from 'node:timers/promises'
import { Command } from 'commander'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { listOf, number, oneOf, wholeNumber } from '../../test/harness/option-values.ts'
import { etcdVersion } from '../../test/harness/systems/etcd.ts'
import { projectRoot } from '../../test/support/commands.ts'
import { stopSignal, unlessStopped } from '../../test/support/stop-signal.ts'
import { archiveCommand } from './archive.ts'
import { bulkCommand } from './bulk.ts'
import { DecreeStore } from './decree.ts'
import { drillCommand } from './drill.ts'
import { EtcdStore } from './etcd.ts'
import { ledgerCommand } from './ledger.ts'
import { mirrorCommand } from './mirror.ts'
import { PHASES, timed } from './phases.ts'
import { reportsCommand } from './reports.ts'
import type { Store } from './store.ts'
import { HEADER, Trial, type TrialOptions } from './trial.ts'

interface Options extends TrialOptions {
  readonly systems: readonly string[]
  readonly phases: readonly string[]
  readonly restSeconds: number
}

const names = Object.keys(PHASES)
const count = wholeNumber(1, 1e8)
const seconds = number(0, 3_600)
const command = new Command('npm run bench -- large-store')
  .option('--systems <list>', 'decree, etcd, or the path of another built checkout', listOf(String), ['decree', 'etcd'])
  .option('--phases <list>', 'what to measure', listOf(oneOf(names)), names)
  .option('--keys <number>', 'keys in the store', count, 1_000_000)
  .option('--sorted', 'fill the store in key order, which is faster')
  .option('--migrate-keys <number>', 'additional keys to load, migrate and delete', count, 300_000)
  .option('--index-keys <number>', 'additional records to index', count, 1_000_000)
  .option('--steady-seconds <number>', 'length of the steady phase; the default spans two checkpoints', seconds, 220)
  .option('--peak-seconds <number>', 'length of the peak phase', seconds, 30)
  .option('--quiet-seconds <number>', 'how long the load runs alone before each busy phase', seconds, 15)
  .option('--rest-seconds <number>', 'pause before each phase', seconds, 5)
  .enablePositionalOptions()
  .addCommand(ledgerCommand)
  .addCommand(drillCommand)
  .addCommand(mirrorCommand)
  .addCommand(reportsCommand)
  .addCommand(archiveCommand)
  .addCommand(bulkCommand)
  .action(compare)

const stores: Store[] = []

async function measure(system: string, options: Options): Promise<void> {
  const create = async () => {
    const addresses = await freeAddresses(3)
    const checkout = system === 'decree' ? projectRoot() : system
    const store = system === 'etcd' ? new EtcdStore(addresses) : new DecreeStore(addresses, checkout)
    stores.push(store)
    return store
  }
  const trial = new Trial(system, options, await create(), create)
  await Promise.race([trial.store.start(), trial.store.nodes.died])
  await trial.measure(`fill with ${options.keys} keys`, () => timed(() => trial.store.load(trial.entries())))
  for (const [name, phase] of Object.entries(PHASES)) {
    if (!options.phases.includes(name)) continue
    await Promise.race([trial.store.catchUp(), trial.store.nodes.died])
    await pause(options.restSeconds * 1_000)
    await phase(trial)
  }
}

async function compare(options: Options): Promise<void> {
  if (options.systems.includes('etcd') && etcdVersion() === null)
    command.error('etcd is not installed (Debian: apt-get install etcd-server etcd-client). Try --systems decree.')
  const stop = stopSignal()
  console.log(HEADER)
  for (const system of options.systems)
    await unlessStopped(stop, measure(system, options)).finally(() =>
      Promise.all(stores.splice(0).map((store) => store.stop())),
    )
}

await command.parseAsync()
