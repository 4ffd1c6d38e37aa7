import { STREAM_WINDOW_BYTES } from '../../proto/transport/http2/frames.ts'
import { LIMITS } from '../limits.ts'

/**
 * Measures how long a stream has been silent.
 *
 * A healthy stream can look silent while its data is queued behind other streams on the same connection. We therefore
 * subtract the time that a slow network would need for their data.
 *
 * We allow for at most one flow-control window, the most that can be queued. Otherwise a busy node could mask a dead
 * node behind the same proxy forever.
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
