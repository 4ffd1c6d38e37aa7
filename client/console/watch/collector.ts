/** Above this many events per second, the longer pause applies. */
const MANY = 200
/** The delay before events are shown, in ms. Rendering many events takes longer than receiving them. */
const PAUSE_MS = 100
const PAUSE_MS_WITH_MANY = 1_000

/** Collects events, which can arrive by the thousand, and shows them together. */
export class Collector<Event> {
  readonly #show: (events: readonly Event[]) => void
  #events: Event[] = []
  #timer: ReturnType<typeof setTimeout> | undefined
  #pauseMs = PAUSE_MS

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
    this.#pauseMs = events.length > (MANY * this.#pauseMs) / 1_000 ? PAUSE_MS_WITH_MANY : PAUSE_MS
    this.#show(events)
  }
}
