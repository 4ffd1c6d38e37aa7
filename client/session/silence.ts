import { STREAM_WINDOW_BYTES } from '../../proto/transport/http2/frames.ts'
import { LIMITS } from '../limits.ts'

/**
 * Measures how long a stream has been silent.
 *
 * A healthy stream may be stuck behind other streams on the same connection. So we estimate how long their data would
 * take to arrive over a slow network, and do not count that time as silence.
 *
 * This allowance is limited to one flow-control window, which is the most data that can be queued. The limit matters
 * when a proxy serves several nodes over one connection: traffic from a healthy node could otherwise make a dead node
 * look alive forever.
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
