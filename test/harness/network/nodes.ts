import { openDiskStore, type Store } from '../../../node/store/index.ts'
import { type Launch, ProcessCluster } from '../../support/cluster.ts'
import { waitFor } from '../../support/wait.ts'
import type { Network } from './network.ts'

/** How long a node may take to start listening, in ms. The limit is generous because the machine may be busy. */
const START_MS_MAX = 60_000
/** How long a node may take to exit after SIGTERM, in ms. */
const STOP_MS_MAX = 30_000

/** The server processes of one test round, and their state as inferred from their logs. */
export class Nodes extends ProcessCluster {
  /** Descriptions of incorrect node behaviour. */
  readonly problems: string[] = []
  readonly #network: Network
  readonly #partialLines = new Map<string, string>()
  readonly #listening = new Set<string>()
  /** The nodes that have logged `leading` or `following` since they last started. */
  readonly #joined = new Set<string>()
  /** Nodes that consider themselves leaders, and their ballots. */
  readonly #leading = new Map<string, number>()
  readonly #held = new Set<string>()
  #hasEnded = false

  constructor(network: Network, options: readonly string[]) {
    // Use the debug level, because this class tracks the leader through the logs, and planned leader changes are logged
    // only at that level.
    const logging = ['--log-format', 'json', '--log-level', 'debug']
    const launch = (address: string): Launch => {
      const { prefix, options: particular } = network.launch(address)
      return { prefix, options: [...particular, ...options, ...logging] }
    }
    super(network.addresses, launch, (address, text) => this.#onOutput(address, text))
    this.#network = network
  }

  /** The leader according to the logs: the node with the highest ballot among those that claim to lead. */
  get leader(): string | undefined {
    const [first] = [...this.#leading].filter(([one]) => this.isRunning(one)).sort(([, a], [, b]) => b - a)
    return first?.[0]
  }

  /** The running nodes that are not currently reserved for a fault (see `hold`). */
  get free(): readonly string[] {
    return this.addresses.filter((address) => this.isRunning(address) && !this.#held.has(address))
  }

  isRunning(address: string): boolean {
    return this.pid(address) !== undefined
  }

  /** Starts a node. Does nothing once the test round is over, so that a late restart cannot leak a process. */
  override start(address: string): void {
    if (this.#hasEnded) return
    this.#listening.delete(address)
    this.#joined.delete(address)
    this.#partialLines.delete(address)
    super.start(address)
    const pid = this.pid(address)
    if (pid !== undefined) this.#network.started(address, pid)
  }

  /** Waits until the node is listening. */
  async waitUntilListening(address: string): Promise<void> {
    await waitFor(`${address} to listen`, () => this.#listening.has(address), START_MS_MAX)
  }

  /** Waits until all nodes have joined, and returns the leader's address. */
  async settled(): Promise<string> {
    await Promise.all(this.addresses.map((address) => this.waitUntilListening(address)))
    const isSettled = () => this.addresses.every((address) => this.hasJoined(address)) && this.leader
    return waitFor('all nodes to join', isSettled, START_MS_MAX)
  }

  /** Whether the node has joined the cluster, according to its log. */
  hasJoined(address: string): boolean {
    return this.#joined.has(address)
  }

  override async kill(address: string, signal?: NodeJS.Signals): Promise<number | null> {
    return super.kill(address, signal).finally(() => this.#leading.delete(address))
  }

  /** Stops a listening node with SIGTERM. Records a problem if the node exits too slowly or with a nonzero status. */
  async shutDown(address: string): Promise<void> {
    const pid = this.pid(address)
    const tooLong = setTimeout(() => {
      this.problems.push(`${address} did not exit within ${STOP_MS_MAX} ms of SIGTERM`)
      if (pid !== undefined) process.kill(pid, 'SIGKILL')
    }, STOP_MS_MAX)
    const status = await this.kill(address, 'SIGTERM')
    clearTimeout(tooLong)
    if (status !== 0) this.problems.push(`${address} exited with status ${status} after SIGTERM`)
  }

  /** Reserves nodes for one fault, so that other faults leave them alone until `use` has finished. */
  async hold<T>(addresses: readonly string[], use: () => Promise<T>): Promise<T> {
    for (const address of addresses) this.#held.add(address)
    try {
      return await use()
    } finally {
      for (const address of addresses) this.#held.delete(address)
    }
  }

  /** Kills all nodes, then opens each node's store in turn and passes it to `use`. */
  async openDisks(use: (address: string, store: Store) => Promise<void>): Promise<void> {
    this.#hasEnded = true
    await this.killAll()
    for (const address of this.addresses) {
      const store = await openDiskStore(this.dataDirectory(address))
      await use(address, store).finally(() => store.close())
    }
  }

  override stop(): Promise<void> {
    this.#hasEnded = true
    return super.stop()
  }

  #onOutput(address: string, text: string): void {
    const lines = ((this.#partialLines.get(address) ?? '') + text).split('\n')
    this.#partialLines.set(address, lines.pop() ?? '')
    for (const line of lines) this.#onLogLine(address, line)
  }

  #onLogLine(address: string, line: string): void {
    let said: { readonly msg?: unknown; readonly ballot?: unknown }
    try {
      said = JSON.parse(line) as typeof said
    } catch {
      // The output of a crashing node may end with text that is not a log line.
      return
    }
    if (said.msg === 'listening') this.#listening.add(address)
    if (said.msg === 'following' || said.msg === 'leading') this.#joined.add(address)
    if (said.msg === 'leading') this.#leading.set(address, Number(said.ballot))
    if (said.msg === 'no longer leading') this.#leading.delete(address)
  }
}
