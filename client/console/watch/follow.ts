import { follow } from '../api/follow.ts'
import { read } from '../api/read.ts'

/** After this many ms without events, as in a hidden window, resuming a watch could resend all entries. */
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
   * If set, the watch skips to the current revision after a long silence, and calls this to report the missed changes.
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
      // Without a start revision, the watch would miss changes if the connection broke before the first event. An empty
      // program returns the current revision.
      at ??= Number((await read('', {}, signal)).get('revision'))
      return `v1/watch?${new URLSearchParams({ prefix, after: String(at) })}`
    },
    hear: ({ data, id }) => {
      // An id without data reports the watch's progress when nothing has changed.
      at = Number(id)
      heardMs = performance.now()
      if (data !== '') onData(data)
    },
    onOpen: () => onOpen?.(at ?? 0),
    onLost: (why) => onLost?.(why),
    signal,
  })
}
