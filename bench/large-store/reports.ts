// Compares the CPU time of SQL reports on the mirror's views with that on ordinary tables with the same records.

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { Command } from 'commander'
import type { Client } from 'pg'
import { wholeNumber } from '../../test/harness/option-values.ts'
import { spreadOf } from '../../test/harness/statistics.ts'
import { connectSql } from '../../test/mirror/mirrors.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../../test/support/cluster.ts'
import { PostgresServer } from '../../test/support/postgres-server.ts'
import { ClientCommands } from './client-commands.ts'
import { BANK_MODULE, ordinaryTables, REPORTS, type Report, type Size, TABLES } from './report-data.ts'
import { secondsOf } from './trial.ts'

/** Autovacuum is off, so the copy has only the statistics that the mirror has requested. */
const SETTINGS = `jit = off
max_parallel_workers_per_gather = 0
autovacuum = off
shared_buffers = 512MB
timezone = 'UTC'`
/** A faster query is repeated for about this long, because the kernel updates the CPU time only at intervals. */
const MEASUREMENT_MS_MIN = 100
const ORDINARY = 'public'
const MIRROR = 'bank'

interface Options extends Size {
  readonly rounds: number
  readonly archived?: true
  readonly plans?: true
  readonly postgresBin?: string
}

export const reportsCommand = new Command('reports')
  .description("compare SQL reports on the mirror's views and on ordinary tables; needs Linux")
  .option('--transfers <number>', 'transfers in one year', wholeNumber(1_000, 1e8), 300_000)
  .option('--accounts <number>', 'accounts', wholeNumber(1, 1e8), 20_000)
  .option('--documents <number>', 'records of 4 KB', wholeNumber(1, 1e7), 3_000)
  .option('--rounds <number>', 'measurements of each report on each side', wholeNumber(1, 1_000), 9)
  .option('--archived', 'archive all transfers first')
  .option('--plans', 'print the query plans to standard error')
  .option('--postgres-bin <directory>', "the directory of PostgreSQL's programs (default: the newest installed)")
  .action(measure)

async function measure(options: Options): Promise<void> {
  await using postgres = await PostgresServer.start(SETTINGS, undefined, options.postgresBin)
  postgres.query(ordinaryTables(options))
  const version = postgres.query('SHOW server_version')
  console.log(`PostgreSQL ${version}, ${options.transfers} transfers, ${options.accounts} accounts.`)
  await copyThroughDecree(postgres, options)
  // This replaces autovacuum on both sides. It collects no statistics about columns.
  postgres.query('VACUUM')
  await using sql = await connectSql(postgres)
  await printDiskSpace(sql)
  console.log('\n| report | ordinary, ms of CPU time | mirror, ms of CPU time | ratio |\n|---|--:|--:|--:|')
  for (const report of REPORTS) await compare(sql, report, options)
}

/** Imports the ordinary tables into a temporary node, and mirrors them back. */
async function copyThroughDecree(postgres: PostgresServer, options: Options): Promise<void> {
  await using nodes = await ProcessCluster.start(1, STABLE_LEADER_OPTIONS)
  await using commands = new ClientCommands()
  const client = (...args: string[]) =>
    commands.start(['--server-ip', nodes.addresses.join(), '--timeout', '60s', ...args]).output
  const module = join(nodes.directory, 'bank.decree')
  writeFileSync(module, BANK_MODULE)
  for (const table of TABLES) {
    const file = join(nodes.directory, `${table}.csv`)
    postgres.query(`\\copy ${table} TO '${file}' (FORMAT csv, HEADER)`)
    await client('import', file, '--format', 'postgres-csv', '--module', module, '--as', table)
  }
  const mirror = async (step: string, records: number, ...args: string[]) => {
    const seconds = await secondsOf(() => client('mirror', module, postgres.url(), '--once', ...args))
    console.log(`${step}: ${records} records in ${seconds.toFixed(1)} s, ${Math.round(records / seconds)} per second.`)
  }
  await mirror('First copy', options.transfers + options.accounts + options.documents)
  if (!options.archived) return
  await mirror('Archiving', options.transfers, '--archive', 'transfer', '--by', 'at', '--older-than', '1d')
  const archived = Number(postgres.query(`SELECT count(*) FROM ${MIRROR}._archive_transfer`))
  if (archived !== options.transfers) throw new Error(`${archived} of ${options.transfers} transfers were archived.`)
}

