import { setTimeout as pause } from 'node:timers/promises'
import { transform } from 'esbuild'
import { administer } from '../client/admin.ts'
import { typeScriptOf } from '../client/cli/modules/typescript.ts'
import { type CallResult, connect, type Database, type ModuleOptions, type Result } from '../client/index.ts'
import { compileModule } from '../lang/index.ts'
import { closedLoop } from '../test/harness/callers/closed-loop.ts'
import type { Table } from '../test/harness/page.ts'
import { ratio, spreadOf } from '../test/harness/statistics.ts'
import type { DecreeSystem } from '../test/harness/systems/decree.ts'
import type { Options } from './options.ts'
import { type Column, type Findings, type ReportProgress, tableOf } from './report.ts'
import type { Stage } from './stage.ts'

const STATEMENTS = {
  write: `balance = get key("account", $from) ?? 1000000;
    if balance < $cents { abort "insufficient funds"; }
    put key("account", $from) balance - $cents;
    put key("account", $to) (get key("account", $to) ?? 1000000) + $cents;
    return balance - $cents;`,
  read: 'return (get key("account", $from) ?? 0) + (get key("account", $to) ?? 0) + $cents;',
}
const MODULES = 100
const HANDOFF_CALLERS = 4
/**
 * How long to keep the load running after a leader handoff. This lets the measurement capture any work that the new
 * leader defers.
 */
const AFTER_HANDOFF_MS = 300

const NOTES = [
  'Figures are medians, followed by the range. Ratios compare runs of the same round. db.run has `reads: false`.',
  `During each handoff and for ${AFTER_HANDOFF_MS} ms after it, ${HANDOFF_CALLERS} callers write. Calls by name choose among ` +
    'all modules, and their range includes the first calls of each program on each node.',
]

type Workload = keyof typeof STATEMENTS
type BenchCall = (args: { from: string; to: string; cents: number }) => Promise<CallResult | Result>

/** One way of calling a program, with one measurement per benchmark round. */
interface Series {
  readonly name: string
  readonly call: BenchCall
  readonly results: number[]
}

type Measured = Pick<Series, 'name' | 'results'>

/** Benchmarks the different ways to call a program. Also compares leader handoffs with and without deployed modules. */
export async function modules(stage: Stage, options: Options, say: ReportProgress): Promise<Findings> {
  const deployed = await stage.system('plain', ['--rotate', 'off'])
  const admin = administer(deployed.addresses)
  for (let n = 0; n < MODULES; n++) await admin.modules.deploy(sourceOf(n))
  const writes = await compareCalls(deployed, 'write', options, say)
  const reads = await compareCalls(deployed, 'read', options, say)
  say('leader handoffs')
  const handoffs = await compareHandoffs(await stage.system('plain', ['--rotate', 'off']), deployed, options)
  return { tables: [writes, reads, handoffs], notes: NOTES, failures: [] }
}

function sourceOf(n: number): string {
  const programs = Object.entries(STATEMENTS).map(
    ([name, body]) =>
      `export program ${name}(from: string, to: string, cents: int): int { ${body.replaceAll('$', '')} }`,
  )
  return [`module bank${n};`, ...programs].join('\n')
}

async function loadGenerated(): Promise<(db: Database, options?: ModuleOptions) => Record<Workload, BenchCall>> {
  const { code } = await transform(typeScriptOf(compileModule(sourceOf(0))), { loader: 'ts' })
  return (await import(`data:text/javascript,${encodeURIComponent(code)}`)).bank0
}

function byText(db: Database, workload: Workload): BenchCall {
  return (args) => db.run(STATEMENTS[workload], args, { reads: false })
}

