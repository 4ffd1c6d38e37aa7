import { follow } from '../api/follow.ts'
import { read } from '../api/read.ts'

/**
 * If a watch has received no events for this long, it skips to the current revision when it reconnects (see `onGap`).
 * Resuming from an old revision could make the node resend every entry.
 */
const SILENCE_MS_MAX = 60_000

interface Watch {
  readonly prefix: string
  /**
   * The watch delivers the changes after this position. Pass 0 to receive all existing entries first. Defaults to the
   * current revision.
   */
  readonly after?: number | string | undefined
  /** Called with the data of each event. Must not throw. */
  readonly onData: (data: string) => void
  /** Called with each position from which the watch can resume. */
  readonly onPosition?: (position: string) => void
  /** Called each time the watch connects. The new stream delivers the changes after revision `after`. */
  readonly onOpen?: (after: number) => void
  /** Called when the connection is lost, before reconnecting. */
  readonly onLost?: (why: string) => void
  /**
   * Called when the watch skips to the current revision after a long interruption. Some changes may have been missed.
   * Without this callback, the watch never skips.
   */
  readonly onGap?: () => void
  readonly signal: AbortSignal
}

/**
 * Watches the keys under `prefix` until `signal` is aborted. Reconnects after an interruption, and throws if retrying
 * would not help.
 */
export async function followKeys(watch: Watch): Promise<void> {
  const { prefix, onData, onPosition, onOpen, onLost, onGap, signal } = watch
  let at = watch.after
  let lastEventMs = performance.now()
  await follow({
    next: async () => {
      if (onGap !== undefined && at !== undefined && performance.now() - lastEventMs > SILENCE_MS_MAX) {
        at = undefined
        lastEventMs = performance.now()
        onGap()
      }
      // Always start from an explicit revision. Otherwise, if the connection broke before the first event, we would not
      // know where to resume. Running an empty program returns the current revision.
      at ??= Number((await read('', {}, signal)).get('revision'))
      return `v1/watch?${new URLSearchParams({ prefix, after: String(at) })}`
    },
    onEvent: ({ data, id }) => {
      // The event id is the position that the watch has reached. When nothing has changed, the node reports progress by
      // sending an id without data.
      at = id
      onPosition?.(id)
      lastEventMs = performance.now()
      if (data !== '') onData(data)
    },
    onOpen: () => onOpen?.(Number.parseInt(String(at), 10)),
    onLost: (why) => onLost?.(why),
    signal,
  })
}
