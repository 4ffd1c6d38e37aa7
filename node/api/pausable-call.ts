import { EventEmitter } from 'node:events'
import { setImmediate } from '../../proto/util/timers.ts'

/** The server side of a call from within the same process. Buffers the client's frames while the call is paused. */
export abstract class PausableCall extends EventEmitter {
  /** Frames that the client has sent and the server has not yet received. */
  readonly #frames: Buffer[] = []
  #isPaused = false
  #hasEnded = false

  /** Whether the call is closed in both directions. */
  get hasEnded(): boolean {
    return this.#hasEnded
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    setImmediate(() => this.#deliver())
  }

  isPaused(): boolean {
    return this.#isPaused
  }

  /** Queues a frame from the client. It is delivered to the server in a later turn of the event loop. */
  protected arrived(frame: Buffer): void {
    this.#frames.push(frame)
    setImmediate(() => this.#deliver())
  }

  /** Marks the call as ended and discards any undelivered frames. Returns false if the call had already ended. */
  protected endOnce(): boolean {
    if (this.#hasEnded) return false
    this.#hasEnded = true
    this.#frames.length = 0
    return true
  }

  #deliver(): void {
    while (!this.#isPaused && !this.#hasEnded) {
      const frame = this.#frames.shift()
      if (frame === undefined) return
      this.emit('data', frame)
    }
  }
}
