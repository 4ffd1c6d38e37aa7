import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { transformSync } from 'esbuild'
import type * as Admin from '../../client/admin.ts'
import type * as Library from '../../client/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { runningPid } from '../../test/harness/systems/system.ts'
import { ProcessCluster } from '../../test/support/cluster.ts'
import { PostgresServer } from '../../test/support/postgres-server.ts'
import { leaderOf } from '../../test/support/status.ts'
import { waitFor } from '../../test/support/wait.ts'
import { Pausable } from '../builds/pausable.ts'
import type { Options } from '../options.ts'
import { tableBytes } from '../resource-usage.ts'
import type { Stage } from '../stage.ts'
import type { Target } from './client-process.ts'
import type { Row } from './data.ts'
import { sourcePath } from './driver.ts'

/** The servers of one database. */
export interface Database {
  readonly name: string
  readonly pids: readonly number[]
  /** The ways to use the database, by their names in the report. */
  readonly targets: ReadonlyMap<string, Target>
  /** Only Decree is paused while it waits. An idle cluster would move its leader to a colder node. */
  readonly pausable?: Pausable
  load(rows: Iterable<Row>): Promise<void>
  /** The size of one server's tables and indexes, without its log. */
  storedBytes(): number
}

const MODULES = ['tpcc', 'desk', 'ledger']
const PATIENT = { timeoutMs: 60_000 }
const readSource = (name: string) => readFileSync(sourcePath(name), 'utf8')

/** Starts the servers of a built checkout. The applications use that checkout's library and code generator. */
export async function startDecree(
  stage: Stage,
  name: string,
  checkout: string,
  nodes: number,
  executable = process.execPath,
): Promise<Required<Database> & { cluster: ProcessCluster }> {
  const servers = await freeAddresses(nodes)
  // On a saturated machine, the default timeout would cause elections.
  const cluster: ProcessCluster = new ProcessCluster(servers, () => ({
    prefix: ['env', `LD_PRELOAD=${pausable.library}`],
    options: ['--suspect', '2s'],
  }))
  await stage.withCleanup(Promise.resolve(cluster), () => cluster.stop())
  const pausable = new Pausable(cluster.directory)
  for (const address of servers) cluster.start(address, { executable, server: join(checkout, 'dist/node/main.js') })
  for (const pid of cluster.pids()) pausable.pids.add(pid)
  generateClients(checkout, cluster.directory)
  await Promise.race([leaderOf(servers), cluster.died])
  const packaged = (file: string) => import(pathToFileURL(join(checkout, 'dist/package', file)).href)
  const { connect, key }: typeof Library = await packaged('index.js')
  const { administer }: typeof Admin = await packaged('admin.js')
  for (const module of MODULES) await administer(servers).modules.deploy(readSource(`${module}.decree`), PATIENT)
  return {
    name,
    cluster,
    pausable,
    pids: cluster.pids(),
    targets: new Map(
      [name, `${name}-batches`].map((each) => [
        each,
        { servers, directory: cluster.directory, usesBatches: each !== name },
      ]),
    ),
    async load(rows) {
      function* entries() {
        for (const [table, parts, record] of rows) yield [key(table, ...parts), record] as const
      }
      await using db = await connect({ servers, ...PATIENT })
      await db.load(entries(), PATIENT)
    },
    storedBytes: () => Math.max(...servers.map((each) => tableBytes(cluster.dataDirectory(each)))),
  }
}

function generateClients(checkout: string, directory: string): void {
  mkdirSync(join(directory, 'node_modules'))
  symlinkSync(checkout, join(directory, 'node_modules/decree'))
  const sources = MODULES.map((module) => sourcePath(`${module}.decree`))
  const args = ['types', ...sources, '--int', 'number', '--out', join(directory, '{name}.ts')]
  execFileSync(process.execPath, [join(checkout, 'dist/client/main.js'), ...args], { stdio: 'pipe' })
  for (const path of MODULES.map((module) => join(directory, module)))
    writeFileSync(`${path}.mjs`, transformSync(readFileSync(`${path}.ts`, 'utf8'), { loader: 'ts' }).code)
}

/** Starts a primary and its standbys. A commit is acknowledged once a majority of the servers has synced it. */
export async function startPostgres(
  stage: Stage,
  { nodes, warehouses, systems, postgresBin }: Options,
): Promise<Database> {
  const settings = `shared_buffers = ${512 + 128 * warehouses}MB
    max_connections = 900
    max_wal_size = 8GB
    wal_keep_size = 2GB
    checkpoint_timeout = 15min
    random_page_cost = 1.1
    jit = off
    enable_seqscan = off
    plan_cache_mode = force_generic_plan
    autovacuum_naptime = 10s
    log_min_messages = fatal`
  const start = (primary?: PostgresServer) =>
    stage.withCleanup(PostgresServer.start(settings, primary, postgresBin), (server) => server.stop())
  const primary = await start()
  const servers = [primary]
  while (servers.length < nodes) servers.push(await start(primary))
  if (nodes > 1) {
    primary.query(`ALTER SYSTEM SET synchronous_standby_names = 'ANY ${nodes >> 1} (*)'; SELECT pg_reload_conf()`)
    const count = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum' AND state = 'streaming'"
    await waitFor('the PostgreSQL standbys', () => Number(primary.query(count)) === nodes - 1)
  }
  primary.query(readSource('schema.sql'))
  const names = systems.filter((name) => name.startsWith('pg'))
  const targetOf = (name: string): Target => ({
    url: primary.url(),
    usesFunctions: name !== 'pg-statements',
    usesBatches: name === 'pg-batches',
    pgbench: name === 'pgbench' ? join(primary.bin, 'pgbench') : null,
  })
  return {
    name: `PostgreSQL ${primary.query('SHOW server_version').split(' ')[0]}`,
    pids: servers.map(({ pid }) => runningPid(pid)),
    targets: new Map(names.map((name) => [name, targetOf(name)])),
    async load(rows) {
      for (const script of copyScripts(rows)) primary.query(script)
      primary.query(readSource('functions.sql'))
    },
    storedBytes: () => Number(primary.query(STORED_BYTES)),
  }
}

const STORED_BYTES = 'SELECT sum(pg_total_relation_size(relid)) FROM pg_stat_user_tables'
const SCRIPT_ROWS_MAX = 100_000

function* copyScripts(rows: Iterable<Row>): Generator<string> {
  const tables = new Map<string, string>()
  const script = () =>
    [...tables]
      .map(([table, lines]) => `COPY ${table === 'order' ? 'orders' : table} FROM STDIN;\n${lines}\\.\n`)
      .join('')
  let count = 0
  for (const [table, , record] of rows) {
    const cells = Object.values(record).map((value) => (Array.isArray(value) ? `{${value}}` : (value ?? '\\N')))
    tables.set(table, `${tables.get(table) ?? ''}${cells.join('\t')}\n`)
    if (++count % SCRIPT_ROWS_MAX > 0) continue
    yield script()
    tables.clear()
  }
  yield script()
}
