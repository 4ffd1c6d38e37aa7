import type { Socket } from 'node:net'
import { Server, type ServerInterceptor, status } from '@grpc/grpc-js'
import { ForwardService, PeerService } from '../../proto/gen/decree/v1/peer.ts'
import { StoreService } from '../../proto/gen/decree/v1/store.ts'
import type { Http2Connection } from '../../proto/transport/http2/connection.ts'
import { SERVER_OPTIONS } from '../shared/limits.ts'
import { reasonOf } from '../shared/reason.ts'
import type { DirectCall } from './direct-call.ts'

/** The methods that direct connections can call. Their handlers encode and decode the messages, and use only what `DirectCall` has. */
const DIRECT: ReadonlySet<string> = new Set(
  [StoreService.session, StoreService.watch, PeerService.exchange, ForwardService.pass].map(({ path }) => path),
)

/** Decides which calls reach their handlers. */
export interface Guard {
  /** For the calls of grpc-js. */
  readonly interceptor: ServerInterceptor
  /** Calls `enter` if the call may be served, and otherwise refuses it. */
  enter(call: DirectCall, enter: () => void): void
}

/**
 * The gRPC server of a node. Once `takeConnections` has been called, it also serves direct connections: those of Decree's own clients and
 * nodes, which carry only streams and go around grpc-js.
 */
export class NodeServer extends Server {
  /** The open direct connections. */
  readonly direct = new Set<Http2Connection>()
  /** The connections that have not shown yet what they speak. */
  readonly opening = new Set<Socket>()
  readonly #guard: Guard | undefined
  readonly #handlers = new Map<string, (call: DirectCall) => void>()
  #isClosed = false

  /** Without `guard`, all calls are served. */
  constructor(guard?: Guard) {
    super({ ...SERVER_OPTIONS, interceptors: guard === undefined ? [] : [guard.interceptor] })
    this.#guard = guard
  }

  /** Whether it takes no more connections. */
  get isClosed(): boolean {
    return this.#isClosed
  }

  /** `addService` calls it for each method. */
  override register: Server['register'] = (path, handler, ...more) => {
    const isNew = super.register(path, handler, ...more)
    if (isNew && DIRECT.has(path)) this.#handlers.set(path, handler as unknown as (call: DirectCall) => void)
    return isNew
  }

  serve(call: DirectCall): void {
    const handler = this.#handlers.get(call.path)
    if (handler === undefined) {
      return call.refuse({ code: status.UNIMPLEMENTED, details: 'This connection does not serve the method.' })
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

  override tryShutdown(done: (error?: Error) => void): void {
    this.#close()
    for (const connection of this.direct) connection.goAway()
    super.tryShutdown(done)
  }

  override forceShutdown(): void {
    this.#close()
    for (const connection of this.direct) connection.close()
    super.forceShutdown()
  }

  #close(): void {
    this.#isClosed = true
    for (const socket of this.opening) socket.destroy()
  }
}
