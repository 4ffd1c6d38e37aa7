// Times each command that reads or writes a whole table, and PostgreSQL's equivalent, at two sizes.

import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { Command } from 'commander'
import { cpuTimeUs } from '../../test/harness/cpu-time.ts'
import { listOf, wholeNumber } from '../../test/harness/option-values.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../../test/support/cluster.ts'
import { CLIENT } from '../../test/support/commands.ts'
import { PostgresServer } from '../../test/support/postgres-server.ts'
import { outputOf } from './store.ts'
import { secondsOf } from './trial.ts'

const MODULE = `module shop;
key order("order", id: string): {customer: int, status: string, cents: int, note: string, at: int};
export program find(id: string) { return get order(id); }`
const FILES = {
  'plain.decree': MODULE,
  'narrow.decree': MODULE.replace('status: string', 'status: "open" | "paid" | "shipped"'),
  'indexed.decree': `${MODULE} index byCustomer of order(customer, at); index byStatus of order(status, at);`,
  'raise.decree':
    'module raise; export program raise(name: string, order: any) { order.cents += 1; put name order ttl keep; }',
}

const TABLE = `CREATE TABLE orders (id text PRIMARY KEY, customer bigint, status text, cents bigint, note text, at bigint);`
const INDEXES = 'CREATE INDEX ON orders (customer, at); CREATE INDEX ON orders (status, at);'
const rowsOf = (count: number) =>
  `SELECT md5(n::text)::uuid AS id, abs(hashint4(n)) % ${count / 20} AS customer,
  (ARRAY['open', 'paid', 'shipped'])[1 + n % 3] AS status, abs(hashint4(-n)) % 100000 AS cents,
  'Bitte läuten: ' || left(sha512(n::text::bytea)::text, n % 80) AS note, 1700000000000 + 977::bigint * n AS at
  FROM generate_series(1, ${count}) n`.replaceAll('\n', '')

const CSV = '--format postgres-csv --module plain.decree --as order'
const COPY = `\\copy orders FROM 'orders.csv' (FORMAT csv, HEADER)`

/** Each step has a command line of `decree-client`, and SQL or a program of PostgreSQL. They run in this order. */
const STEPS: readonly (readonly [name: string, decree: string, postgres: string | readonly string[]])[] = [
  ['import', `import orders.csv ${CSV}`, COPY],
  ['export', `export ${CSV}`, "\\copy orders TO '/dev/null' (FORMAT csv)"],
  ['scan', 'scan order/', "\\copy (SELECT * FROM orders ORDER BY id) TO '/dev/null'"],
  [
    'deploy a narrower type',
    'deploy narrow.decree --allow-breaking',
    "ALTER TABLE orders ADD CHECK (status IN ('open', 'paid', 'shipped'))",
  ],
  ['deploy two indexes', 'deploy indexed.decree --allow-breaking', INDEXES],
  ['verify', 'verify indexed.decree', ['pg_amcheck', '--install-missing', '--heapallindexed', '--table=orders']],
  [
    'backup',
    'backup orders.backup',
    ['pg_dump', '--format=custom', '--table=orders', '--file=orders.dump', '--dbname'],
  ],
  ['migrate', 'migrate order/ raise.decree', 'UPDATE orders SET cents = cents + 1'],
  ['compact', 'compact', 'VACUUM FULL orders'],
  ['delete', 'delete order/ --yes', 'DELETE FROM orders'],
  ['import with two indexes', `import orders.csv ${CSV}`, COPY],
  ['restore', 'restore orders.backup --directory restored', ['pg_restore', '--clean', 'orders.dump', '--dbname']],
]

interface Options {
  readonly records: readonly number[]
  readonly nodes: number
  readonly postgresBin?: string
}

export const bulkCommand = new Command('bulk')
  .description('time the commands that process a whole table, compared with PostgreSQL; needs Linux')
  .option('--records <list>', 'the sizes of the table', listOf(wholeNumber(100, 1e8)), [100_000, 1_000_000])
  .option('--nodes <number>', 'nodes of Decree; PostgreSQL has one server', wholeNumber(1, 7), 1)
  .option('--postgres-bin <directory>', "the directory of PostgreSQL's programs (default: the newest installed)")
  .action(async (options: Options) => {
    console.log('| step | records | Decree, s | CPU time, s | PostgreSQL, s | ratio |\n|---|--:|--:|--:|--:|--:|')
    for (const records of options.records) await measure(records, options)
  })

async function measure(records: number, options: Options): Promise<void> {
  await using postgres = await PostgresServer.start('', undefined, options.postgresBin && resolve(options.postgresBin))
  await using nodes = await ProcessCluster.start(options.nodes, STABLE_LEADER_OPTIONS)
  const inDirectory = (...command: string[]) =>
    outputOf('sh', '-c', 'cd "$0" && exec "$@" > /dev/null', nodes.directory, ...command)
  const runPostgres = (step: string | readonly string[]) => {
    const [program = '', ...args] = typeof step === 'string' ? ['psql', '-X', '--command', step] : step
    return inDirectory(join(postgres.bin, program), ...args, postgres.url())
  }
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(nodes.directory, name), text)
  await runPostgres(TABLE)
  await runPostgres(`\\copy (${rowsOf(records)}) TO 'orders.csv' (FORMAT csv, HEADER)`)
  const runDecree = (line: string) =>
    inDirectory('env', `DECREE_SERVER_IP=${nodes.addresses.join()}`, process.execPath, CLIENT, ...line.split(' '))
  await runDecree('deploy plain.decree')
  const cpuSeconds = () => (cpuTimeUs(process.pid) ?? Number.NaN) / 1e6
  for (const [name, decree, equivalent] of STEPS) {
    const cpuBefore = cpuSeconds()
    const seconds = await secondsOf(() => Promise.race([runDecree(decree), nodes.died]))
    const cpu = cpuSeconds() - cpuBefore
    const other = await secondsOf(() => runPostgres(equivalent))
    const figures = [seconds.toFixed(1), cpu.toFixed(1), other.toFixed(2), (seconds / other).toFixed(0)]
    console.log(`| ${name} | ${records} | ${figures.join(' | ')} |`)
  }
}
