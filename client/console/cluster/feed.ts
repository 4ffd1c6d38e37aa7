import { computed, effect, signal } from '@preact/signals'
import { Problem, UNREACHABLE } from '../api/ask.ts'
import { follow, type ServerEvent } from '../api/follow.ts'
import { token } from '../api/token.ts'
import { type Sample, sampleOf } from './history.ts'
import { outageIn, type Top } from './top.ts'

/** The maximum time span of the charts, in ms. */
const HISTORY_MS = 5 * 60_000
/** The initial time span of the charts, in ms. */
const SHOWN_MS_MIN = 60_000
/**
 * If two samples arrive within this many ms, we treat them as duplicates and keep the second. Duplicates occur because
 * each new stream starts by repeating the latest sample.
 */
const DUPLICATE_WINDOW_MS = 300

/** A node that hangs keeps its connections open. A sample can take three seconds if another node hangs. */
const SILENCE_MS_MAX = 5_000

/** The latest sample, or null before the first one. */
export const top = signal<Top | null>(null)
/** Why the cluster cannot serve reads or writes, or null if there is no known outage. */
export const outage = computed(() => (top.value === null || feedProblem.value !== null ? null : outageIn(top.value)))
/** One sample per second for the last few minutes, oldest first. */
export const samples = signal<readonly Sample[]>([])
/**
 * The start and end of the period that the charts show, in ms since 1970. As samples arrive, the period grows from
 * `SHOWN_MS_MIN` to `HISTORY_MS`.
 */
export const shownTime = computed(() => {
  const first = samples.value.at(0)?.timeMs ?? 0
  const last = samples.value.at(-1)?.timeMs ?? 0
  return { fromMs: Math.min(first, last - SHOWN_MS_MIN), toMs: last }
})
/** The error that is currently interrupting the feed. */
export const feedProblem = signal<Problem | null>(null)

/** Subscribes to cluster activity for as long as the page is open. */
export function followCluster(): void {
  effect(() => {
    // Read the token so that this effect reruns when the token changes. The feed must then reconnect, because the new
    // token may have more permissions.
    token.value
    const stop = new AbortController()
    const onLost = (detail: string, status: number) => {
      feedProblem.value = new Problem({ code: 'unreachable', detail, status })
    }
    follow({ next: async () => 'v1/top', onEvent: handleEvent, onLost, signal: stop.signal }).catch((error) => {
      feedProblem.value = error
    })
    return () => stop.abort()
  })
  document.addEventListener('visibilitychange', expectSample)
}

let silence: number | undefined

function expectSample(): void {
  clearTimeout(silence)
  // A hidden page receives no samples.
  if (!document.hidden)
    silence = window.setTimeout(() => (feedProblem.value ??= new Problem(UNREACHABLE)), SILENCE_MS_MAX)
}

function handleEvent({ data }: ServerEvent): void {
  const received = JSON.parse(data) as Top
  const timeMs = Date.now()
  const kept = samples.value.filter((moment) => {
    return moment.timeMs > timeMs - HISTORY_MS && moment.timeMs < timeMs - DUPLICATE_WINDOW_MS
  })
  samples.value = [...kept, sampleOf(received, timeMs)]
  top.value = received
  feedProblem.value = null
  expectSample()
}
