import { promises as dns } from 'node:dns'
import { once } from 'node:events'
import { type AddressInfo, createServer, isIP, type Server as Listener } from 'node:net'
import { Server, ServerCredentials, type ServerInterceptor, status } from '@grpc/grpc-js'
import { hostOf, portOf } from '../../proto/address.ts'
import type { IncomingCall } from '../../proto/grpc/incoming-call.ts'
import { SERVER_OPTIONS } from '../shared/limits.ts'
import { reasonOf } from '../shared/reason.ts'
import { type ConnectionPolicy, Connections } from './connections.ts'

/** Decides which calls reach their handlers. */
export interface Guard {
  /** For the calls that grpc-js serves. */
  readonly interceptor: ServerInterceptor
  /** Calls `enter` if the call may be served, and otherwise refuses it. */
  enter(call: IncomingCall, enter: () => void): void
}

/** The handlers of streams encode and decode their messages themselves, and use only the methods that `IncomingCall` has. */
type StreamHandler = (call: IncomingCall) => void

/**
 * The gRPC server of a node. Services are added as on any server of grpc-js, but it listens with `listen` instead of `bindAsync`,
 * because it manages its connections itself.
 */
export class NodeServer extends Server {
  readonly #guard: Guard | undefined
  readonly #handlers = new Map<string, StreamHandler>()
  readonly #listeners: Listener[] = []
  #connections: Connections | undefined
  #isClosed = false

  /** Without `guard`, all calls are served. */
  constructor(guard?: Guard) {
    super({ ...SERVER_OPTIONS, interceptors: guard === undefined ? [] : [guard.interceptor] })
    this.#guard = guard
  }

  /** The number of connections from clients. */
  get clients(): number {
    return this.#connections?.clients ?? 0
  }

  /** `addService` calls it for each method. */
  override register: Server['register'] = (path, handler, ...more) => {
    const isNew = super.register(path, handler, ...more)
    if (isNew) this.#handlers.set(path, handler as unknown as StreamHandler)
    return isNew
  }

  /**
   * Listens on all IP addresses of the host in `address` (`host:port`), and returns the port. Rejects with the system's error if none
   * of them can be used. Call it once.
   */
  async listen(address: string, policy: ConnectionPolicy): Promise<number> {
    const host = hostOf(address)
    const ips = isIP(host) === 0 ? await dns.lookup(host, { all: true }) : [{ address: host }]
    const injector = this.createConnectionInjector(ServerCredentials.createInsecure())
    const connections = new Connections({ injector, serve: (call) => this.#serve(call) }, policy)
    this.#connections = connections
    let port = portOf(address)
    const errors: unknown[] = []
    for (const { address: ip } of ips) {
      const listener = createServer((socket) => connections.accept(socket))
      try {
        await once(listener.listen(port, ip), 'listening')
        port = (listener.address() as AddressInfo).port
        this.#listeners.push(listener)
      } catch (error) {
        errors.push(error)
      }
    }
    if (this.#listeners.length === 0) throw errors[0]
    if (this.#isClosed) this.forceShutdown()
    return port
  }

  override tryShutdown(done: (error?: Error) => void): void {
    const closed = this.#stopListening()
    this.#connections?.drain()
    void closed.then(() => super.tryShutdown(done))
  }

  override forceShutdown(): void {
    void this.#stopListening()
    this.#connections?.destroy()
    super.forceShutdown()
  }

  /** Resolves when all connections are closed. */
  #stopListening(): Promise<unknown> {
    this.#isClosed = true
    return Promise.all(this.#listeners.splice(0).map((listener) => once(listener.close(), 'close')))
  }

  #serve(call: IncomingCall): void {
    const handler = this.#handlers.get(call.path)
    if (handler === undefined) {
      return call.refuse({
        code: status.UNIMPLEMENTED,
        details: `The server does not implement the method ${call.path}`,
      })
    }
    const enter = () => {
      call.resume()
      try {
        handler(call)
      } catch (error) {
        // As grpc-js does, so that one call cannot end the process.
        call.refuse({ code: status.UNKNOWN, details: `The call could not be served: ${reasonOf(error)}` })
      }
    }
    if (this.#guard === undefined) enter()
    else this.#guard.enter(call, enter)
  }
}
