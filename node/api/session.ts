import { randomInt } from 'node:crypto'
import { Metadata, status } from '@grpc/grpc-js'
import { type KnownRestore, ServerFrame } from '../../proto/gen/decree/v1/store.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { encoded } from '../../proto/wire/encode.ts'
import { encodeMembers, HEADERS } from '../../proto/wire/headers.ts'
import { type ClusterIdentity, isReplaced } from '../../proto/wire/replaced.ts'
import { type Caller, callerAt } from '../access/index.ts'
import { asBuffer } from '../codec/records.ts'
import { sessionName } from '../codec/session-name.ts'
import { failed, type Request, type Response } from '../exec/requests.ts'
import { LIMITS } from '../shared/limits.ts'
import { FrameReader, type RequestHead } from './frame-reader.ts'
import { type ApiHandler, submitTo } from './handler.ts'
import { type Intake, REJECTION_UNITS, requestUnits } from './intake.ts'
import { BadRequest, STOPPING } from './requests.ts'
import { ResponseStream, type ResponseStreamOwner, type StreamCall } from './response-stream.ts'
import { encodeResponse, encodeResponseFrame } from './responses.ts'

/** The client protocol version that this server implements. */
export const CLIENT_PROTOCOL_VERSION = 1

/** Upper bound for the random id in `#placeholderSession`. `randomInt` only supports ranges below 2^48. */
const PLACEHOLDER_ID_MAX = 2 ** 48 - 1

/** How long a client with too many pending requests should wait before retrying. */
const RETRY_AFTER_MS = 100

/**
 * Builds the response headers, which tell the client:
 * - that reads need no session
 * - which nodes are members
 * - which nodes to report round-trip times for
 * - whether this node forwards requests to the leader automatically or only when the client asks
 */
function responseHeaders(handler: ApiHandler): Metadata {
  const { measured = [], forwarder, membership = null } = handler
  const metadata = new Metadata()
  if (membership !== null) metadata.set(HEADERS.members, encodeMembers(membership))
  metadata.set(HEADERS.freeReads, 'true')
  if (measured.length > 0) metadata.set(HEADERS.nodes, measured.join())
  if (forwarder?.forwardsRequests === true) metadata.set(HEADERS.forwardsRequests, 'true')
  if (forwarder !== undefined) metadata.set(HEADERS.forwardsOnRequest, 'true')
  return metadata
}

/** Serves one client's session stream: reads its request frames and sends back response frames. */
export class SessionStream implements ResponseStreamOwner {
  readonly #call: StreamCall
  readonly #caller: Caller | undefined
  readonly #handler: ApiHandler
  readonly #intake: Intake
  readonly #onEnded: () => void
  readonly #responses: ResponseStream
  /**
   * The leader queues requests by session, so reads that have no session use this placeholder name. The name is random,
   * so that streams on different nodes do not end up sharing a queue.
   */
  readonly #placeholderSession = sessionName('reads', randomInt(1, PLACEHOLDER_ID_MAX))
  /** Frames with unread requests. We pause the stream until they are read, so there is rarely more than one. */
  readonly #frames: FrameReader[] = []
  /** Whether reading is suspended until the client has read enough responses. */
  #waitsForClient = false
  #greeted = false
  /** From the hello. Undefined if the client does not understand `ServerFrame.cluster`. */
  #knownRestore: KnownRestore | undefined
  #announced: ClusterIdentity = {}

