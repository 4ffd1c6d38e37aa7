import { Metadata, status } from '@grpc/grpc-js'
import { ClientFrame, ServerFrame, WatchRequest, WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import { setImmediate } from '../../proto/util/timers.ts'
import { asBuffer } from '../codec/records.ts'
import type { ApiHandler } from './handler.ts'
import type { LiveRunner } from './live.ts'
import { PausableCall } from './pausable-call.ts'
import type { Rejection, StreamCall } from './response-stream.ts'
import { type Streams, serveStreams } from './streams.ts'

/** The client side of an in-process call. The server side never invokes these methods synchronously. */
export interface InProcessClient<Received = ServerFrame> {
  /** The secret of an access token. Without one, the client is unrestricted. */
  readonly token?: string | undefined
  /** Called with the response headers when the server accepts the call. */
  taken(headers: Metadata): void
  received(frame: Received): void
  /** Called when the call ends. No other callback follows. `why` is null if the server ended the call normally. */
  ended(why: Rejection | null): void
}

/** The generated protobuf encoder and decoder for a call's frames. */
interface FrameCodec<Sent, Received> {
  readonly sent: { encode(frame: Sent): { finish(): Uint8Array } }
  readonly received: { decode(frame: Buffer): Received }
}

const SESSION = { sent: ClientFrame, received: ServerFrame }
const WATCH = { sent: WatchRequest, received: WatchResponse }

/**
 * A streaming call between a client and a node in the same process, without sockets. Frames are still encoded and
 * decoded, so the two ends share no mutable objects and are subject to the same limits as a network call. Frames arrive
 * asynchronously and in order.
 */
class InProcessStream<Sent, Received> extends PausableCall implements StreamCall {
  /** Resolves when the call is closed in both directions. */
  readonly over: Promise<void>
  readonly metadata?: Metadata
  readonly #client: InProcessClient<Received>
  readonly #frames: FrameCodec<Sent, Received>
  #setOver: () => void = () => {}

  constructor(client: InProcessClient<Received>, frames: FrameCodec<Sent, Received>) {
    super()
    this.#frames = frames
    this.#client = client
    if (client.token !== undefined)
      this.metadata = Metadata.fromHttp2Headers({ authorization: `Bearer ${client.token}` })
    this.over = new Promise((resolve) => {
      this.#setOver = resolve
    })
    this.on('error', (rejection: Rejection) => setImmediate(() => this.#finish(rejection)))
  }

  // --- Methods called by the client ---

  send(frame: Sent): void {
    this.arrived(asBuffer(this.#frames.sent.encode(frame).finish()))
  }

  /** Cancels the call from the client side. The client receives no further callbacks. */
  cancel(): void {
    if (!this.#end()) return
    this.emit('cancelled')
  }

  // --- Methods called by tests and by the code that hosts the node ---

  /** Aborts the call to simulate a network failure or crash. Frames in flight are lost in both directions. */
  break(why: string): void {
    if (!this.#end()) return
    this.emit('cancelled')
    setImmediate(() => this.#client.ended({ code: status.UNAVAILABLE, details: why }))
  }

  // --- Methods called by the server ---

  sendMetadata(headers: Metadata): void {
    setImmediate(() => {
      if (!this.hasEnded) this.#client.taken(headers)
    })
  }

  write(frame: Buffer, written: () => void): void {
    setImmediate(() => {
      if (this.hasEnded) return
      this.#client.received(this.#frames.received.decode(frame))
      written()
    })
  }

  end(): void {
    setImmediate(() => this.#finish(null))
  }

  #finish(why: Rejection | null): void {
    if (this.#end()) this.#client.ended(why)
  }

  /** Marks the call as ended and resolves `over`. Returns false if the call had already ended. */
  #end(): boolean {
    if (!this.endOnce()) return false
    this.#setOver()
    return true
  }
}

/** An in-process `Session` call. */
export type InProcessCall = InProcessStream<ClientFrame, ServerFrame>
/** An in-process `Watch` call. */
export type InProcessWatch = InProcessStream<WatchRequest, WatchResponse>

export function sessionCall(client: InProcessClient): InProcessCall {
  return new InProcessStream(client, SESSION)
}

export function watchCall(client: InProcessClient<WatchResponse>): InProcessWatch {
  return new InProcessStream(client, WATCH)
}

/** Serves clients in the same process, as `serveClients` does over the network. */
export class InProcessServer {
  readonly #streams: Streams
  readonly #calls = new Set<InProcessCall | InProcessWatch>()

  constructor(handler: ApiHandler, runner?: LiveRunner) {
    this.#streams = serveStreams(handler, undefined, runner)
  }

  open(client: InProcessClient): InProcessCall {
    return this.#serve('session', sessionCall(client))
  }

  watch(client: InProcessClient<WatchResponse>): InProcessWatch {
    return this.#serve('watch', watchCall(client))
  }

  /** Closes each call once its pending requests have been answered. */
  close(): void {
    this.#streams.close()
  }

  /** Resolves when all currently open calls have ended. */
  async over(): Promise<void> {
    await Promise.all([...this.#calls].map((call) => call.over))
  }

  /** Aborts all calls, as a crash would. */
  break(why: string): void {
    for (const call of this.#calls) call.break(why)
  }

  #serve<T extends InProcessCall | InProcessWatch>(method: 'session' | 'watch', call: T): T {
    this.#calls.add(call)
    call.over.then(() => this.#calls.delete(call))
    this.#streams.accept(method, call)
    return call
  }
}
