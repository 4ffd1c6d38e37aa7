import { ClientFrameTag, ClientHelloTag, RequestTag } from '../../proto/gen/decree/v1/store.tags.ts'
import { KnownRestore } from '../../proto/gen/decree/v1/store.ts'
import { WireReader } from '../../proto/wire/reader.ts'
import { type Caller, managingLeases } from '../access/index.ts'
import { sessionName } from '../codec/session-name.ts'
import { claimedSession, type Request } from '../exec/requests.ts'
import { LIMITS } from '../shared/limits.ts'
import { protocolViolation, readBody, timeoutMs, type WireKind } from './requests.ts'

const KINDS = new Map<number, WireKind>(
  (['program', 'open', 'outcome', 'rows', 'idempotent'] as const).map((kind) => [RequestTag[kind], kind]),
)

/** A request's header. An overloaded node can use the header to reject the request without decoding the body. */
export interface RequestHead {
  readonly number: number
  readonly timeoutMs: number
  readonly kind: WireKind | undefined
  /** The offset of the request body within the frame. The body's encoding depends on `kind`. */
  readonly start: number
  readonly end: number
}

/**
 * Reads a client's frame (`decree.v1.ClientFrame`). The constructor only locates and counts the requests. They are
 * decoded later, one at a time.
 */
export class FrameReader {
  /**
   * The protocol version from the frame's `hello` field, or null if there is none. The first frame of a stream must
   * have a `hello`.
   */
  protocolVersion: number | null = null
  /** The hello's `known_restore`, still encoded. */
  #knownRestore: Uint8Array | undefined
  /** True if the client cannot reach the leader and wants this node to forward the requests. */
  readonly passOn: boolean = false
  /** The id that the client received when it opened its session, or 0 if the frame has no session. */
  readonly #session: number = 0
  readonly #acked: number = 0
  readonly #lane: string
  readonly #caller: Caller | undefined
  /** The frame's arrival time on the node's clock. Each request's timeout is measured from that moment. */
  readonly #nowMs: number
  readonly #reader: WireReader
  /** The start and end offsets of each request in the frame, as consecutive pairs. */
  readonly #offsets: number[] = []
  /** Index in `#offsets` of the next request. */
  #next = 0

  /**
   * Locates the requests in `frame`, but does not decode them yet. Throws an Error if the frame is malformed or
   * contains more than `clientFrameRequestsMax` requests.
   *
   * `lane` is the name of the queue for requests that have no session.
   */
  constructor(frame: Buffer, lane: string, caller: Caller | undefined, nowMs: number) {
    const reader = readerOf(frame)
    const end = frame.length
    this.#lane = lane
    this.#caller = caller
    this.#nowMs = nowMs
    this.#reader = reader
    while (reader.pos < end) {
      const tag = reader.uint32()
      if (tag === ClientFrameTag.requests) {
        const partEnd = reader.partEnd(end)
        if (this.#offsets.push(reader.pos, partEnd) > 2 * LIMITS.clientFrameRequestsMax) {
          throw new Error(`it has more than ${LIMITS.clientFrameRequestsMax} requests`)
        }
        reader.pos = partEnd
      } else if (tag === ClientFrameTag.session) this.#session = reader.count()
      else if (tag === ClientFrameTag.acked) this.#acked = reader.count()
      else if (tag === ClientFrameTag.passOn) this.passOn = reader.uint32() !== 0
      else if (tag === ClientFrameTag.hello) this.#readHello(reader.partEnd(end))
      else reader.skipUnknownField(tag, end)
    }
    reader.expectEnd(end)
  }

  #readHello(end: number): void {
    const reader = this.#reader
    this.protocolVersion = 0
    reader.message(end, (tag) => {
      if (tag === ClientHelloTag.protocolVersion) this.protocolVersion = reader.uint32()
      else if (tag === ClientHelloTag.knownRestore) this.#knownRestore = reader.bytes()
      else return false
      return true
    })
  }

  /** Decodes the hello's `known_restore`, if there is one. Throws an Error if it is malformed or too large. */
  knownRestore(): KnownRestore | undefined {
    const bytes = this.#knownRestore
    if (bytes === undefined) return undefined
    if (bytes.length <= LIMITS.knownRestoreBytesMax) return KnownRestore.decode(bytes)
    throw new Error(`its known_restore has more than ${LIMITS.knownRestoreBytesMax} bytes`)
  }

  /** Encoded size of the next request; null if there are no more. */
  get nextBytes(): number | null {
    const start = this.#offsets[this.#next]
    const end = this.#offsets[this.#next + 1]
    return start === undefined || end === undefined ? null : end - start
  }

  /**
   * Reads the header of the next request. Pass the result to `request` to decode the body. Throws an Error if no
   * requests remain or the header is malformed.
   */
  head(): RequestHead {
    const start = this.#offsets[this.#next]
    const end = this.#offsets[this.#next + 1]
    if (start === undefined || end === undefined) throw new Error('a frame was asked for more requests than it has')
    this.#next += 2
    const reader = this.#reader
    reader.pos = start
    let number = 0
    let givenMs = 0
    let from = end
    let to = end
    let kind: RequestHead['kind']
    while (reader.pos < end) {
      const tag = reader.uint32()
      if (tag === RequestTag.number) number = reader.count()
      else if (tag === RequestTag.timeoutMs) givenMs = reader.count()
      else if (KINDS.has(tag)) {
        kind = KINDS.get(tag)
        to = reader.partEnd(end)
        from = reader.pos
        reader.pos = to
      } else reader.skipUnknownField(tag, end)
    }
    reader.expectEnd(end)
    return { number, timeoutMs: givenMs, kind, start: from, end: to }
  }

  /**
   * Decodes the request body and builds a `Request` for the executor. Throws a BadRequest if the request is invalid.
   */
  request(head: RequestHead): Request {
    const session = this.#session
    if (head.kind === undefined) throw protocolViolation(`request ${head.number} has an unknown type.`)
    this.#reader.pos = head.start
    const { kind, claim, managesLeases } = readBody(head.kind, this.#reader, head.end)
    if (kind.type !== 'open') {
      // Looking up the outcome of an earlier request requires a session. Writes also require a session, but they are
      // checked later, after the program is compiled.
      if (session === 0 && kind.type === 'outcome') {
        throw protocolViolation(`request ${head.number} has no session; open one first.`)
      }
      if (head.number === 0) throw protocolViolation('a request has no number; requests are numbered from 1.')
    }
    const deadlineMs = this.#nowMs + timeoutMs(head.timeoutMs)
    const caller = managesLeases ? managingLeases(this.#caller) : this.#caller
    if (claim !== undefined)
      return { session: claimedSession(claim), number: 1, acked: 0, deadlineMs, caller, kind, claim }
    return {
      session: kind.type === 'open' ? '' : session === 0 ? this.#lane : sessionName('client', session),
      number: head.number,
      acked: this.#acked,
      deadlineMs,
      caller,
      kind,
    }
  }
}

/** Creates a reader over an entire encoded message. */
export function readerOf(message: Buffer): WireReader {
  // Use a plain Uint8Array view, because a Buffer's `slice` would share memory instead of copying.
  return new WireReader(new Uint8Array(message.buffer, message.byteOffset, message.byteLength))
}