  constructor(call: StreamCall, handler: ApiHandler, intake: Intake, onEnded: () => void) {
    this.#call = call
    this.#caller = callerAt(call)
    this.#handler = handler
    this.#intake = intake
    this.#onEnded = onEnded
    this.#responses = new ResponseStream(call, LIMITS.clientFrameBytesMax, this)
    call.on('data', (frame: Buffer) => this.#received(frame))
  }

  /** Rejects new requests, and closes the stream once all pending ones are answered. Idempotent. */
  close(): void {
    this.#responses.close()
  }

  encode(number: number, response: Response, result = encodeResponse(response)): Uint8Array {
    return encodeResponseFrame(number, result)
  }

  /**
   * Sends the new membership to the client, so that the client can still find the cluster after every node has been
   * replaced.
   */
  sendMembers(): void {
    if (this.#greeted && !this.#responses.isOver && this.#handler.membership) this.#announce()
  }

  /** Sends the members and the cluster's identity, or closes the stream if the cluster has been replaced. */
  #announce(): void {
    if (this.#rejectIfReplaced()) return
    const { membership = null, cluster, latestRestore } = this.#handler
    if (this.#knownRestore !== undefined) this.#announced = { cluster, latestRestore }
    const members = membership ? { version: membership.version, addresses: [...membership.addresses] } : undefined
    this.#call.write(asBuffer(encoded(ServerFrame, { responses: [], members, ...this.#announced })), () => undefined)
  }

  announceIfChanged(): void {
    if (this.#knownRestore === undefined) return
    const { cluster, latestRestore } = this.#handler
    const known = this.#announced
    if (cluster !== known.cluster || latestRestore?.revision !== known.latestRestore?.revision) this.#announce()
  }

  /** Requests arrive with the hello, and may carry a session that this cluster knows, so only the node can stop them. */
  #rejectIfReplaced(): boolean {
    if (this.#knownRestore === undefined || !isReplaced(this.#handler, this.#knownRestore)) return false
    this.#responses.reject(status.ABORTED, 'this node belongs to a cluster that a restore has replaced.')
    return true
  }

  drained(): void {
    if (!this.#waitsForClient || this.#responses.bytes > LIMITS.clientBufferBytesMax / 2) return
    this.#waitsForClient = false
    this.#continueReading()
  }

  hasUnread(): boolean {
    return this.#frames.length > 0
  }

  ended(): void {
    this.#frames.length = 0
    this.#onEnded()
  }

  #received(bytes: Buffer): void {
    if (this.#responses.isOver) return
    let frame: FrameReader
    try {
      frame = new FrameReader(bytes, this.#placeholderSession, this.#caller, this.#handler.nowMs())
      if (!this.#greeted) this.#knownRestore = frame.knownRestore()
    } catch (error) {
      return this.#responses.reject(status.INVALID_ARGUMENT, describeDecodeError(error))
    }
    if (!this.#greeted && !this.#greet(frame)) return
    this.announceIfChanged()
    if (this.#responses.isOver) return
    this.#frames.push(frame)
    if (this.#frames.length > 1) return
    this.#intake.tryNow((units) => this.#read(units, false))
    this.#continueReading()
  }

  /**
   * Reads requests within a budget of `units`, and returns the number of units spent. One unit is roughly one byte. If
   * `oneAtLeast` is set, the first request may exceed the budget, so that a large request cannot get stuck.
   */
  #read(units: number, oneAtLeast: boolean): number {
    let read = 0
    for (let frame = this.#frames[0]; frame !== undefined && !this.#responses.isOver; frame = this.#frames[0]) {
      const bytes = frame.nextBytes
      if (bytes === null) {
        this.#frames.shift()
        continue
      }
      const next = requestUnits(bytes)
      if (read + next > units && !(oneAtLeast && read === 0)) break
      read += next
      if (!this.#readRequest(frame)) read += REJECTION_UNITS
    }
    return read
  }

  /**
   * Schedules any unread requests for reading, and applies backpressure. The stream stays paused while we have unread
   * requests or the client has too many unread responses.
   */
  #continueReading(): void {
    if (this.#responses.isOver) return
    if (this.#responses.bytes > LIMITS.clientBufferBytesMax) {
      this.#call.pause()
      this.#waitsForClient = true
    } else if (this.#frames.length > 0) {
      this.#call.pause()
      this.#intake.add((units) => {
        const read = this.#read(units, true)
        this.#continueReading()
        return read
      })
    } else {
      if (this.#call.isPaused()) this.#call.resume()
      this.#responses.endIfDone()
    }
  }

  #greet({ protocolVersion }: FrameReader): boolean {
    if (protocolVersion === null) {
      this.#responses.reject(status.INVALID_ARGUMENT, 'the first frame of a session has no hello.')
      return false
    }
    if (protocolVersion !== CLIENT_PROTOCOL_VERSION) {
      const spoken = `this node speaks version ${CLIENT_PROTOCOL_VERSION} of the client protocol`
      this.#responses.reject(status.FAILED_PRECONDITION, `${spoken}, not ${protocolVersion}.`)
      return false
    }
    if (this.#rejectIfReplaced()) return false
    this.#greeted = true
    // Send the headers without waiting for the first response, so that the client knows early that its stream was
    // accepted.
    this.#call.sendMetadata(responseHeaders(this.#handler))
    return true
  }

  /** Decodes and submits the next request in the frame. Returns false if the request was rejected. */
  #readRequest(frame: FrameReader): boolean {
    let head: RequestHead
    try {
      head = frame.head()
    } catch (error) {
      // Without a valid header, we have no request number to respond to. Fail the whole stream instead.
      this.#responses.reject(status.INVALID_ARGUMENT, describeDecodeError(error))
      return false
    }
    const { number } = head
    if (this.#responses.isClosing || this.#handler.stopping) {
      this.#responses.send(number, STOPPING)
      return false
    }
    if (this.#responses.inFlight >= LIMITS.clientRequestsMax) {
      const rejection = failed('overloaded', `more than ${LIMITS.clientRequestsMax} requests are in progress.`)
      this.#responses.send(number, { ...rejection, retryAfterMs: RETRY_AFTER_MS })
      return false
    }
    let request: Request
    try {
      request = frame.request(head)
    } catch (error) {
      if (!(error instanceof BadRequest)) throw error
      this.#responses.send(number, error.failure)
      return false
    }
    submitTo(this.#handler, request, this.#responses.expect(number), frame.passOn)
    return true
  }
}

function describeDecodeError(error: unknown): string {
  return `a frame cannot be decoded: ${reasonOf(error)}.`
}
