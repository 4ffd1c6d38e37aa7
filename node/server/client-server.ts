import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import { AdminService, StoreService } from '../../proto/gen/decree/v1/store.ts'
import type { ThreadCall } from '../../proto/wire/thread-call.ts'
import type { Gatekeeper } from '../access/index.ts'
import {
  type AdminHandler,
  type ApiHandler,
  Gate,
  ServedThreadCall,
  serveAdmin,
  serveClients,
  serveHealth,
  serveReflection,
} from '../api/index.ts'
import { type ListenerTlsOptions, manageConnections, NodeServer } from '../connections/index.ts'
import { listen } from './listen.ts'
import type { ServerLog } from './log.ts'
import { isExposed } from './protect.ts'

/** How long a stopping server waits for its connections to close. */
const SHUTDOWN_MS_MAX = 1_000

export interface ListenOptions {
  /** `host:port` to listen on. */
  readonly address: string
  readonly connectionsMax: number
  /** The TLS options, or null if TLS is disabled. */
  readonly protection: ListenerTlsOptions | null
  /** The node's id, which is logged if set. */
  readonly id?: string
}

/** The gRPC server of a node or database gateway. It hosts all client and administration services. */
export class ClientServer {
  readonly server: NodeServer
  readonly #log: ServerLog
  readonly #isExposed: boolean
  readonly #gate: Gate
  readonly #health: ReturnType<typeof serveHealth>
  #callers: ApiHandler['callers']
  #clients: ReturnType<typeof serveClients> | null = null

  /**
   * Creates the gRPC server. Register any additional services before calling `startListening`. `isExposed` is true if
   * other machines can reach this server or a frontend without TLS.
   */
  constructor(log: ServerLog, isExposed = false) {
    this.#log = log
    this.#isExposed = isExposed
    this.#gate = new Gate(log)
    this.server = new NodeServer(this.#gate)
    this.#health = serveHealth(this.server)
    serveReflection(this.server)
  }

  serve(handler: ApiHandler & { readonly gatekeeper: Gatekeeper }, admin: AdminHandler): void {
    this.#callers = handler.callers
    this.#gate.open(handler.gatekeeper, (caller) => handler.callers?.rejected(caller))
    this.#clients = serveClients(this.server, handler)
    serveAdmin(this.server, admin, this.#isExposed)
  }

  /** Handles a call from another thread of this process as if it had arrived over the network. Call `serve` first. */
  accept(threadCall: ThreadCall): void {
    const clients = this.#clients
    if (clients === null) throw new Error('a call arrived before its handler was registered')
    const call = new ServedThreadCall(threadCall)
    // Checking the caller's access token can take a while, because a new token must first replicate to this node. The
    // call has no handler yet, so hold back its messages until the check passes.
    call.pause()
    this.#gate.enter(call, () => {
      clients.accept(threadCall.method, call)
      call.resume()
    })
  }

  /** Whether the node is running and knows which member is the leader. */
  get hasLeader(): boolean {
    return this.#gate.hasLeader
  }

  readonly countStreams = (): number => this.#clients?.countStreams() ?? 0

  /** Starts listening for clients. Returns a function that reports the current number of client connections. */
  async startListening({ address, connectionsMax, protection, id }: ListenOptions): Promise<() => number> {
    const log = this.#log
    const onFull = () => log.warn({ connections: connectionsMax }, 'connection limit reached; rejecting new clients')
    const countClients = manageConnections(this.server, connectionsMax, onFull, protection, this.#callers)
    await listen(this.server, address)
    this.#health.setServing(true)
    log.info(id === undefined ? { address } : { address, id }, 'listening')
    if (protection?.certifiesClients === false) this.#gate.warnIfNoTokens()
    if (protection === null && isExposed(address)) {
      log.warn({}, 'without TLS, anyone who can reach this node can read and change all data')
    }
    return countClients
  }

  /** Starts listening without a node. Clients are told that this server is unavailable, so that they use another. */
  async listenForPeers({ address, connectionsMax, protection }: ListenOptions): Promise<void> {
    // The gate is not open, so it rejects these calls. Unknown methods would look like an incompatible version.
    for (const service of [StoreService, AdminService]) this.server.addService(service, {})
    manageConnections(this.server, connectionsMax, () => undefined, protection)
    await listen(this.server, address)
  }

  /** Makes health checks report that clients should use another server. */
  markNotServing(): void {
    this.#health.setServing(false)
  }

  /**
   * Closes each client stream once its pending requests have been answered. The caller must stop the node or gateway as
   * soon as this method returns, so that new requests are rejected.
   */
  endStreams(): void {
    this.#clients?.close()
  }

  /** Gives calls in progress a short time to finish, and then closes all connections. */
  async close(): Promise<void> {
    // Limit the wait, because `tryShutdown` waits for every connection to close and could hang forever.
    const timeout = pause(SHUTDOWN_MS_MAX, undefined, { ref: false })
    await Promise.race([promisify(this.server.tryShutdown.bind(this.server))(), timeout])
    this.release()
  }

  /** Closes everything immediately. Idempotent. */
  release(): void {
    this.#gate.close()
    this.server.forceShutdown()
  }
}