async function compareCalls(
  system: DecreeSystem,
  workload: Workload,
  options: Options,
  say: ReportProgress,
): Promise<Table> {
  await using db = await connect(system.addresses)
  const bank = await loadGenerated()
  const series: readonly Series[] = [
    { name: 'db.run', call: byText(db, workload), results: [] },
    { name: 'generated code', call: bank(db)[workload], results: [] },
    { name: 'call by name', call: bank(db, { stored: true })[workload], results: [] },
  ]
  const run = (call: BenchCall, seconds: number) =>
    drive(call, Math.max(...options.callers), options.keys, pause(seconds * 1_000))
  for (const { call } of series) await run(call, options.warmUp)
  for (let round = 0; round < options.rounds; round++) {
    say(`${workload}, round ${round + 1}`)
    for (const { call, results } of alternateOrder(series, round))
      results.push((await run(call, options.seconds)).perSecond)
  }
  return comparison(workload, 'transactions/s', series)
}

async function compareHandoffs(
  empty: DecreeSystem,
  deployed: DecreeSystem,
  { rounds, keys, warmUp }: Options,
): Promise<Table> {
  await using emptyDb = await connect(empty.addresses)
  await using db = await connect(deployed.addresses)
  const byName: BenchCall = (args) => db.call(`bank${randomBelow(MODULES)}.write`, args)
  const series: readonly (Series & { readonly system: DecreeSystem })[] = [
    { name: '0 modules, db.run', system: empty, call: byText(emptyDb, 'write'), results: [] },
    { name: `${MODULES} modules, db.run`, system: deployed, call: byText(db, 'write'), results: [] },
    { name: `${MODULES} modules, call by name`, system: deployed, call: byName, results: [] },
  ]
  await drive(byText(emptyDb, 'write'), HANDOFF_CALLERS, keys, pause(warmUp * 1_000))
  for (let round = 0; round < 2 * rounds; round++) {
    for (const { system, call, results } of alternateOrder(series, round)) {
      const end = administer(system.addresses)
        .handOff()
        .then(() => pause(AFTER_HANDOFF_MS))
      results.push((await drive(call, HANDOFF_CALLERS, keys, end)).slowestMs)
    }
  }
  return comparison('change of leader', 'slowest call, ms', series)
}

/** Makes calls until `end` resolves. Throws if any call fails to commit. */
async function drive(call: BenchCall, callers: number, keys: number, end: Promise<void>) {
  const startMs = performance.now()
  let isRunning = true
  let count = 0
  let slowestMs = 0
  const load = closedLoop(callers, async () => {
    const sentMs = performance.now()
    const { status, value } = await call({ from: `u${randomBelow(keys)}`, to: `u${randomBelow(keys)}`, cents: 1 })
    if (status !== 'committed' || typeof value !== 'number') throw new Error(`a call ${status} with ${value}`)
    slowestMs = Math.max(slowestMs, performance.now() - sentMs)
    count += 1
    return isRunning
  })
  await Promise.race([load, end]).finally(() => {
    isRunning = false
  })
  await load
  return { perSecond: (count * 1_000) / (performance.now() - startMs), slowestMs }
}

/** Tabulates each series, and its ratio to the first. */
export function comparison(title: string, unit: string, series: readonly Measured[]): Table {
  const ratios = ({ results }: Measured) =>
    results.map((result, round) => ratio(result, series[0]?.results[round] ?? null))
  const columns: readonly Column<Measured>[] = [
    [title, ({ name }) => name],
    [unit, ({ results }) => formatSpread(results, 0)],
    ['ratio to the first row', (row) => formatSpread(ratios(row), 2)],
  ]
  return tableOf(1, columns, series)
}

function formatSpread(values: readonly (number | null)[], digits: number): string {
  const spread = spreadOf(values)
  if (spread === null) return '-'
  return `${spread.median.toFixed(digits)} (${spread.least.toFixed(digits)} to ${spread.most.toFixed(digits)})`
}

/** Reverses the order in every other round, so that gradual changes in machine speed affect all series equally. */
export function alternateOrder<T>(series: readonly T[], round: number): readonly T[] {
  return round % 2 === 0 ? series : series.toReversed()
}

export function randomBelow(bound: number): number {
  return Math.floor(Math.random() * bound)
}
