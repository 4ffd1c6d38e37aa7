import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { killAndWait, runCommand, stopOnError } from './commands.ts'
import { findOrInstall } from './conda.ts'
import { withClockAhead } from './go-clock.ts'
import { waitFor } from './wait.ts'

const NODES_MAX = 5
/** How long the cluster may take to start, or to recover from a fault, on a busy machine. */
export const SETTLE_MS_MAX = 180_000

const ENVIRONMENT = {
  ...process.env,
  // Send nothing to Cockroach Labs.
  COCKROACH_SKIP_ENABLING_DIAGNOSTIC_REPORTING: 'true',
  COCKROACH_SKIP_UPDATE_CHECK: 'true',
  COCKROACH_CRASH_REPORTS: '',
  // Do not exit when a busy machine makes the disk seem stalled.
  COCKROACH_ENGINE_MAX_SYNC_DURATION: '1h',
  COCKROACH_LOG_MAX_SYNC_DURATION: '1h',
  // Replicate new ranges sooner.
  COCKROACH_SCAN_MAX_IDLE_TIME: '100ms',
}

/** Only the tests move ranges, because this build can fail an assertion when its rebalancer moves a replica. */
const SETTINGS = [
  'kv.allocator.range_rebalance_threshold = 1000.0',
  "kv.allocator.load_based_rebalancing = 'off'",
  'kv.range_merge.queue_enabled = false',
]

/** Returns the URL of the CockroachDB node, or of a proxy for it, at `address`. */
export function cockroachUrl(address: string, schema = 'decree'): string {
  return `postgres://root@${address}/defaultdb?schema=${schema}`
}

/** CockroachDB nodes on loopback addresses. Nodes are numbered from 0, and node `n` has the store id `n + 1`. */
export class CockroachCluster {
  readonly #program: string
  readonly #addresses: readonly string[]
  readonly #directory = mkdtempSync(join(tmpdir(), 'decree-cockroach-'))
  readonly #clocks: readonly Record<string, string>[]
  readonly #processes: ChildProcess[] = []

  /**
   * Starts three nodes, and resolves when every range is replicated. Installs CockroachDB if necessary. `offsetsMs` sets
   * the nodes' clocks ahead.
   */
  static async start(offsetsMs: readonly number[] = []): Promise<CockroachCluster> {
    const program = join(await findOrInstall(['cockroach'], 'COCKROACH_BIN', 'go-cockroach=19.2.7'), 'cockroach')
    const cluster = new CockroachCluster(program, await freeAddresses(NODES_MAX), offsetsMs)
    await stopOnError(cluster, async () => {
      const init = [program, 'init', '--insecure', '--host', cluster.#address(0)]
      const initialize = async () => (await runCommand(init, { env: ENVIRONMENT })).status === 0
      await Promise.all([cluster.start(0), waitFor('cockroach init', initialize, SETTLE_MS_MAX)])
      for (const setting of SETTINGS) await cluster.query(`SET CLUSTER SETTING ${setting}`)
      for (const node of [1, 2]) await cluster.start(node)
      const lacking = 'SELECT 1 FROM crdb_internal.ranges_no_leases WHERE array_length(replicas, 1) < 3'
      await waitFor('three replicas', async () => (await cluster.query(lacking)).length === 0, SETTLE_MS_MAX)
    })
    return cluster
  }

  private constructor(program: string, addresses: readonly string[], offsetsMs: readonly number[]) {
    this.#program = program
    this.#addresses = addresses
    this.#clocks = offsetsMs.map((ms) => withClockAhead(program, ms, this.#directory))
  }

  #address(node: number): string {
    const address = this.#addresses[node]
    if (address === undefined) throw new Error(`there is no node ${node}`)
    return address
  }

  target(node: number): { readonly host: string; readonly port: number } {
    return { host: hostOf(this.#address(node)), port: portOf(this.#address(node)) }
  }

  url(node: number, schema?: string): string {
    return cockroachUrl(this.#address(node), schema)
  }

  /** Runs a statement on a new connection. */
  async query(sql: string, node = 0): Promise<readonly Record<string, unknown>[]> {
    const client = new pg.Client({ connectionString: this.url(node), connectionTimeoutMillis: 30_000 })
    // The same error also rejects the query.
    client.on('error', () => undefined)
    await client.connect()
    return (await client.query(sql).finally(() => client.end())).rows
  }

  /** Adds a node, or restarts a killed one. Does nothing if the node is running. */
  async start(node: number): Promise<void> {
    const previous = this.#processes[node]
    if (previous?.exitCode === null && previous.signalCode === null) return
    const options = [
      `--listen-addr=${this.#address(node)}`,
      `--http-addr=${this.target(node).host}:0`,
      `--store=${join(this.#directory, String(node))}`,
      `--join=${this.#addresses.slice(0, 3)}`,
    ]
    this.#processes[node] = spawn(this.#program, ['start', '--insecure', ...options], {
      env: { ...ENVIRONMENT, ...this.#clocks[node] },
      stdio: 'ignore',
    })
    this.#processes[node].on('exit', (status, signal) => {
      if (signal === 'SIGKILL') return
      const log = readFileSync(join(this.#directory, String(node), 'logs/cockroach.log'), 'utf8')
      const reason = /^(F\d{6} |panic|fatal).{0,3000}/ms.exec(log)?.[0] ?? log.slice(-3_000)
      process.stderr.write(`CockroachDB node ${node} exited with ${signal ?? status}:\n${reason}\n`)
    })
    await waitFor(`CockroachDB node ${node}`, () => this.query('SELECT 1', node), SETTLE_MS_MAX)
  }

  kill(node: number): Promise<void> {
    return killAndWait(this.#processes[node] ?? null)
  }

  signal(node: number, signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#processes[node]?.kill(signal)
  }

  /** Starts a range of `table` at `key`, an SQL expression, and moves it to `nodes`. The first node serves the range. */
  async moveRange(table: string, key: string, nodes: readonly number[]): Promise<void> {
    const move = async () => {
      await this.query(`ALTER TABLE ${table} SPLIT AT VALUES (${key})`)
      return this.query(`ALTER TABLE ${table} EXPERIMENTAL_RELOCATE VALUES (ARRAY[${nodes.map((n) => n + 1)}], ${key})`)
    }
    // The move fails while CockroachDB is moving the range itself.
    await waitFor(`a range of ${table} to move`, move, SETTLE_MS_MAX)
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.map((child) => killAndWait(child)))
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
