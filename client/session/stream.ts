import type { ClientHello, Membership, Request, Response, ServerFrame } from '../../proto/gen/decree/v1/store.ts'
import { nextTick } from '../../proto/util/timers.ts'
import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import type { Channel, Ending, FrameStream, Greeting } from './channel.ts'
import { KnownClusters } from './known-clusters.ts'
import { Liveness } from './liveness.ts'

/** The version of the client protocol that this library speaks. */
export const PROTOCOL_VERSION = 1

/** A request to be sent. */
export interface Outgoing {
  /** The request's session id. It is 0 for open-session requests and read-only programs. */
  readonly session: number
  readonly request: Request
  /** Estimated size of the encoded request. */
  readonly bytes: number
}

/** The callbacks through which a stream reports to its owner. */
export interface StreamOwner {
  /**
   * Returns the sequence number to acknowledge in each frame. The client is done with all of the session's requests
   * below that number.
   */
  acked(session: number): number
  /** Called when the server accepts the stream. This proves that the server is a compatible Decree node. */
  onAccepted(stream: Stream): void
  responded(stream: Stream, response: Response): void
  /** Called when the server announces the members of its cluster. */
  onMembers(stream: Stream, members: Membership): void
  /**
   * Called when the stream has closed. Pending requests will get no response, and the next `send` opens a new stream.
   * `oversized` is the sequence number of the request that exceeded a proxy's size limit, if such a request was
   * identified.
   */
  onStreamError(stream: Stream, ending: Ending, oversized?: number): void
}

/**
 * The connection to one server. This class owns a channel, opens streams on demand, and keeps at most one stream open.
 * Requests sent in the same event loop turn are batched into one frame.
 */
export class Stream {
  readonly address: string
  readonly channel: Channel
  /** Whether the server has announced that it forwards requests to the leader. */
  forwardsRequests: boolean
  /** When to stop asking the server to forward requests to the leader, on the `performance.now()` clock. */
  #forwardUntilMs = Number.NEGATIVE_INFINITY
  #canForward = false
  /** When the latest stream was opened, on the `performance.now()` clock. */
  #openedAtMs = Number.POSITIVE_INFINITY
  /** When the server last sent anything, on the `performance.now()` clock; 0 if never. */
  heardAtMs = 0
  /** The shortest recent response time in ms, used as an estimate of the network latency. */
  readonly waitMs = new SlidingMinimum()
  /** When a stream last closed, on the `performance.now()` clock. */
  #brokeAtMs = 0
  /** The error that closed the last stream. Undefined while the current stream is healthy. */
  lastError: DecreeError | undefined
  readonly #owner: StreamOwner
  readonly #clusters: KnownClusters
  /** The cluster id that the server has announced on the current stream. */
  #cluster: string | undefined
  #line: FrameStream | undefined
  #liveness: Liveness | undefined
  #arrived = 0
  #waiting: Outgoing[] = []
  /**
   * Whether a proxy has ever closed a stream for carrying too many bytes.
   *
   * The cause could be one huge request or many small ones. To find out, each new stream sends its first request alone
   * and waits for the response. If the proxy closes that stream too, the request is too large.
   */
  #isSizeLimited = false
  /**
   * The sequence number of the request that was sent alone to test a proxy's size limit. Other requests wait for its
   * response.
   */
  #soleRequest: number | undefined

  constructor(address: string, channel: Channel, owner: StreamOwner, clusters = new KnownClusters()) {
    this.#clusters = clusters
    this.address = address
    this.channel = channel
    this.#owner = owner
    this.forwardsRequests = channel.forwardsRequests ?? false
  }

  /** Whether the stream broke within the last 200 ms and nothing has arrived since. */
  get isBroken(): boolean {
    return this.lastError !== undefined && performance.now() - this.#brokeAtMs < LIMITS.brokenMs
  }

  /** Whether a stream is open or about to be opened. */
  get isOpen(): boolean {
    return this.#line !== undefined || this.#waiting.length > 0
  }

