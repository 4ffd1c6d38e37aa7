import type { OutgoingHttpHeaders } from 'node:http2'
import type { ChannelCredentials } from '@grpc/grpc-js'
import { accessBy, SILENT_MS_MAX } from '../channel.ts'
import { breakWhenSilent } from '../silence.ts'
import { type Dialed, dial, type Secure } from './dial.ts'
import { CONNECTION_WINDOW_BYTES } from './limits.ts'
import { type CallEvents, DROPPED, OutgoingCall } from './outgoing-call.ts'

export interface ConnectionEvents {
  /** The server has responded in HTTP/2. */
  ready?(): void
  /** No further call can be made. */
  retired?(): void
  /** The last event. */
  closed?(why: string): void
}

/** The server is pinged when it has been silent for this long, in ms. */
const PING_MS = 1_000

const CLOSED = 'The connection is closed'

/**
 * One connection to a node, for streaming calls. It connects immediately and never reconnects, so the owner creates another one when
 * this one is no longer usable. The owner also decides how long connecting may take.
 */
export class OutgoingConnection {
  readonly #events: ConnectionEvents
  readonly #headers: OutgoingHttpHeaders
  readonly #abandonDialing: () => void
  /** The calls that have not ended, with their paths. */
  readonly #calls = new Map<OutgoingCall, string>()
  #dialed: Dialed | undefined
  #isRetired = false
  #isClosed = false

  /** `address`: `host:port`. `credentials`: from `credentialsFor`. */
  constructor(address: string, credentials: ChannelCredentials, events: ConnectionEvents = {}) {
    const access = accessBy(credentials)
    const { authorization } = access
    this.#events = events
    this.#headers = { ':authority': address, ...(authorization !== null && { authorization }) }
    const secure: Secure = (socket, isAbandoned) => access.secure(address, socket, isAbandoned)
    this.#abandonDialing = dial(address, secure, (outcome) => {
      if ('session' in outcome) this.#connected(outcome)
      else this.close(outcome.message)
    })
  }

  /** Whether the server has responded. */
  get isReady(): boolean {
    return this.#dialed !== undefined
  }

  /** Whether further calls can be made. */
  get isUsable(): boolean {
    return !this.#isRetired && this.#dialed?.session.destroyed !== true
  }

  /** Grows with every byte from the server. */
  get bytesRead(): number {
    return this.#dialed?.carrier.bytesRead ?? 0
  }

  /** Calls the method at `path`. Nothing is sent before the connection is ready. */
  call(path: string, events: CallEvents): OutgoingCall {
    const call: OutgoingCall = new OutgoingCall({
      ...events,
      ended: (how, wasSent) => {
        this.#calls.delete(call)
        events.ended(how, wasSent)
      },
    })
    this.#calls.set(call, path)
    if (!this.isUsable) call.cancel(CLOSED)
    else if (this.#dialed !== undefined) this.#start(call, path, this.#dialed)
    return call
  }

  /** Ends all calls with `why` as their details. Idempotent. */
  close(why = CLOSED): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#abandonDialing()
    for (const call of this.#calls.keys()) call.cancel(why)
    this.#dialed?.session.destroy()
    this.#dialed?.carrier.destroy()
    this.#retire()
    this.#events.closed?.(why)
  }

  #connected(dialed: Dialed): void {
    const { session, socket, carrier } = dialed
    this.#dialed = dialed
    session.setLocalWindowSize(CONNECTION_WINDOW_BYTES)
    session.on('goaway', () => this.#retire())
    session.on('close', () => this.close(DROPPED))
    // The session would notice the end of the socket only a few turns of the event loop later.
    for (const event of ['end', 'close']) socket.on(event, () => this.close(DROPPED))
    breakWhenSilent(carrier, SILENT_MS_MAX, (silentMs) => {
      // Any data from the server counts, so the response itself is not needed.
      if (silentMs === PING_MS && !session.destroyed) session.ping(() => undefined)
    })
    for (const [call, path] of this.#calls) this.#start(call, path, dialed)
    this.#events.ready?.()
  }

  #start(call: OutgoingCall, path: string, { session }: Dialed): void {
    call.start(session, { ...this.#headers, ':path': path })
  }

  #retire(): void {
    if (this.#isRetired) return
    this.#isRetired = true
    this.#events.retired?.()
  }
}
