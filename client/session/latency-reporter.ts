import { type ChannelCredentials, Metadata } from '@grpc/grpc-js'
import { NearClient, type ServerFrame, type StatusResponse, StoreClient } from '../../proto/gen/decree/v1/store.ts'
import { HEADERS } from '../../proto/wire/headers.ts'
import { CHANNEL_OPTIONS, LIMITS } from '../limits.ts'
import { unary } from './unary.ts'

const SAMPLES_PER_NODE = 3
const TIMEOUT_MS = 2_000

/**
 * Measures the latency from this process to each node and reports it to the leader. The cluster uses the reports to
 * move its leader close to the clients. Reporting starts only when a server requests it. A report is then sent every
 * few seconds while the client is making calls. Failures are ignored.
 */
export class LatencyReporter {
  readonly #credentials: ChannelCredentials
  readonly #intervalMs: number
  /** The nodes whose latency the server has asked for. Empty if the server has not requested latency reports. */
  #nodes: readonly string[] = []
  readonly #clients = new Map<string, StoreClient>()
  readonly #reporters = new Map<string, NearClient>()
  /** The address to send reports to: the node that last claimed to be the leader, or initially the connected server. */
  #leader: string
  #timer: NodeJS.Timeout | undefined
  #calls = 0
  #isClosed = false

  /**
   * `address` is the server that the client is connected to. Call `onAccepted()` with that server's response headers,
   * and then call `received()` for each incoming frame.
   */
  constructor(address: string, credentials: ChannelCredentials, everyMs: number = LIMITS.nearnessMs) {
    this.#credentials = credentials
    this.#intervalMs = everyMs
    this.#leader = address
  }

  /** Handles the response headers of a newly accepted stream. They may list nodes whose latency should be reported. */
  onAccepted(headers: Metadata): void {
    const [nodes] = headers.get(HEADERS.nodes)
    if (nodes !== undefined && this.#nodes.length === 0) this.#nodes = String(nodes).split(',')
  }

  received({ members, responses }: ServerFrame): void {
    if (this.#nodes.length === 0) return
    if (members !== undefined) this.#setNodes(members.addresses)
    this.#calls += responses.length
    if (responses.length === 0 || this.#isClosed || this.#timer !== undefined) return
    this.#timer = setTimeout(() => {
      this.#report().finally(() => {
        this.#timer = undefined
      })
    }, this.#intervalMs).unref()
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
    this.#setNodes([])
  }

  /** Sets the nodes whose latency is measured, and closes this reporter's connections to all other nodes. */
  #setNodes(nodes: readonly string[]): void {
    this.#nodes = nodes
    for (const clients of [this.#clients, this.#reporters]) {
      for (const [address, client] of clients) {
        if (nodes.includes(address)) continue
        client.close()
        clients.delete(address)
      }
    }
  }

  async #report(): Promise<void> {
    const calls = this.#calls
    this.#calls = 0
    const measured = await Promise.all(
      this.#nodes.map(async (address) => ({ address, ms: await this.#measure(address) })),
    )
    const distances = measured.filter(({ ms }) => Number.isFinite(ms))
    if (this.#isClosed || distances.length === 0) return
    const reporter =
      this.#reporters.get(this.#leader) ?? new NearClient(this.#leader, this.#credentials, CHANNEL_OPTIONS)
    this.#reporters.set(this.#leader, reporter)
    const options = { deadline: Date.now() + TIMEOUT_MS }
    reporter.report({ calls, distances }, new Metadata(), options, () => undefined)
  }

  /**
   * Measures the round-trip time to a node, in ms. Takes several samples and returns the lowest, to filter out
   * temporary slowdowns. Returns Infinity if the node never responds.
   */
  async #measure(address: string): Promise<number> {
    const client = this.#clients.get(address) ?? new StoreClient(address, this.#credentials, CHANNEL_OPTIONS)
    this.#clients.set(address, client)
    const request = { hash: false, load: false }
    let shortest = Number.POSITIVE_INFINITY
    try {
      for (let times = 0; times < SAMPLES_PER_NODE && !this.#isClosed; times += 1) {
        const fromMs = performance.now()
        const asking = unary<StatusResponse>((...rest) => client.status(request, ...rest), { timeoutMs: TIMEOUT_MS })
        if ((await asking).role === 'leader') this.#leader = address
        shortest = Math.min(shortest, performance.now() - fromMs)
      }
    } catch {
      // The request failed, so take no more samples from this node for this report.
    }
    return shortest
  }
}
