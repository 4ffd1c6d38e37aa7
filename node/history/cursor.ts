import type { Change, HistoryWindow } from './window.ts'

/** A position in a `HistoryWindow`'s sequence of changes. It stays valid as new changes are appended. */
export interface Cursor {
  /** The cursor has passed all changes up to and including this revision. */
  readonly revision: number
  /** How many changes the cursor has visited in the current transaction; 0 if it is between transactions. */
  readonly skipped: number
}

/**
 * Calls `visit` for each change after `cursor`, stopping early if `visit` returns false. Returns the position after the
 * last visited change. The cursor must not be before the start of the window.
 */
export function advance(window: HistoryWindow, cursor: Cursor, visit: (change: Change) => boolean): Cursor {
  let { revision, skipped } = cursor
  /** The revision of the transaction being visited. */
  let current: number | undefined
  let isStopped = false
  for (const change of window.changesAfter(revision, skipped)) {
    if (current !== undefined && current !== change.after.revision) {
      revision = current
      skipped = 0
    }
    if (isStopped) return { revision, skipped }
    current = change.after.revision
    skipped += 1
    isStopped = !visit(change)
  }
  return { revision: Math.max(revision, window.revision), skipped: 0 }
}
