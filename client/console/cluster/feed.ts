import { computed, effect, signal } from '@preact/signals'
import { Problem } from '../api/ask.ts'
import { follow, type ServerEvent } from '../api/follow.ts'
import { token } from '../api/token.ts'
import { type Moment, momentOf } from './history.ts'
import { outageIn, type Top } from './top.ts'

/** How far the charts go back, in ms, at most. */
const HISTORY_MS = 5 * 60_000
/** Charts have this width from the start, in ms. */
const SHOWN_MS_MIN = 60_000
/** A new stream begins with the last news once more, and what comes within this time, in ms, takes the place of the last. */
const SAME_MS_MAX = 300

/** The latest news; null: none yet. */
export const top = signal<Top | null>(null)
/** Why nothing can be read or written at the moment; null: it can, as far as is known. */
export const outage = computed(() => (top.value === null ? null : outageIn(top.value)))
/** One for each second of the last minutes, in order. */
export const moments = signal<readonly Moment[]>([])
/** The time that the charts show, in ms since 1970. It grows until it has its full length. */
export const shownTime = computed(() => {
  const [first, last] = [moments.value.at(0)?.timeMs ?? 0, moments.value.at(-1)?.timeMs ?? 0]
  return { fromMs: Math.min(first, last - SHOWN_MS_MIN), toMs: last }
})
/** Why there is no news at the moment. */
export const feedProblem = signal<Problem | null>(null)

/** Follows what the cluster does for as long as the page is open. */
export function followCluster(): void {
  effect(() => {
    // Another token may see more.
    token.value
    const stop = new AbortController()
    const onLost = (detail: string) => {
      feedProblem.value = new Problem({ code: 'unreachable', detail })
    }
    follow({ next: async () => 'v1/top', hear, onLost, signal: stop.signal }).catch((error) => {
      feedProblem.value = error
    })
    return () => stop.abort()
  })
}

function hear({ data }: ServerEvent): void {
  const news = JSON.parse(data) as Top
  const timeMs = Date.now()
  const kept = moments.value.filter((moment) => {
    return moment.timeMs > timeMs - HISTORY_MS && moment.timeMs < timeMs - SAME_MS_MAX
  })
  moments.value = [...kept, momentOf(news, timeMs)]
  top.value = news
  feedProblem.value = null
}
