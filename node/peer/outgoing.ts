import { status } from '@grpc/grpc-js'
import { PeerFrame, PeerService } from '../../proto/gen/decree/v1/peer.ts'
import type { OutgoingCall, OutgoingConnection } from '../../proto/transport/http2/outgoing.ts'
import type { Status } from '../../proto/transport/http2/stream.ts'
import { unshared } from '../../proto/wire/encode.ts'
import { FrameQueue } from '../shared/frames.ts'
import { LIMITS } from '../shared/limits.ts'
import { helloOf } from './frame.ts'
import type { Traffic } from './network.ts'

/** Callbacks that report the state of an outgoing stream. */
export interface OutgoingEvents {
  /** The peer has accepted the stream. Messages sent from here on arrive unless the stream breaks. */
  opened(): void
  /** An attempt to open the stream has failed. */
  failed(): void
  /** The peer was reached but rejected this stream. `why` is the reason that the peer gave. */
  refused(why: string): void
}

/** The stream for one class of traffic to one peer. */
export type OutgoingStream = ReturnType<typeof outgoingStream>

/**
 * Opens the stream for one traffic class to one peer. A broken stream is reopened immediately, and failed attempts are
 * retried indefinitely with a backoff of 100 ms to 1 s. Each stream has its own connection, so that streams do not
 * delay each other. Each attempt resolves the peer's host name again, because its address may have changed.
 *
 * `connect` opens a connection to the peer. `address` is this node's address, which identifies it to the peer.
 */
