import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { administer } from '../client/admin.ts'
import { connect, type Database } from '../client/index.ts'
import { closedLoop } from '../test/harness/callers/closed-loop.ts'
import { projectRoot } from '../test/support/commands.ts'
import { alternateOrder, comparison, randomBelow } from './modules.ts'
import type { Options } from './options.ts'
import type { Findings, ReportProgress } from './report.ts'
import type { Stage } from './stage.ts'

const FUNDS = 1_000_000_000_000
const CENTS = 1_500
const OPENING_CALLERS = 64

const NOTES = [
  'Figures are medians, followed by the range. Ratios compare runs of the same round. Each module has its own cluster.',
  'The minimal transfer has ordered ids, and writes 3 keys. The example has random ids, and writes 5 keys, or 12 with a fee and a conversion.',
]

/** Compares the transfers of docs/examples/ledger with the minimal transfer of the benchmark `applications`. */
export async function exampleLedger(stage: Stage, options: Options, say: ReportProgress): Promise<Findings> {
  await using minimal = await deploy(stage, 'bench/applications/ledger.decree')
  await using example = await deploy(stage, 'docs/examples/ledger/ledger.decree')
  const accounts = Math.max(2, options.keys)
  say('opening accounts')
  await openAccounts(minimal, example, accounts)
  const pair = () => {
    const source = randomBelow(accounts)
    return { source, target: (source + 1 + randomBelow(accounts - 1)) % accounts }
  }
  let id = 0
  const payMinimal = async () => {
    const { value } = await minimal.call('ledger.transfer', { id: id++, ...pair(), cents: CENTS })
    if (typeof value !== 'number') throw new Error(`a minimal transfer returned ${value}`)
  }
  const payExample = (currency: string) => async () => {
    const { source, target } = pair()
    const request = {
      id: randomUUID(),
      at: Date.now(),
      source: `EUR${source}`,
      target: currency + target,
      amount: CENTS,
    }
    const { value } = await example.call('ledger.transfer', { request })
    if ((value as { status?: unknown } | null)?.status !== 'posted')
      throw new Error(`a transfer returned ${JSON.stringify(value)}`)
  }
  const series = [
    { name: 'minimal', pay: payMinimal, results: [] as number[] },
    { name: 'example', pay: payExample('EUR'), results: [] as number[] },
    { name: 'example, fee and conversion', pay: payExample('USD'), results: [] as number[] },
  ]
  const callers = Math.max(...options.callers)
  for (const { pay } of series) await rateOf(pay, callers, options.warmUp)
  for (let round = 0; round < options.rounds; round++) {
    say(`round ${round + 1}`)
    for (const { pay, results } of alternateOrder(series, round))
      results.push(await rateOf(pay, callers, options.seconds))
  }
  return { tables: [comparison('transfer', 'transfers/s', series)], notes: NOTES, failures: [] }
}

async function deploy(stage: Stage, path: string): Promise<Database> {
  const { addresses } = await stage.system('plain', ['--rotate', 'off'])
  await administer(addresses).modules.deploy(readFileSync(join(projectRoot(), path), 'utf8'))
  return connect(addresses)
}

/** Only the accounts in USD pay a fee. */
async function openAccounts(minimal: Database, example: Database, count: number): Promise<void> {
  const open = (id: string, currency: string, feeRate = 0) =>
    example.call('ledger.openAccount', { id, terms: { currency, overdraft: FUNDS, feeRate } })
  await Promise.all([open('fees:EUR', 'EUR'), open('fx:EUR', 'EUR'), open('fx:USD', 'USD')])
  await example.call('ledger.setRate', { base: 'EUR', quote: 'USD', billionths: 1_087_654_321 })
  let next = 0
  await closedLoop(OPENING_CALLERS, async () => {
    const id = next++
    if (id >= count) return false
    await minimal.run('put key("account", $id) {id: $id, balance: $funds};', { id, funds: FUNDS })
    await Promise.all([open(`EUR${id}`, 'EUR'), open(`USD${id}`, 'USD', 9_000_000)])
    return true
  })
}

async function rateOf(pay: () => Promise<void>, callers: number, seconds: number): Promise<number> {
  const startMs = performance.now()
  let count = 0
  await closedLoop(callers, async () => {
    await pay()
    count += 1
    return performance.now() - startMs < seconds * 1_000
  })
  return (count * 1_000) / (performance.now() - startMs)
}
