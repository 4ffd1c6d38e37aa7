import { follow } from '../api/follow.ts'
import { read } from '../api/read.ts'

/**
 * If no event has arrived for this many ms, for example because the window was hidden, a watch with `onGap` skips to
 * the current revision. Resuming from the old revision could make the node resend all entries.
 */
const SILENCE_MS_MAX = 60_000

interface Watch {
  readonly prefix: string
  /**
   * Start with the changes after this revision. 0 starts with all entries, and undefined starts at the current
   * revision.
   */
  readonly after?: number | undefined
  /** Called with the data of each event. Must not throw. */
  readonly hear: (data: string) => void
  /** Called on every connection, with the revision after which the stream starts. */
  readonly onOpen?: (after: number) => void
  /** Called when the connection is lost, before reconnecting. */
  readonly onLost?: (why: string) => void
  /**
   * If set, the watch skips to the current revision after a long period without events, and calls this function to
   * signal that changes may have been missed.
   */
  readonly onGap?: () => void
  readonly signal: AbortSignal
}

/**
 * Watches the keys with a prefix until `signal` fires, resuming after interruptions. Throws if retrying would not help.
 */
export async function followKeys({ prefix, after, hear: onData, onOpen, onLost, onGap, signal }: Watch): Promise<void> {
  let at = after
  let heardMs = performance.now()
  await follow({
    next: async () => {
      if (onGap !== undefined && at !== undefined && performance.now() - heardMs > SILENCE_MS_MAX) {
        at = undefined
        heardMs = performance.now()
        onGap()
      }
      // If there is no start revision, get the current one by running an empty program. Otherwise the watch would miss
      // changes if the connection broke before the first event.
      at ??= Number((await read('', {}, signal)).get('revision'))
      return `v1/watch?${new URLSearchParams({ prefix, after: String(at) })}`
    },
    hear: ({ data, id }) => {
      // The event id is the revision that the watch has reached. When nothing has changed, the node reports progress by
      // sending an id without data.
      at = Number(id)
      heardMs = performance.now()
      if (data !== '') onData(data)
    },
    onOpen: () => onOpen?.(at ?? 0),
    onLost: (why) => onLost?.(why),
    signal,
  })
}
