import { Metadata, Server, type ServerDuplexStream, type ServiceError, type status } from '@grpc/grpc-js'
import {
  type ClientFrame,
  type Request,
  type Response,
  type ServerFrame,
  type StatusRequest,
  type StatusResponse,
  StoreService,
  type WatchRequest,
  type WatchResponse,
} from '../../proto/gen/decree/v1/store.ts'
import { listen } from '../../proto/testing/addresses.ts'
import { encodeMembers, HEADERS } from '../../proto/wire/headers.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { GREETING_TEXT } from '../session/call.ts'
import { encodeValue } from '../value.ts'
import { NULL_VALUE } from '../wire/parts.ts'

/** A request that a fake server has received. */
export interface ReceivedRequest {
  readonly request: Request
  readonly frame: ClientFrame
  /** Sends the response. A handler may keep this function and call it later. */
  readonly reply: (kind: NonNullable<Response['kind']>) => void
  /** Ends the request's stream. */
  readonly hangUp: () => void
  /** Ends the request's stream with an error. */
  readonly reject: (code: status, details: string) => void
}

/** A fake server's handler for watch requests. It may write responses to `call` at any time. */
export type WatchBehaviour = (request: WatchRequest, call: ServerDuplexStream<WatchRequest, WatchResponse>) => void

/** A fake server's request handler. The default, `defaultBehaviour`, opens sessions and commits programs. */
export type Behaviour = (received: ReceivedRequest) => void

/** A `decree.v1.Store` server in this process. Its behaviour is set by the test, and it records all frames. */
export class FakeServer {
  readonly address: string
  readonly frames: ClientFrame[] = []
  /** The number of liveness probes (requests without a kind) received. Probes are not recorded in `frames`. */
  probes = 0
  behave: Behaviour = defaultBehaviour
  /** The only valid access token, or undefined if none is required. */
  token: string | undefined
  /** The handler for watch requests. If undefined, the server lacks the method. */
  behaveWatched: WatchBehaviour | undefined
  /** Whether the server announces that it forwards requests to the leader instead of redirecting the client. */
  forwardsRequests = false
  /** Whether the server announces that clients can ask it to forward a request to the leader. */
  forwardsOnRequest = false
  /** The member addresses that the server announces, if any. */
  members: readonly string[] = []
  status: StatusResponse | undefined
  /** If false, status requests that ask for a hash of the data fail. */
  canHash = true
  /** All status requests, in order. */
  readonly statusRequests: StatusRequest[] = []
  readonly #server: Server

  private constructor(server: Server, address: string) {
    this.#server = server
    this.address = address
  }

  static async start(behave: Behaviour = defaultBehaviour, address?: string): Promise<FakeServer> {
    const server = new Server()
    const fake = new FakeServer(server, await listen(server, address))
    fake.behave = behave
    server.addService(StoreService, {
      session: (call: ServerDuplexStream<ClientFrame, ServerFrame>) => fake.#serve(call),
      watch: (call: ServerDuplexStream<WatchRequest, WatchResponse>) => {
        call.on('error', () => {})
        if (fake.behaveWatched === undefined) call.emit('error', { code: 12, details: 'unknown method Watch' })
        else call.on('data', (request: WatchRequest) => fake.behaveWatched?.(request, call))
      },
      execute: (_call: unknown, callback: (error: Partial<ServiceError>) => void) => callback({ code: 12 }),
      status: (
        { request }: { request: StatusRequest },
        callback: (error: Partial<ServiceError> | null, response?: StatusResponse) => void,
      ) => {
        fake.statusRequests.push(request)
        if (fake.status === undefined) callback({ code: 12 })
        else if (request.hash && !fake.canHash) callback({ code: 13, details: 'the data cannot be read' })
        else callback(null, fake.status)
      },
    })
    return fake
  }

  /** All programs received so far, in order, except the greeting that each client sends when it connects. */
  get programs(): readonly Request[] {
    return this.#requests.filter((request) => request.kind?.$case === 'program' && !isGreeting(request))
  }

