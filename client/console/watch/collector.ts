/** Above this many events per second, the rendering delay increases to `BUSY_FLUSH_DELAY_MS`. */
const BUSY_EVENTS_PER_SECOND = 200
/**
 * How long events are buffered before they are shown, in ms. Without batching, rendering could not keep up with a busy
 * stream.
 */
const FLUSH_DELAY_MS = 100
const BUSY_FLUSH_DELAY_MS = 1_000

/** Buffers events and displays them in batches, because thousands can arrive in quick succession. */
export class Collector<Event> {
  readonly #show: (events: readonly Event[]) => void
  #events: Event[] = []
  #timer: ReturnType<typeof setTimeout> | undefined
  #pauseMs = FLUSH_DELAY_MS

  constructor(show: (events: readonly Event[]) => void) {
    this.#show = show
  }

  add(event: Event): void {
    this.#events.push(event)
    this.#timer ??= setTimeout(() => this.show(), this.#pauseMs)
  }

  /** Shows the buffered events immediately. */
  show(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    const events = this.#events
    this.#events = []
    this.#pauseMs =
      events.length > (BUSY_EVENTS_PER_SECOND * this.#pauseMs) / 1_000 ? BUSY_FLUSH_DELAY_MS : FLUSH_DELAY_MS
    this.#show(events)
  }
}
