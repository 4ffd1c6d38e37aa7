import { credentials, Metadata } from '@grpc/grpc-js'
import { administer } from '../../client/admin.ts'
import { AdminClient } from '../../proto/gen/decree/v1/store.ts'
import { Processes } from '../support/cluster.ts'
import { leaders, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/** The deadline of each call and each wait. It is long, so that a busy machine causes no failures. */
export const DEADLINE_MS = 90_000
const HANDOFF_MS = 3_000
const SUPERVISE_MS = 100
/** The supervisor gives up after this many exits in one trial. A single node has no peers to wait for. */
const EXITS_MAX = { single: 3, replicated: 12 }

/** Server processes with a supervisor, which restarts every node that exits, with `--join`. */
export class SupervisedCluster extends Processes {
  readonly #server: string
  readonly #supervised = new Set<string>()
  readonly #timer = setInterval(() => this.#supervise(), SUPERVISE_MS)
  readonly #controller = new AbortController()
  /** Aborts when the supervisor gives up. */
  readonly gaveUp: AbortSignal = this.#controller.signal

  /** `server` is the script that `start` runs. */
  constructor(addresses: readonly string[], server: string) {
    super(addresses)
    this.#server = server
  }

  start(address: string, more: readonly string[] = ['--join']): void {
    const own = ['--my-ip', address, '--node-ips', ...this.addresses, '--data-dir', this.dataDirectory(address)]
    const common = ['--exit-with-stdin', '--rotate', 'off', '--heartbeat', '100ms', '--suspect', '500ms']
    this.run(address, [process.execPath, this.#server, ...own, ...common, ...more])
    this.#supervised.add(address)
  }

  /** Stops a node, if it is running, until the next call of `start`. Kills a node that does not stop in time. */
  async halt(address: string, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.#supervised.delete(address)
    const pid = this.pid(address)
    if (pid === undefined) return
    let isHung = false
    const timer = setTimeout(() => {
      isHung = process.kill(pid, 'SIGKILL')
    }, DEADLINE_MS)
    await this.kill(address, signal).finally(() => clearTimeout(timer))
    if (isHung) throw new Error(`${address} did not stop within ${DEADLINE_MS} ms`)
  }

  /** Like `waitFor`, but also throws as soon as the supervisor gives up. */
  async until(what: string, check: () => Promise<unknown>): Promise<void> {
    await waitFor(what, () => this.gaveUp.aborted || check(), DEADLINE_MS)
    this.gaveUp.throwIfAborted()
  }

  /** Offers the leadership to a node once, and returns whether the node leads. */
  async offerLeadership(to: string): Promise<boolean> {
    if ((await leaders([to])).length > 0) return true
    return administer(this.addresses)
      .handOff({ to, timeoutMs: HANDOFF_MS })
      .then(
        () => true,
        () => false,
      )
  }

  /** Makes a node read all its blocks from the disk, and write them to new files. */
  compact(address: string): Promise<true> {
    const client = new AdminClient(address, credentials.createInsecure())
    return new Promise((resolve, reject) => {
      client.compact({}, new Metadata(), { deadline: Date.now() + DEADLINE_MS }, (error, response) => {
        client.close()
        if (error === null && response.why === '') resolve(true)
        else reject(error ?? new Error(response.why))
      })
    })
  }

  /** Throws unless all nodes are members, have no faults, and have the same state hash. Forces a checkpoint. */
  async checkSound(): Promise<true> {
    // Hashing is expensive, so it comes after the other checks have passed once.
    for (const hash of [false, true]) {
      const all = await Promise.all(this.addresses.map((address) => statusOf(address, hash)))
      for (const { address, id, members, change, leader, faults, stateHash } of all) {
        const isMember = members.length === all.length && members.some((member) => member.id === id)
        if (!isMember || change !== undefined || leader === '') throw new Error(`${address} is not a settled member`)
        if (faults.length > 0) throw new Error(`${address} reports ${JSON.stringify(faults[0])}`)
        if (hash && stateHash.length === 0) throw new Error(`${address} returns no hash`)
      }
      const states = new Set(all.map(({ applied, stateHash }) => `${applied}:${stateHash.toString('hex', 0, 8)}`))
      if (states.size > 1) throw new Error(`the states differ: ${[...states].join(', ')}`)
    }
    return true
  }

  override stop(): Promise<void> {
    clearInterval(this.#timer)
    return super.stop()
  }

  #supervise(): void {
    if (this.strays.length >= EXITS_MAX[this.addresses.length === 1 ? 'single' : 'replicated']) {
      this.#controller.abort(new Error(`after ${this.strays.length - 1} restarts, ${this.strays.at(-1)}`))
      return
    }
    for (const address of this.#supervised) if (this.pid(address) === undefined) this.start(address)
  }
}
