import { nextTurn } from '../../../proto/util/timers.ts'
import type { Pausable } from '../tables.ts'

const STEP_MS = 5

/** Runs a long pass over a data file, and awaits `pause` every few milliseconds. Stops if `pause` rejects. */
export async function inSteps<T>(work: Pausable<T>, pause: () => Promise<unknown> = nextTurn): Promise<T> {
  for (let resumedMs = performance.now(); ; ) {
    const { done, value } = work.next()
    if (done) return value
    if (performance.now() - resumedMs < STEP_MS) continue
    await pause()
    resumedMs = performance.now()
  }
}