async function printDiskSpace(sql: Client): Promise<void> {
  const mebibytes = (bytes: string) => `round(sum(${bytes}) / 1024 ^ 2::numeric, 1)`
  const { rows } = await sql.query({
    text: `SELECT CASE nspname WHEN $1 THEN 'ordinary' ELSE 'mirror' END, coalesce(name, '**all**'),
        ${mebibytes('pg_table_size(c.oid)')}, ${mebibytes('pg_indexes_size(c.oid)')},
        ${mebibytes('pg_total_relation_size(c.oid)')}
      FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace,
        LATERAL (SELECT CASE WHEN relname ~ $3 THEN '\`' || relname || '\`' ELSE 'other tables' END AS name) names
      WHERE nspname IN ($1, $2) AND relkind = 'r' GROUP BY nspname, ROLLUP (name) ORDER BY nspname = $2, name`,
    values: [ORDINARY, MIRROR, TABLES.join('|')],
    rowMode: 'array',
  })
  console.log('\n| side | table | rows, MiB | indexes, MiB | total, MiB |\n|---|---|--:|--:|--:|')
  for (const row of rows) console.log(`| ${row.join(' | ')} |`)
}

async function compare(sql: Client, { name, query, indexed }: Report, options: Options): Promise<void> {
  if (indexed !== undefined)
    for (const table of [`${ORDINARY}.transfer`, `${MIRROR}._typed_transfer`])
      await sql.query(`CREATE INDEX ON ${table} (${indexed})`)
  const ordinary = await warmUp(sql, ORDINARY, query)
  const mirror = await warmUp(sql, MIRROR, query)
  if (options.plans) console.error(`${name}\n${ordinary.plan}\n\n${mirror.plan}\n`)
  if (!isDeepStrictEqual(ordinary.rows, mirror.rows)) throw new Error(`The mirror returns other rows for "${name}".`)
  for (let round = 0; round < options.rounds; round += 1)
    for (const side of round % 2 === 0 ? [ordinary, mirror] : [mirror, ordinary])
      side.timesMs.push(await cpuMsPerQuery(sql, side.schema, query))
  const ordinaryMs = spreadOf(ordinary.timesMs)?.median ?? Number.NaN
  const mirrorMs = spreadOf(mirror.timesMs)?.median ?? Number.NaN
  const format = (ms: number) => ms.toFixed(ms < 10 ? 2 : 0)
  console.log(`| ${name} | ${format(ordinaryMs)} | ${format(mirrorMs)} | ${(mirrorMs / ordinaryMs).toFixed(2)} |`)
}

/** Fills the caches for one side, and returns its rows and its plan. */
async function warmUp(sql: Client, schema: string, query: string) {
  await sql.query(`SET search_path = ${schema}`)
  const { rows } = await sql.query({ text: query, rowMode: 'array' })
  const explained = await sql.query({ text: `EXPLAIN (ANALYZE, BUFFERS, TIMING OFF) ${query}`, rowMode: 'array' })
  return { schema, rows, plan: explained.rows.join('\n'), timesMs: [] as number[] }
}

/** Returns the backend's CPU time for one execution of the query, including its planning. */
async function cpuMsPerQuery(sql: Client, schema: string, query: string): Promise<number> {
  await sql.query(`SET search_path = ${schema}`)
  const { rows } = await sql.query('SELECT pg_backend_pid() AS pid')
  // `schedstat` counts nanoseconds, whereas `cpuTimeUs` advances in steps of 10 ms.
  const cpuMs = () => Number.parseInt(readFileSync(`/proc/${rows[0].pid}/schedstat`, 'utf8'), 10) / 1e6
  const beforeMs = cpuMs()
  const endMs = performance.now() + MEASUREMENT_MS_MIN
  let executions = 0
  for (; performance.now() < endMs; executions += 1) await sql.query(query)
  return (cpuMs() - beforeMs) / executions
}
