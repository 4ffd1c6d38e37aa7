import { STREAM_WINDOW_BYTES } from '../../proto/transport/http2/frames.ts'
import { LIMITS } from '../limits.ts'

/**
 * Measures how long a stream has been silent.
 *
 * A healthy stream can be delayed by other traffic on the same connection. We estimate how long that traffic would take
 * to arrive over a slow network, and do not count that time as silence.
 *
 * The estimate covers at most one flow-control window of traffic. A proxy can serve several nodes over one connection,
 * so without this limit, a busy node could make a dead node look alive forever.
 */
export class Silence {
  #ms = 0
  #excusableBytes = STREAM_WINDOW_BYTES

  get ms(): number {
    return this.#ms
  }

  /**
   * Records an interval in which this stream received nothing. `otherBytes` is the amount of other data that arrived on
   * the same connection during the interval.
   */
  add(intervalMs: number, otherBytes: number): void {
    const bytes = Math.min(Math.max(0, otherBytes), this.#excusableBytes)
    this.#excusableBytes -= bytes
    this.#ms += Math.max(0, intervalMs - Math.floor(bytes / LIMITS.slowBytesPerMs))
  }
}