export function outgoingStream(
  connect: () => OutgoingConnection,
  address: string,
  traffic: Traffic,
  events: OutgoingEvents,
) {
  const isLiveness = traffic === 'liveness'
  const hello = PeerFrame.encode({ hello: helloOf(address, isLiveness), messages: [] }).finish()
  const bufferBytesMax = isLiveness ? LIMITS.livenessBufferBytesMax : LIMITS.peerBufferBytesMax
  let call: OutgoingCall | null = null
  let state: 'opening' | 'open' | 'failing' | 'closed' = 'opening'
  let pauseMs = 0
  let attemptMs = CONNECT_TIMEOUT_MS_MIN
  let triedAtMs = 0
  let openedAtMs = 0
  let timer: NodeJS.Timeout | undefined
  let isFlushDue = false
  let onClosed: (() => void) | null = null

  /**
   * Creates a fresh send queue for each connection attempt. A queue limits the number of unfinished writes, so a reused
   * queue could be blocked by writes that are stuck on the old connection.
   */
  const newQueue = (): FrameQueue =>
    new FrameQueue(
      LIMITS.peerFrameBytesMax,
      (frame, written) => {
        const own = call
        own?.write(frame, (error: unknown) => {
          if (!error && call === own) written()
        })
      },
      isLiveness ? LIVENESS_PENDING_WRITES_MAX : undefined,
    )
  let queue = newQueue()

  const flush = (): void => {
    isFlushDue = false
    if (state === 'open') queue.flush()
  }

  const open = (): void => {
    const connection = connect()
    const own: OutgoingCall = connection.call(PeerService.exchange.path, {
      accepted: () => opened(own),
      ended: (how) => {
        connection.close()
        ended(how)
      },
    })
    call = own
    own.write(hello)
    triedAtMs = performance.now()
    // Without a timeout, an attempt to connect to an unreachable host could hang forever.
    timer = setTimeout(() => {
      attemptMs = Math.min(CONNECT_TIMEOUT_MS_MAX, attemptMs * 2)
      own.cancel()
    }, attemptMs)
  }

  const opened = (own: OutgoingCall): void => {
    if (call !== own || state === 'closed') return
    clearTimeout(timer)
    attemptMs = CONNECT_TIMEOUT_MS_MIN
    state = 'open'
    openedAtMs = performance.now()
    events.opened()
    flush()
  }

  const ended = (end: Status): void => {
    call = null
    clearTimeout(timer)
    if (state === 'closed') return onClosed?.()
    if (REJECTION_STATUSES.has(end.code)) events.refused(end.details)
    // An event handler may have closed the stream, so check after each handler call.
    if (isClosed()) return
    const carried = queue.takeWaiting()
    queue = newQueue()
    if (state === 'open') {
      if (performance.now() - openedAtMs > BACKOFF_MS_MAX) pauseMs = 0
      state = 'opening'
      // The stream was working until now, so the peer may be back soon. Keep the unsent messages for the next attempt.
      for (const part of carried) queue.add(part)
    } else {
      state = 'failing'
      events.failed()
    }
    if (isClosed()) return
    timer = setTimeout(open, pauseMs)
    pauseMs = Math.min(BACKOFF_MS_MAX, Math.max(BACKOFF_MS_MIN, pauseMs * 2))
  }

  const isClosed = (): boolean => state === 'closed'

  open()
  return {
    isOpen: (): boolean => state === 'open',
    /**
     * Sends `part`, an encoded `PeerFrame` that contains one message. Drops the frame if the peer is known to be
     * unreachable or the send queue is full.
     */
    send: (part: Uint8Array): void => {
      if (state === 'failing' || state === 'closed') return
      if (queue.bytes + part.length > bufferBytesMax) return
      // A small frame is a slice of a larger buffer. If the queue is long, copy the frame, so that it does not pin the
      // whole buffer while it waits.
      queue.add(queue.bytes > BACKLOG_BYTES ? unshared(part) : part)
      if (state !== 'open') return
      if (isLiveness) queue.flush()
      else if (!isFlushDue) {
        // Flush in a microtask, so that messages sent back to back can share one frame.
        isFlushDue = true
        queueMicrotask(flush)
      }
    },
    /**
     * Reconnects a failing stream without waiting for the connection timeout or the backoff delay. Called when the peer
     * has just connected to this node and is therefore reachable.
     */
    retry: (): void => {
      if (state !== 'failing') return
      pauseMs = 0
      if (call !== null) {
        if (performance.now() - triedAtMs > BACKOFF_MS_MIN) call.cancel()
        return
      }
      clearTimeout(timer)
      open()
    },
    /** Closes the stream once all messages are sent, waiting at most `LINGER_MS`. */
    close: (): Promise<void> => {
      clearTimeout(timer)
      const wasOpen = state === 'open'
      state = 'closed'
      const own = call
      if (own === null || !wasOpen) {
        own?.cancel()
        return Promise.resolve()
      }
      queue.flush()
      own.end()
      return new Promise((resolve) => {
        const lingering = setTimeout(() => own.cancel(), LINGER_MS)
        onClosed = () => {
          clearTimeout(lingering)
          resolve()
        }
      })
    },
  }
}

/** The gRPC status codes with which a peer rejects a stream. Any other code is treated as a network failure. */
const REJECTION_STATUSES: ReadonlySet<status> = new Set([
  status.INVALID_ARGUMENT,
  status.FAILED_PRECONDITION,
  status.RESOURCE_EXHAUSTED,
  status.UNIMPLEMENTED,
])

/**
 * Maximum number of unfinished writes on the liveness stream. A leader keeps sending heartbeats while a long program
 * blocks the event loop (see `KeepAlive`). No write can finish during that time, so a limit of one would let only the
 * first heartbeat through.
 */
const LIVENESS_PENDING_WRITES_MAX = 16

/** A queue larger than this means that the peer is not keeping up. */
const BACKLOG_BYTES = 16 * 1024

/**
 * The minimum and maximum delay between attempts to open a stream, in ms. The first attempt after a stream breaks is
 * immediate.
 */
const BACKOFF_MS_MIN = 100
const BACKOFF_MS_MAX = 1_000

/** The initial and maximum connection timeouts, in ms. If an attempt times out, the next one waits twice as long. */
const CONNECT_TIMEOUT_MS_MIN = 2_000
const CONNECT_TIMEOUT_MS_MAX = 8_000

/** How long a closing stream waits for the peer to read the remaining messages, in ms. */
const LINGER_MS = 500
