import { ForwardFrame, ForwardService } from '../../proto/gen/decree/v1/peer.ts'
import type { OutgoingCall, OutgoingConnection } from '../../proto/transport/http2/outgoing.ts'
import { encoded } from '../../proto/wire/encode.ts'
import type { Backing } from '../core/index.ts'
import type { Request, Respond, Response } from '../exec/requests.ts'
import { FrameQueue } from '../shared/frames.ts'
import { LIMITS } from '../shared/limits.ts'
import { decodeResponses, encodeForwarded, FORWARD_PROTOCOL_VERSION } from './codec.ts'

/** A request to be forwarded. */
export interface RequestToForward {
  readonly request: Request
  readonly respond: Respond
  /** Number of nodes that the request has been sent to. */
  readonly hops: number
}

/** A forwarded request that is waiting for the leader's response. */
export interface PendingRequest extends RequestToForward {
  /** Encoded size. */
  readonly bytes: number
  /**
   * Whether we answered the client without waiting for the leader, e.g. after a timeout. If so, the leader's response
   * is dropped.
   */
  hasResponse: boolean
  /** Stops watching the chosen decrees for this request's result. Must be called once the request is settled. */
  release: () => void
}

export interface StreamEvents {
  /** Called with the leader's response. `encoded` is its wire form, which can be copied to a client's stream. */
  responded(passed: PendingRequest, response: Response, encoded: Uint8Array): void
  /**
   * Called when the stream closes. This is always the last event. Requests in `unsent` were not executed; those in
   * `sent` may have been.
   */
  ended(sent: readonly PendingRequest[], unsent: readonly PendingRequest[]): void
}

/** If the leader has not accepted a new stream after this many intervals of `POLL_MS`, the stream is closed. */
const OPEN_POLLS_MAX = 20
const POLL_MS = 100

/** A stream to a leader. It is not reopened when it ends; the forwarder creates another one. */
export class LeaderStream {
  readonly #events: StreamEvents
  readonly #nowMs: () => number
  readonly #call: OutgoingCall
  readonly #queue: FrameQueue
  readonly #timer: NodeJS.Timeout
  /** The pending requests, in ascending order of their ids. */
  readonly #pending = new Map<number, PendingRequest>()
  #lastId = 0
  #isOpen = false
  #isClosed = false
  #isFlushDue = false

  /** Opens the stream. `nowMs` must read the same clock that request deadlines use. */
  constructor(connection: OutgoingConnection, events: StreamEvents, nowMs: () => number) {
    this.#events = events
    this.#nowMs = nowMs
    const call = connection.call(ForwardService.pass.path, {
      accepted: () => this.#opened(),
      message: (frame) => this.#received(frame),
      ended: () => this.end(),
    })
    this.#call = call
    this.#queue = new FrameQueue(LIMITS.peerFrameBytesMax, (frame, written) => {
      call.write(frame, (error: unknown) => {
        if (!error && !this.#isClosed) written()
      })
    })
    call.write(encoded(ForwardFrame, { protocolVersion: FORWARD_PROTOCOL_VERSION, requests: [] }))
    let polls = 0
    this.#timer = setInterval(() => {
      // After an event loop stall, a plain timeout could fire while the leader's reply sits unread in the socket. Count
      // timer ticks instead, because even a long stall counts as just one tick.
      polls += 1
      if (polls >= OPEN_POLLS_MAX) this.end()
    }, POLL_MS)
  }

  /** Whether the leader has accepted the stream. */
  get isOpen(): boolean {
    return this.#isOpen
  }

  /** The requests that are still waiting for the leader's response. */
  get waiting(): Iterable<PendingRequest> {
    return this.#pending.values()
  }

  /**
   * Sends a request. Throws an Error if the request cannot be encoded.
   *
   * `backing` contains this node's promised ballot, which helps the leader confirm its leadership before serving a
   * read.
   */
  send(passed: RequestToForward, backing: Backing | null): PendingRequest {
    this.#lastId += 1
    const part = encodeForwarded(this.#lastId, passed.request, this.#nowMs(), backing)
    const { request, respond, hops } = passed
    const pending: PendingRequest = {
      request,
      respond,
      hops,
      bytes: part.length,
      hasResponse: false,
      release: () => {},
    }
    this.#pending.set(this.#lastId, pending)
    this.#queue.add(part)
    if (this.#isOpen && !this.#isFlushDue) {
      this.#isFlushDue = true
      // Defer the flush, so that all requests from this event loop turn share a frame.
      setImmediate(() => this.#flush())
    }
    return pending
  }

  /** Closes the stream and reports its unanswered requests through the `ended` event. Idempotent. */
  end(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    clearInterval(this.#timer)
    this.#call.cancel()
    const all = [...this.#pending.values()]
    const unsent = this.#queue.takeWaiting().length
    this.#pending.clear()
    // Requests are sent in order, so the unsent ones are at the end of `all`.
    this.#events.ended(all.slice(0, all.length - unsent), all.slice(all.length - unsent))
  }

  #opened(): void {
    clearInterval(this.#timer)
    this.#isOpen = true
    this.#flush()
  }

  #flush(): void {
    this.#isFlushDue = false
    if (!this.#isClosed) this.#queue.flush()
  }

  #received(frame: Buffer): void {
    if (this.#isClosed) return
    try {
      for (const { id, response, encoded } of decodeResponses(frame)) {
        const passed = this.#pending.get(id)
        if (passed === undefined) continue
        this.#pending.delete(id)
        this.#events.responded(passed, response, encoded)
      }
    } catch {
      // After an undecodable frame, the rest of the stream cannot be trusted either.
      this.end()
    }
  }
}