  /** How many times clients have asked to open a session. */
  get opened(): number {
    return this.#requests.filter(({ kind }) => kind?.$case === 'open').length
  }

  stop(): void {
    this.#server.forceShutdown()
  }

  get #requests(): readonly Request[] {
    return this.frames.flatMap(({ requests }) => requests)
  }

  #serve(call: ServerDuplexStream<ClientFrame, ServerFrame>): void {
    call.on('error', () => {})
    const [authorization] = call.metadata.get('authorization')
    const isValid = () => this.token === undefined || authorization === `Bearer ${this.token}`
    if (!isValid()) {
      call.emit('error', { code: 16, details: 'the access token is not valid' })
      return
    }
    let hasGreeted = false
    const greet = () => {
      if (hasGreeted) return
      hasGreeted = true
      const metadata = new Metadata()
      if (this.forwardsRequests) metadata.set(HEADERS.forwardsRequests, 'true')
      if (this.forwardsOnRequest) metadata.set(HEADERS.forwardsOnRequest, 'true')
      if (this.members.length > 0) {
        metadata.set(HEADERS.members, encodeMembers({ version: 1, addresses: this.members }))
      }
      call.sendMetadata(metadata)
    }
    if (this.forwardsRequests) greet()
    call.on('data', (frame: ClientFrame) => {
      const isProbe = frame.requests.some(({ kind }) => kind === undefined)
      if (isProbe) this.probes += 1
      else this.frames.push(frame)
      for (const request of frame.requests) {
        const reply: ReceivedRequest['reply'] = (kind) => {
          // Drop the reply if the stream has ended. A late write would destroy the stream before the final gRPC status
          // is sent, and the client would wait forever.
          if (call.writableEnded) return
          greet()
          call.write({ responses: [{ number: request.number, kind }], members: undefined })
        }
        if (isProbe) {
          reply(failed('protocol_error', `Request ${request.number} has an unknown type.`))
          continue
        }
        if (!isValid()) {
          reply(failed('not_allowed', 'the access token is not valid'))
          continue
        }
        this.behave({
          request,
          frame,
          reply,
          hangUp: () => call.end(),
          reject: (code, details) => call.emit('error', { code, details }),
        })
      }
    })
  }
}

/** The session id returned by the default request handler, `defaultBehaviour`. */
export const SESSION = 7

/**
 * The default request handler. It opens sessions, and reports every program as committed at revision 1 with no reads.
 */
export function defaultBehaviour({ request, reply }: ReceivedRequest): void {
  reply(request.kind?.$case === 'open' ? { $case: 'opened', value: { session: SESSION } } : committed({}))
}

/**
 * Returns a handler that passes the test's programs to `behave`. Clients also send requests automatically when they
 * connect or open a session. Those requests get the default response.
 */
export function programs(behave: Behaviour): Behaviour {
  return (received) =>
    received.request.kind?.$case === 'open' || isGreeting(received.request)
      ? defaultBehaviour(received)
      : behave(received)
}

/** Whether this is the request that clients send automatically when they connect. */
export function isGreeting({ kind }: Request): boolean {
  return kind?.$case === 'program' && kind.value.text === GREETING_TEXT
}

/** A redirect to the server at `address`. */
export function redirect(address: string, proposed = false): NonNullable<Response['kind']> {
  return { $case: 'redirect', value: { address, leader: '', proposed } }
}

/** Builds a failure response. A `retryAfterMs` of 0 means that no retry delay is suggested. */
export function failed(
  code: string,
  message: string,
  unknown = false,
  retryAfterMs = 0,
): NonNullable<Response['kind']> {
  return { $case: 'failed', value: { code, message, unknown, position: undefined, retryAfterMs } }
}

export function committed(
  reads: { readonly [key: string]: WireValue },
  value: WireValue = NULL_VALUE,
  revision = 1,
): NonNullable<Response['kind']> {
  const entries = Object.entries(reads).map(([key, held]) => ({ key, value: held }))
  return { $case: 'committed', value: { revision, reads: entries, value, complete: true } }
}

export function text(value: string): WireValue {
  return encodeValue(value, 'the text')
}
