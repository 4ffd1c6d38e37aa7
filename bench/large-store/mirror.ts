// Measures the first copy of a large ledger into PostgreSQL, and the copy's lag while the ledger takes transfers.

import { setTimeout as pause } from 'node:timers/promises'
import { Command } from 'commander'
import { connect } from '../../client/index.ts'
import { number, wholeNumber } from '../../test/harness/option-values.ts'
import { connectSql } from '../../test/mirror/mirrors.ts'
import { PostgresServer } from '../../test/support/postgres-server.ts'
import { waitFor } from '../../test/support/wait.ts'
import { mebibytes } from '../resource-usage.ts'
import { ClientCommands } from './client-commands.ts'
import { transferOf } from './ledger-data.ts'
import { LedgerNodes, openLedger, PATIENT, totalOf } from './ledger-nodes.ts'
import { WAIT_MS_MAX } from './store.ts'
import { callDuring, secondsOf } from './trial.ts'

const SAMPLE_INTERVAL_MS = 50

interface Options {
  readonly keys: number
  readonly rate: number
  readonly seconds: number
}

export const mirrorCommand = new Command('mirror')
  .description('mirror a ledger into PostgreSQL while it takes transfers; needs Linux')
  .argument('<directory>', 'where the ledger is created, or was created by an earlier run')
  .option('--keys <number>', 'keys in a new ledger', wholeNumber(3, 1e9), 10_000_000)
  .option('--rate <number>', 'transfers per second', wholeNumber(1, 1e6), 1_000)
  .option('--seconds <number>', 'how long to measure the lag', number(1, 86_400), 60)
  .action(measure)

async function measure(directory: string, { keys, rate, seconds }: Options): Promise<void> {
  const { addresses, hasOrderedIds } = await openLedger(directory, { keys, nodes: 1 }, mirrorCommand)
  await using postgres = await PostgresServer.start()
  await using sql = await connectSql(postgres)
  await using nodes = new LedgerNodes(addresses, directory)
  await nodes.startAll()
  await using commands = new ClientCommands()
  await using db = await connect({ servers: addresses, ...PATIENT })
  const numberFrom = async (query: string) => Number((await sql.query({ text: query, rowMode: 'array' })).rows[0]?.[0])
  const lagMs = () => numberFrom('SELECT 1000 * extract(epoch FROM now() - current_at) FROM ledger._status')
  const mirror = (...options: string[]) =>
    commands.start(['--server-ip', addresses.join(), 'mirror', 'ledger', postgres.url(), ...options])
  const print = (step: string, result: string) =>
    console.log(`| ${step} | ${result} | ${mebibytes(commands.takePeakBytes())} |`)
  let total = await totalOf(db)
  const transfer = () => db.call('ledger.transfer', transferOf(total++, hasOrderedIds), PATIENT)
  console.log('| step | result | memory of the mirror, MiB |\n|---|---|--:|')

  const took = await secondsOf(() => mirror('--once', '--schema', 'idle').output)
  const records = await numberFrom('SELECT count(*) + (SELECT count(*) FROM idle.account) FROM idle.entry')
  const size = mebibytes(await numberFrom('SELECT pg_database_size(current_database())'))
  print(
    'first copy',
    `${records} records in ${took.toFixed(0)} s, ${Math.round(records / took)} per second, ${size} MiB in PostgreSQL`,
  )
  await sql.query('DROP SCHEMA idle CASCADE')

  const running = mirror()
  const until = (check: () => Promise<boolean>) =>
    Promise.race([waitFor('the copy', check, WAIT_MS_MAX), running.output])
  const loaded = await callDuring(
    transfer,
    () => until(async () => (await lagMs()) > 0 && (await lagMs()) < 1_000),
    rate,
  )
  print('first copy during transfers', loaded.text)

  const lags: number[] = []
  const sample = async () => {
    for (const endMs = performance.now() + seconds * 1_000; performance.now() < endMs; await pause(SAMPLE_INTERVAL_MS))
      lags.push(Math.round(await lagMs()))
  }
  const { text } = await callDuring(transfer, sample, rate)
  lags.sort((a, b) => a - b)
  const [median, p99] = [0.5, 0.99].map((share) => lags[Math.floor(share * lags.length)])
  print('following', `lag: p50 ${median} ms, p99 ${p99} ms, max ${lags.at(-1)} ms; transfers: ${text}`)

  await until(async () => (await numberFrom('SELECT revision FROM ledger._status')) >= (await db.revision()))
  const entries = await numberFrom('SELECT count(*) FROM ledger.entry')
  const balances = await numberFrom('SELECT sum(balance) FROM ledger.account')
  if (entries !== total || balances !== 0)
    throw new Error(`The copy has ${entries} of ${total} transfers, and its balances add up to ${balances}.`)
  await running.stop()
}
