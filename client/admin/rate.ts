/** The minimum interval between samples, in ms. */
const SAMPLE_INTERVAL_MS = 250
/** The window spans several checkpoints, during which a transfer slows down. */
const WINDOW_MS = 30_000

/** Measures how fast a count grows, and estimates the remaining time. */
export class Rate {
  /** Zero until there are two samples. */
  perSecond = 0
  #samples: readonly { readonly count: number; readonly atMs: number }[] = []

  /** Returns false if it is too soon for another sample. A lower count, or 0, restarts the measurement. */
  sample(count: number, atMs = performance.now()): boolean {
    const last = this.#samples.at(-1)
    if (last !== undefined && atMs - last.atMs < SAMPLE_INTERVAL_MS) return false
    const recent = this.#samples.filter((each) => each === last || atMs - each.atMs <= WINDOW_MS)
    const earlier = count === 0 || count < (last?.count ?? 0) ? [] : recent
    const [first] = earlier
    this.perSecond = first === undefined ? 0 : (1_000 * (count - first.count)) / (atMs - first.atMs)
    this.#samples = [...earlier, { count, atMs }]
    return true
  }

  /** Appends the time until the count reaches `total`, as in `…, 2 min left`, if there is an estimate. */
  withTimeLeft(text: string, total: number, isUpperBound = false): string {
    const left = total - (this.#samples.at(-1)?.count ?? 0)
    return this.perSecond > 0 && left > 0
      ? `${text}, ${isUpperBound ? 'at most ' : ''}${timeText(left / this.perSecond)} left`
      : text
  }
}

function timeText(seconds: number): string {
  if (seconds < 90) return `${Math.ceil(seconds)} s`
  return seconds < 5_400 ? `${Math.round(seconds / 60)} min` : `${(seconds / 3_600).toFixed(1)} h`
}
