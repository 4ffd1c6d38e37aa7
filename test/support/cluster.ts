import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Database } from '../../client/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { SERVER, stopOnError } from './commands.ts'
import { connect } from './patience.ts'
import { patience } from './rounds.ts'
import { leaderOf } from './status.ts'

/** Server options for tests that need the same leader throughout. */
export const STABLE_LEADER_OPTIONS: readonly string[] = ['--rotate', 'off', '--suspect', '3s']

/** How to launch a node's process. */
export interface Launch {
  /** A wrapper command and its arguments, prepended to the server's command line. */
  readonly prefix: readonly string[]
  /** The server's options, in addition to those that every node gets. */
  readonly options: readonly string[]
  /** The URL of the database that holds the node's data. If omitted, the node uses a data directory. */
  readonly store?: string
}

/** Options for starting a node that joins an existing cluster, or for restarting a node with different settings. */
export interface StartOptions {
  /** The value of `--node-ips`. Defaults to the founding members' addresses. */
  readonly nodeIps?: readonly string[]
  /** Extra command-line options for the server. They are appended to `Launch.options`. */
  readonly options?: readonly string[]
  /** The address of the node whose data directory should be used. By default, each node uses its own directory. */
  readonly dataOf?: string
  /** The server script to run. Defaults to the current build. */
  readonly server?: string
  /** The Node.js that runs the script. Defaults to that of this process. */
  readonly executable?: string
}

/** Manages the processes of a system under test. Each process has an address and a temporary directory. */
export class Processes implements AsyncDisposable {
  readonly addresses: readonly string[]
  /** The temporary directory that holds one subdirectory per process. */
  readonly directory = mkdtempSync(join(tmpdir(), 'decree-test-'))
  /** Descriptions of unexpected process exits. */
  readonly strays: string[] = []
  /** Rejects when a process exits unexpectedly. */
  readonly died: Promise<never>
  readonly #processes = new Map<string, ChildProcess>()
  readonly #output = new Map<string, string[]>()
  readonly #onOutput: (address: string, text: string) => void
  #die: (error: Error) => void = () => undefined

  /** `onOutput` receives the output of every process. The constructor itself does not start any processes. */
  constructor(addresses: readonly string[], onOutput: (address: string, text: string) => void = () => undefined) {
    this.addresses = addresses
    this.#onOutput = onOutput
    this.died = new Promise((_, reject) => {
      this.#die = reject
    })
    // Prevent an unhandled rejection. Callers that await `died` still see the error.
    this.died.catch(() => undefined)
  }

  /**
   * Starts the child process for `address`. We keep the child's standard input open, so a server started with
   * `--exit-with-stdin` exits together with the test process.
   */
  protected run(address: string, [command = '', ...args]: readonly string[]): void {
    const process = spawn(command, args, { stdio: ['pipe', 'pipe', 'pipe'] })
    const output = this.#output.get(address) ?? []
    this.#output.set(address, output)
    for (const stream of [process.stdout, process.stderr])
      stream.on('data', (data: Buffer) => {
        output.push(String(data))
        this.#onOutput(address, String(data))
      })
    this.#processes.set(address, process)
    // Listen for the `close` event, because the `exit` event can fire before all output has been read.
    process.on('close', (status, signal) => {
      // Ignore deliberate kills. `kill` removes the process from the map before signalling it.
      if (this.#processes.get(address) !== process) return
      this.#processes.delete(address)
      this.strays.push(`${address} exited unexpectedly: ${signal ?? `exit status ${status}`}`)
      this.#die(new Error(`${this.strays.at(-1)}. Its last output:\n${this.output(address).slice(-2_000)}`))
    })
  }

  /** The process id, or undefined if the process is not running. */
  pid(address: string): number | undefined {
    return this.#processes.get(address)?.pid
  }

  /** The ids of all running processes, in the order in which they started. */
  pids(): number[] {
    return [...this.#processes.values()].flatMap(({ pid }) => pid ?? [])
  }

  /** Sends a non-terminating signal, such as SIGSTOP. Returns false if the process is not running. */
  signal(address: string, signal: NodeJS.Signals): boolean {
    return this.#processes.get(address)?.kill(signal) ?? false
  }

  async kill(address: string, signal: NodeJS.Signals = 'SIGKILL'): Promise<number | null> {
    const process = this.#processes.get(address)
    if (process === undefined) throw new Error(`${address} is not running`)
    this.#processes.delete(address)
    const ended = once(process, 'close')
    process.kill(signal)
    await ended
    return process.exitCode
  }

  /** Returns all output of the process at `address`, across restarts. */
  output(address: string): string {
    return this.#output.get(address)?.join('') ?? ''
  }

  dataDirectory(address: string): string {
    return join(this.directory, address.replaceAll(':', '-'))
  }

  async killAll(): Promise<void> {
    await Promise.all([...this.#processes.keys()].map((address) => this.kill(address)))
  }

  /** Kills all processes and removes their data. Idempotent. */
  async stop(): Promise<void> {
    await this.killAll()
    rmSync(this.directory, { recursive: true, force: true })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}

/** Server processes on loopback addresses, each with its own data directory. */
export class ProcessCluster extends Processes {
  readonly #launch: (address: string) => Launch

  constructor(
    addresses: readonly string[],
    launch: (address: string) => Launch,
    onOutput?: (address: string, text: string) => void,
  ) {
    super(addresses, onOutput)
    this.#launch = launch
  }

  /** Starts all nodes and waits for a leader. */
  static async start(
    size: number,
    options: readonly string[] = [],
    prefix: readonly string[] = [],
  ): Promise<ProcessCluster> {
    const cluster = new ProcessCluster(await freeAddresses(size), () => ({ prefix, options }))
    for (const address of cluster.addresses) cluster.start(address)
    await stopOnError(cluster, () => leaderOf(cluster.addresses))
    return cluster
  }

  /** Starts independent gateways to a PostgreSQL database. */
  static gateways(addresses: readonly string[], store: string, options: readonly string[] = []): ProcessCluster {
    const cluster = new ProcessCluster(addresses, () => ({ prefix: [], options, store }))
    for (const address of addresses) cluster.start(address)
    return cluster
  }

  start(
    address: string,
    {
      nodeIps = this.addresses,
      options: more = [],
      dataOf = address,
      server = SERVER,
      executable = process.execPath,
    }: StartOptions = {},
  ): void {
    const { prefix, options, store } = this.#launch(address)
    const members = store?.startsWith('postgres:') ? [] : ['--node-ips', ...nodeIps]
    const data = store === undefined ? ['--data-dir', this.dataDirectory(dataOf)] : ['--store', store]
    const own = ['--my-ip', address, ...members, ...data, '--exit-with-stdin']
    // With the default, a brief stall on a busy machine causes an election.
    if (patience.isOn && members.length > 0 && ![...options, ...more].includes('--suspect')) own.push('--suspect', '2s')
    this.run(address, [...prefix, executable, server, ...own, ...options, ...more])
  }

  /** Deletes the data directory of a stopped node. */
  loseDisk(address: string): void {
    rmSync(this.dataDirectory(address), { recursive: true })
  }
}

/**
 * Starts a cluster of `size` nodes, connects to it and calls `use`. Afterwards, closes the connection and removes the
 * cluster.
 */
export async function withCluster(
  options: readonly string[],
  use: (cluster: ProcessCluster, db: Database) => Promise<void>,
  size = 3,
): Promise<void> {
  const cluster = await ProcessCluster.start(size, options)
  try {
    const db = await connect({ servers: cluster.addresses })
    await use(cluster, db).finally(() => db.close())
  } finally {
    await cluster.stop()
  }
}
