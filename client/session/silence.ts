import { STREAM_WINDOW_BYTES } from '../../proto/transport/http2/frames.ts'
import { LIMITS } from '../limits.ts'

/**
 * Measures how long a stream has been silent, excluding delays that other traffic can explain.
 *
 * The stream's data may be queued behind another stream's data on the same connection. The time that a slow network
 * would need to deliver that other data therefore does not count as silence. This allowance is capped at one
 * flow-control window, the most that can be queued. Without the cap, traffic from another node behind the same proxy
 * could hide the silence.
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