  /**
   * Whether the server appears unreachable: it has never sent any data, and the connection attempt has failed or
   * stalled.
   */
  get isUnreachable(): boolean {
    if (this.heardAtMs > 0 || this.arrivedBytes > 0) return false
    return this.lastError !== undefined || performance.now() - this.#openedAtMs > LIMITS.reachMs
  }

  /**
   * Asks the server to forward requests for a while, because this client cannot reach the leader. Returns false if the
   * server does not support forwarding.
   */
  requestForwarding(): boolean {
    if (this.#canForward) this.#forwardUntilMs = performance.now() + LIMITS.forwardingMs
    return this.#canForward
  }

  /** Opens a stream without a request, in order to receive membership changes. */
  open(): void {
    if (this.isOpen) return
    this.#open().write({ hello: this.#hello, session: 0, acked: this.#owner.acked(0), requests: [] })
  }

  get #hello(): ClientHello {
    return { protocolVersion: PROTOCOL_VERSION, knownRestore: this.#clusters.restore }
  }

  /** Closes the stream unless it leads to the restored cluster, because its hello did not mention the restore. */
  onRestore(): void {
    const line = this.#line
    if (line === undefined || this.#cluster === this.#clusters.restore.cluster) return
    const error = new DecreeError('unreachable', `${this.address} may belong to a cluster that a restore has replaced`)
    this.#ended(line, { error, fatal: false, arrived: true })
    line.cancel()
  }

  /** A running count of the bytes received from the server, or 0 if the transport does not track them. */
  get arrivedBytes(): number {
    return this.channel.arrived?.() ?? 0
  }

  /**
   * Updates `heardAtMs` if new bytes have arrived, so that a server is not considered silent partway through a large
   * response.
   */
  checkActivity(now: number): void {
    const arrived = this.arrivedBytes
    if (arrived > this.#arrived) this.heardAtMs = now
    this.#arrived = arrived
  }

  send(outgoing: Outgoing): void {
    if (this.#waiting.push(outgoing) > 1) return
    // Applications often start several calls from promise callbacks. Wait until those callbacks have run, so that the
    // calls share one frame.
    const { soon = nextTick } = this.channel
    soon(() => this.#write())
  }

  /** Closes the stream and the channel without notifying the owner. */
  close(): void {
    this.#waiting = []
    const line = this.#line
    this.#line = undefined
    this.#liveness?.close()
    line?.cancel()
    this.channel.close()
  }

  #write(): void {
    // The stream may have closed since this write was scheduled, leaving nothing to send. We also send nothing while a
    // request is testing a proxy's size limit (see `#isSizeLimited`).
    if (this.#waiting.length === 0 || this.#soleRequest !== undefined) return
    const fresh = this.#line === undefined
    const line = this.#line ?? this.#open()
    const waiting = this.#waiting
    this.#waiting = []
    if (fresh && this.#isSizeLimited) {
      this.#waiting = waiting.splice(1)
      this.#soleRequest = waiting[0]?.request.number
    }
    // Report the size of each request, so that the liveness check allows enough time for the upload. `open` and
    // `outcome` requests are always small.
    for (const { request, bytes } of waiting)
      this.#liveness?.sent(request.kind?.$case === 'open' || request.kind?.$case === 'outcome' ? 0 : bytes)
    const passOn = performance.now() < this.#forwardUntilMs
    splitIntoFrames(waiting).forEach((frame, index) => {
      const session = frame[0]?.session ?? 0
      line.write({
        hello: fresh && index === 0 ? this.#hello : undefined,
        session,
        acked: this.#owner.acked(session),
        requests: frame.map(({ request }) => request),
        ...(passOn ? { passOn } : {}),
      })
    })
  }

  #open(): FrameStream {
    this.#openedAtMs = performance.now()
    this.#cluster = undefined
    const line = this.channel.open({
      onAccepted: (greeting) => this.#onGreeting(line, greeting),
      received: (frame) => this.#received(line, frame),
      ended: (ending) => this.#ended(line, ending),
    })
    this.#line = line
    const onSilent = () => {
      const error = new DecreeError('unreachable', `${this.address} accepts requests, but no node responds to them`)
      this.#ended(line, { error, fatal: false, arrived: true })
      line.cancel()
    }
    this.#liveness = new Liveness(line, onSilent, () => this.arrivedBytes)
    return line
  }

  #onGreeting(line: FrameStream, { forwardsRequests, forwardsOnRequest, members }: Greeting): void {
    if (line !== this.#line) return
    this.forwardsRequests = forwardsRequests
    this.#canForward = forwardsOnRequest
    this.heardAtMs = performance.now()
    this.lastError = undefined
    this.#owner.onAccepted(this)
    if (members !== undefined) this.#owner.onMembers(this, members)
  }

  #received(line: FrameStream, frame: ServerFrame): void {
    if (line !== this.#line) return
    this.heardAtMs = performance.now()
    // Mark this frame's bytes as seen, so that `checkActivity` does not later count them as new activity.
    this.#arrived = this.arrivedBytes
    this.lastError = undefined
    this.#liveness?.responded(frame.responses.length)
    if (this.#soleRequest !== undefined && frame.responses.length > 0) {
      this.#soleRequest = undefined
      this.#write()
    }
    if (frame.cluster !== undefined) {
      this.#cluster = frame.cluster
      // The server has already applied the same check to the hello.
      this.#clusters.admit(frame)
    }
    if (frame.members !== undefined) this.#owner.onMembers(this, frame.members)
    for (const response of frame.responses) {
      // Stop if the owner closed this stream while handling the previous response.
      if (line !== this.#line) return
      this.#owner.responded(this, response)
    }
  }

  #ended(line: FrameStream, ending: Ending): void {
    // Ignore the event if it comes from a stream that was already abandoned.
    if (line !== this.#line) return
    this.#line = undefined
    this.#liveness?.close()
    this.#brokeAtMs = performance.now()
    this.lastError = ending.error
    if (ending.fatal) this.forwardsRequests = false
    // Drop the unsent requests. `onStreamError` treats them like requests that were lost in transit.
    this.#waiting = []
    const oversized = ending.isTooLarge ? this.#soleRequest : undefined
    this.#soleRequest = undefined
    if (ending.isTooLarge) this.#isSizeLimited = true
    this.#owner.onStreamError(this, ending, oversized)
  }
}

/**
 * Splits requests into frames. All requests in a frame belong to the same session. A frame holds at most
 * `frameBytesMax` bytes, unless a single request is larger.
 */
function splitIntoFrames(waiting: readonly Outgoing[]): readonly (readonly Outgoing[])[] {
  const cut: Outgoing[][] = []
  let bytes = 0
  for (const outgoing of waiting) {
    const frame = cut.at(-1)
    bytes += outgoing.bytes
    if (frame?.[0]?.session === outgoing.session && bytes <= LIMITS.frameBytesMax) frame.push(outgoing)
    else {
      cut.push([outgoing])
      bytes = outgoing.bytes
    }
  }
  return cut
}

/** `SlidingMinimum` groups measurements into buckets of this size, and considers only the latest two buckets. */
const SAMPLES_PER_BUCKET = 32

/** Tracks the minimum over a sliding window of the last 32 to 64 measurements. */
class SlidingMinimum {
  #previous = Number.POSITIVE_INFINITY
  #current = Number.POSITIVE_INFINITY
  #count = 0

  /** The smallest measurement in the window, or 0 if there are no measurements. */
  get value(): number {
    const least = Math.min(this.#previous, this.#current)
    return Number.isFinite(least) ? least : 0
  }

  add(measure: number): void {
    if (measure < this.#current) this.#current = measure
    this.#count += 1
    if (this.#count < SAMPLES_PER_BUCKET) return
    this.#previous = this.#current
    this.#current = Number.POSITIVE_INFINITY
    this.#count = 0
  }
}
