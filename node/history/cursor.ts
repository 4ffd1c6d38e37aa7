import type { Change, HistoryWindow } from './window.ts'

/** A position among the changes of a window, which stays valid while the window grows. */
export interface Cursor {
  /** All changes up to this revision are before the position. */
  readonly revision: number
  /** The number of changes of the next transaction that also precede the position. */
  readonly skipped: number
}

/**
 * Passes the changes after `cursor` to `visit`, until it returns false or there are no more, and returns the position after the
 * last one visited. The cursor must not be before the start of the window.
 */
export function advance(window: HistoryWindow, cursor: Cursor, visit: (change: Change) => boolean): Cursor {
  let { revision, skipped } = cursor
  /** The revision of the transaction whose changes `skipped` counts. */
  let current: number | undefined
  let isStopped = false
  for (const change of window.changesAfter(revision, skipped)) {
    if (current !== undefined && current !== change.after.revision) [revision, skipped] = [current, 0]
    if (isStopped) return { revision, skipped }
    current = change.after.revision
    skipped += 1
    isStopped = !visit(change)
  }
  return { revision: Math.max(revision, window.revision), skipped: 0 }
}
