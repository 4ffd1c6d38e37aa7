import { STREAM_WINDOW_BYTES } from '../../proto/transport/http2/frames.ts'
import { LIMITS } from '../limits.ts'

/**
 * Measures how long a stream has received nothing.
 *
 * The stream's data may be queued behind data for the other stream on the same connection, so the time that a slow
 * network would need for that data is subtracted. At most one flow-control window can be queued. Nothing is subtracted
 * for data beyond that, because behind a proxy it may come from another node.
 */
export class Silence {
  #ms = 0
  #excusableBytes = STREAM_WINDOW_BYTES

  get ms(): number {
    return this.#ms
  }

  /** Adds an interval in which the connection received `otherBytes`. */
  add(intervalMs: number, otherBytes: number): void {
    const bytes = Math.min(Math.max(0, otherBytes), this.#excusableBytes)
    this.#excusableBytes -= bytes
    this.#ms += Math.max(0, intervalMs - Math.floor(bytes / LIMITS.slowBytesPerMs))
  }
}
