import { setTimeout as pause } from 'node:timers/promises'
import type { Table } from '../../test/harness/page.ts'
import { difference, ratio } from '../../test/harness/statistics.ts'
import { projectRoot } from '../../test/support/commands.ts'
import type { Options } from '../options.ts'
import type { Findings, ReportProgress } from '../report.ts'
import { mebibytes } from '../resource-usage.ts'
import type { Stage } from '../stage.ts'
import { startBackground } from './background.ts'
import { checkConsistency, checkEqual, checkLedger } from './checks.ts'
import { deskRows, inputs, ledgerRows, type Mix, type Scale, tpccRows } from './data.ts'
import { type Database, startDecree, startPostgres } from './databases.ts'
import { startNetwork } from './network.ts'
import { type Application, type Client, type Phase, Phases, serversUs, settledUs, startApplication } from './phases.ts'
import { format, phaseTable, ratesOf, type Series } from './tables.ts'

/** The transactions whose results are compared, and their number. */
const COMPARED: Readonly<Record<Phase, readonly [Mix, number]>> = {
  transfer: [{ hotPercent: 50, firstId: 0 }, 100],
  read: ['read', 20],
  tpcc: ['tpcc', 300],
  page: ['page', 20],
  mixed: ['write', 5],
}

/** Benchmarks application transactions. The method is described in bench/results/applications.md. */
export async function applications(stage: Stage, options: Options, say: ReportProgress): Promise<Findings> {
  const { phases, hot } = options
  const network = await startNetwork(stage, options.roundTrip)
  const { roundTripMs } = await network.observe(pause(1_000, {}))
  const notes = [
    `A round trip between idle processes takes ${format(roundTripMs, 2)} ms.`,
    'CPU times are means over all rounds, and the other figures are medians.',
  ]
  const databases = await startDatabases(stage, options)
  const tables = [await load(databases, options, say)]
  const all = await startApplications(stage, databases, options)
  const applicationsOf = (database: Database) => all.filter((each) => each.database === database)
  const comparable = databases
    .map((database) => applicationsOf(database).flatMap(({ client, target }) => (target.usesBatches ? [] : client)))
    .filter((clients) => clients.length > 0)
  if (comparable.length > 1) {
    say('comparing results')
    for (const phase of phases) await compareResults(comparable, ...COMPARED[phase], options)
    notes.push('All databases returned the same results.')
  }

  const runner = new Phases(stage, all, network, options, say)
  const transfers: (readonly Series[])[] = []
  for (const phase of phases) {
    const results = await runner.run(phase)
    for (const { title, series } of results) tables.push(phaseTable(title, series))
    if (phase === 'transfer') transfers.push(...results.map(({ series }) => series))
  }
  for (const database of databases) {
    say(`checking ${database.name}`)
    notes.push(...(await checkTotals(applicationsOf(database), options)))
  }
  const lines = transfers[0]?.map(({ name }, n) => ({
    name,
    rates: transfers.map((series) => (series[n] && ratesOf(series[n])?.median) ?? Number.NaN),
  }))
  return { tables, notes, failures: [], ...(lines && { contention: { hotPercents: hot, lines } }) }
}

async function startDatabases(stage: Stage, options: Options): Promise<readonly Database[]> {
  const { systems, checkout, nodes } = options
  const databases: Database[] = []
  const has = (prefix: string) => systems.some((name) => name.startsWith(prefix))
  if (has('decree')) databases.push(await startDecree(stage, 'decree', projectRoot(), nodes))
  if (checkout !== undefined) databases.push(await startDecree(stage, 'checkout', checkout, nodes))
  if (has('pg')) databases.push(await startPostgres(stage, options))
  return databases
}

async function startApplications(stage: Stage, databases: readonly Database[], options: Options) {
  const all: Application[] = []
  for (const database of databases)
    for (const [name, target] of database.targets) {
      if (name !== 'checkout' && !options.systems.some((system) => system === name)) continue
      const hasBackground = options.background !== undefined && 'servers' in target && !target.usesBatches
      const describeBackground = hasBackground ? await startBackground(stage, target.servers, options) : null
      const client = await startApplication(stage, { database, target })
      all.push({ name, database, target, describeBackground, client })
    }
  return all
}

async function load(databases: readonly Database[], options: Options, say: ReportProgress): Promise<Table> {
  function* data() {
    const has = (...wanted: readonly Phase[]) => options.phases.some((phase) => wanted.includes(phase))
    if (has('transfer', 'read')) yield* ledgerRows()
    if (has('page', 'mixed')) yield* deskRows(options)
    if (has('tpcc')) yield* tpccRows(options)
  }
  const rows: string[][] = []
  for (const database of databases) {
    const startUs = serversUs(database)
    const startMs = performance.now()
    await database.load(data())
    const seconds = format((performance.now() - startMs) / 1_000, 1)
    const cpuSeconds = format(ratio(difference(startUs, await settledUs(database)), 1e6), 1)
    say(`loaded ${database.name} in ${seconds} s, with ${cpuSeconds} s of CPU time`)
    rows.push([database.name, seconds, cpuSeconds, mebibytes(database.storedBytes())])
  }
  return { labels: 1, heads: ['loading', 'seconds', 'servers CPU s', 'MiB on disk'], rows }
}

/** Runs the same transactions one at a time on every database. The clients of a database take turns. */
async function compareResults(
  databases: readonly (readonly Client[])[],
  mix: Mix,
  count: number,
  scale: Scale,
): Promise<void> {
  const next = inputs(mix, scale, 0)
  for (let n = 0; n < count; n++) {
    const call = next()
    checkEqual(await Promise.all(databases.map((clients) => clients[n % clients.length]?.('call', call))))
  }
}

/** Takes all applications of one database, and returns a note for each check that has passed. */
async function checkTotals(all: readonly Application[], options: Options): Promise<readonly string[]> {
  const [first] = all
  if (first === undefined) return []
  const acknowledged = await Promise.all(all.map(({ client }) => client('acknowledged')))
  const notes: string[] = []
  if (options.phases.includes('transfer')) {
    const ledger = await first.client('ledger')
    checkLedger(ledger, acknowledged)
    notes.push(`the balances add up, and all ${ledger.entries} transfers are stored`)
  }
  if (options.phases.includes('tpcc')) {
    checkConsistency(await first.client('districts'), acknowledged, options)
    notes.push("TPC-C's consistency conditions 1 to 4 hold")
  }
  return notes.map((note) => `${first.database.name}: ${note}.`)
}
