import { warmUp } from '../../lang/index.ts'

/**
 * Pause between two steps, about six seconds in total, because a node that has just started has more urgent work.
 */
const PAUSE_MS = 100

/** One flag for the process, because all its nodes share the compiled code of the language. */
let hasBegun = false

/**
 * Warms up the language, unless that was begun already in this process. It runs one step at a time with pauses, so that it
 * blocks neither the event loop nor a processor for long. `isOver`: whether to give up, because the node has ended.
 */
export function warmParser(isOver: () => boolean): void {
  if (!hasBegun) stepLater(warmUp(), isOver)
  hasBegun = true
}

function stepLater(steps: Iterator<unknown>, isOver: () => boolean): void {
  setTimeout(() => {
    if (!isOver() && steps.next().done !== true) stepLater(steps, isOver)
  }, PAUSE_MS).unref()
}
