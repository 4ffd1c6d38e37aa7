import { LIMITS } from '../limits.ts'
import type { FrameStream } from './channel.ts'
import { Silence } from './silence.ts'

/** The interval between liveness checks, in ms. */
const CHECK_MS = 500

/**
 * The probe is a deliberately invalid request. Nodes of every version reject it immediately, without involving the
 * leader. Real requests never use number 0, so the response is unambiguous.
 */
const PROBE = { number: 0, timeoutMs: 0, kind: undefined } as const

/**
 * Detects a node that hangs behind an HTTP/2 proxy. The proxy answers pings itself and keeps the connection alive, so
 * only data on the stream shows that the node is running. If requests are pending and the stream is silent, a probe is
 * sent on the same stream.
 */
export class Liveness {
  readonly #line: FrameStream
  readonly #onSilent: () => void
  readonly #connectionBytes: () => number
  readonly #timer: NodeJS.Timeout | undefined
  /** The sizes of the requests that might still be in transit, oldest first. */
  readonly #inTransit: number[] = []
  #receivedBytes = 0
  #arrivedBytes = 0
  #silence = new Silence()
  /**
   * Extra time allowed for the probe's response, because on a slow network the probe queues behind earlier requests.
   */
  #uploadMs = 0

  /**
   * `onSilent` is called when the node has not responded to a probe in time. `connectionBytes` returns the bytes
   * received on all streams of the connection.
   */
  constructor(line: FrameStream, onSilent: () => void, connectionBytes: () => number) {
    this.#line = line
    this.#onSilent = onSilent
    this.#connectionBytes = connectionBytes
    if (line.proxiedBytes !== undefined) this.#timer = setInterval(() => this.#check(), CHECK_MS).unref()
  }

  /** Records that a request of this size was written to the stream. */
  sent(bytes: number): void {
    this.#inTransit.push(bytes)
  }

  /**
   * Records that `count` responses were received. Requests arrive in order, so n responses prove that the first n
   * requests have arrived.
   */
  responded(count: number): void {
    this.#inTransit.splice(0, count)
  }

  close(): void {
    clearInterval(this.#timer)
  }

  /**
   * Probes a silent stream, and calls `onSilent` if the probe gets no response. Elapsed time is measured by counting
   * checks rather than reading the clock, so that a pause of this process is not mistaken for silence.
   */
  #check(): void {
    const receivedBytes = this.#line.proxiedBytes?.()
    const isSilent = receivedBytes === this.#receivedBytes && this.#inTransit.length > 0
    this.#receivedBytes = receivedBytes ?? 0
    const otherBytes = this.#connectionBytes() - this.#arrivedBytes
    this.#arrivedBytes += otherBytes
    if (!isSilent) this.#silence = new Silence()
    else if (this.#silence.ms < LIMITS.proxyProbeMs) {
      // Pass 0 to ignore traffic on other streams, so that a busy connection does not postpone the probe.
      this.#silence.add(CHECK_MS, 0)
      if (this.#silence.ms >= LIMITS.proxyProbeMs) this.#probe()
    } else {
      this.#silence.add(CHECK_MS, otherBytes)
      if (this.#silence.ms + CHECK_MS > LIMITS.proxySilentMs + this.#uploadMs) this.#onSilent()
    }
  }

  #probe(): void {
    this.#uploadMs = Math.floor(this.#inTransit.reduce((sum, bytes) => sum + bytes) / LIMITS.slowBytesPerMs)
    this.sent(0)
    this.#line.write({ hello: undefined, session: 0, acked: 0, requests: [PROBE] })
  }
}
