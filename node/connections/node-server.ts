import { promises as dns } from 'node:dns'
import { once } from 'node:events'
import { type AddressInfo, createServer, isIP, type Server as Listener, type Socket } from 'node:net'
import { Server, ServerInterceptingCall, type ServerInterceptor, status } from '@grpc/grpc-js'
import { ForwardService, PeerService } from '../../proto/gen/decree/v1/peer.ts'
import { StoreService } from '../../proto/gen/decree/v1/store.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import type { Http2Connection } from '../../proto/transport/http2/connection.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { SERVER_OPTIONS } from '../shared/limits.ts'
import type { DirectCall } from './direct-call.ts'

/**
 * The methods that are available on direct connections, which bypass grpc-js. Their handlers must encode and decode
 * messages themselves, and may use only the API that `DirectCall` implements.
 */
const DIRECT_METHODS: ReadonlySet<string> = new Set(
  [StoreService.session, StoreService.watch, PeerService.exchange, ForwardService.pass].map(({ path }) => path),
)

/** Decides which calls reach their handlers. */
export interface Guard {
  /** Checks the calls that grpc-js serves. */
  readonly interceptor: ServerInterceptor
  /**
   * Checks a call that bypasses grpc-js. Runs the `enter` callback if the call is allowed, and rejects the call
   * otherwise.
   */
  enter(call: DirectCall, enter: () => void): void
}

/** Handles a server's incoming connections. */
interface Intake {
  accept(socket: Socket): void
  /** Intercepts each call that grpc-js serves, before the guard does. */
  readonly interceptor: ServerInterceptor
}

/**
 * A node's gRPC server. It manages its own sockets, so start it with `manageConnections` and `listen` instead of
 * `bindAsync`.
 *
 * For streaming calls, Decree's own clients and nodes can use "direct" connections, which bypass grpc-js.
 */
export class NodeServer extends Server {
  /** The open connections that bypass grpc-js. */
  readonly direct = new Set<Http2Connection>()
  /** The connections whose protocol has not been detected yet. */
  readonly opening = new Set<Socket>()
  /** The handler for incoming connections. Undefined until `manageConnections` installs it. */
  intake: Intake | undefined
  readonly #listeners: Listener[] = []
  readonly #sockets = new Set<Socket>()
  readonly #guard: Guard | undefined
  readonly #handlers = new Map<string, (call: DirectCall) => void>()
  #isClosed = false

  /** `guard` decides which calls are served. If it is omitted, the server accepts every call. */
  constructor(guard?: Guard) {
    const first: ServerInterceptor = (method, call) =>
      this.intake?.interceptor(method, call) ?? new ServerInterceptingCall(call)
    super({ ...SERVER_OPTIONS, interceptors: guard === undefined ? [first] : [first, guard.interceptor] })
    this.#guard = guard
  }

  /** Whether the server has stopped accepting connections. */
  get isClosed(): boolean {
    return this.#isClosed
  }

  /**
   * Registers a handler with grpc-js. `addService` calls this function for each method. The handlers for
   * `DIRECT_METHODS` are also saved here, to serve the connections that bypass grpc-js.
   */
  override register: Server['register'] = (path, handler, ...more) => {
    const isNew = super.register(path, handler, ...more)
    if (isNew && DIRECT_METHODS.has(path)) this.#handlers.set(path, handler as unknown as (call: DirectCall) => void)
    return isNew
  }

  /**
   * Resolves the host in `address` (`host:port`) and listens on each of its IP addresses. Returns the port. Rejects
   * with the system's error if none of the IP addresses can be used.
   */
  async listen(address: string): Promise<number> {
    const host = hostOf(address)
    const ips = isIP(host) === 0 ? await dns.lookup(host, { all: true }) : [{ address: host }]
    let port = portOf(address)
    const errors: unknown[] = []
    for (const { address: ip } of ips) {
      const listener = createServer((socket) => this.#accept(socket))
      try {
        await once(listener.listen(port, ip), 'listening')
        port = (listener.address() as AddressInfo).port
        this.#listeners.push(listener)
      } catch (error) {
        errors.push(error)
      }
    }
    if (this.#isClosed) this.forceShutdown()
    else if (this.#listeners.length === 0) throw errors[0]
    return port
  }

  serve(call: DirectCall): void {
    const handler = this.#handlers.get(call.path)
    if (handler === undefined) {
      return call.reject({ code: status.UNIMPLEMENTED, details: 'this connection does not serve the method.' })
    }
    const enter = () => {
      call.resume()
      try {
        handler(call)
      } catch (error) {
        // Catch handler errors, as grpc-js does, so that one call cannot crash the process.
        call.reject({ code: status.UNKNOWN, details: `the call could not be served: ${reasonOf(error)}` })
      }
    }
    if (this.#guard === undefined) enter()
    else this.#guard.enter(call, enter)
  }

  override tryShutdown(done: (error?: Error) => void): void {
    const closed = this.#close()
    for (const connection of this.direct) connection.goAway()
    super.tryShutdown((error) => void closed.then(() => done(error)))
  }

  override forceShutdown(): void {
    void this.#close()
    for (const connection of this.direct) connection.close()
    super.forceShutdown()
    for (const socket of this.#sockets) socket.destroy()
  }

  #accept(socket: Socket): void {
    this.#sockets.add(socket)
    // Errors can be ignored, because an error also closes the socket and the `close` event is handled.
    socket.on('error', () => undefined).once('close', () => this.#sockets.delete(socket))
    if (this.intake === undefined) socket.destroy()
    else this.intake.accept(socket)
  }

  /** Stops listening. Resolves when all connections are closed. */
  #close(): Promise<unknown> {
    this.#isClosed = true
    for (const socket of this.opening) socket.destroy()
    return Promise.all(this.#listeners.splice(0).map((listener) => once(listener.close(), 'close')))
  }
}
