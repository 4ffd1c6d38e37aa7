import { follow } from '../api/follow.ts'
import { read } from '../api/read.ts'

/**
 * A watch becomes stale after this many ms without an event, for example because it was paused while the page was
 * hidden.
 *
 * Resuming a stale watch from its last revision could make the node resend all entries. To avoid that cost, a stale
 * watch with an `onGap` callback skips to the current revision.
 */
const SILENCE_MS_MAX = 60_000

interface Watch {
  readonly prefix: string
  /**
   * The watch delivers the changes after this revision. Pass 0 to receive all existing entries first. Defaults to the
   * current revision.
   */
  readonly after?: number | undefined
  /** Called with the data of each event. Must not throw. */
  readonly hear: (data: string) => void
  /** Called each time the watch connects. The new stream delivers the changes after revision `after`. */
  readonly onOpen?: (after: number) => void
  /** Called when the connection is lost, before reconnecting. */
  readonly onLost?: (why: string) => void
  /**
   * Setting this callback allows the watch to skip to the current revision when it reconnects after a long
   * interruption. The callback is then called to report that changes may have been missed.
   */
  readonly onGap?: () => void
  readonly signal: AbortSignal
}

/**
 * Watches the keys under `prefix` until `signal` is aborted. Reconnects after an interruption, and throws if retrying
 * would not help.
 */
export async function followKeys({ prefix, after, hear: onData, onOpen, onLost, onGap, signal }: Watch): Promise<void> {
  let at = after
  let lastEventMs = performance.now()
  await follow({
    next: async () => {
      if (onGap !== undefined && at !== undefined && performance.now() - lastEventMs > SILENCE_MS_MAX) {
        at = undefined
        lastEventMs = performance.now()
        onGap()
      }
      // The watch needs a revision to resume from, or it would miss changes if the connection broke before the first
      // event. If `at` is unset, run an empty program to get the cluster's current revision.
      at ??= Number((await read('', {}, signal)).get('revision'))
      return `v1/watch?${new URLSearchParams({ prefix, after: String(at) })}`
    },
    hear: ({ data, id }) => {
      // The event id is the revision that the watch has reached. When nothing has changed, the node reports progress by
      // sending an id without data.
      at = Number(id)
      lastEventMs = performance.now()
      if (data !== '') onData(data)
    },
    onOpen: () => onOpen?.(at ?? 0),
    onLost: (why) => onLost?.(why),
    signal,
  })
}
