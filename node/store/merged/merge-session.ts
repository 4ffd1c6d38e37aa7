import { isOfKind } from '../../codec/session-name.ts'
import { type Session, sortedResults } from '../format/rows.ts'

// Merging is idempotent and order-independent. All replicas therefore converge on the same rows, even if changes arrive
// out of order, more than once, or as part of a snapshot.

/**
 * Merges two records of the same session. Returns `held` itself if nothing changes.
 *
 * The merged record takes the higher value for each of `acked`, `slot` and `timeMs`. It keeps the results of all
 * unacknowledged requests, sorted by request number. If either record is marked as dropped, so is the merged record.
 *
 * For a single-request session, the record with the later slot simply wins. Such a session holds only one result, and
 * can be reopened after it has been dropped.
 */
export function mergeSession(id: string, held: Session | undefined, arriving: Session): Session {
  if (held === undefined) return pruneResults(arriving)
  if (isOfKind('execute', id) || isOfKind('lattiStore', id))
    return arriving.slot > held.slot ? pruneResults(arriving) : held
  const earlier = arriving.slot < held.slot ? arriving : held
  const later = earlier === held ? arriving : held
  const dropped = held.dropped || arriving.dropped
  const acked = Math.max(held.acked, arriving.acked)
  const results = dropped ? new Map() : unacknowledgedResults(acked, earlier.results, later.results)
  const merged = { slot: later.slot, timeMs: Math.max(held.timeMs, arriving.timeMs), dropped, acked, results }
  return isSame(held, merged) ? held : merged
}

/** Removes the results that the client has acknowledged. A dropped session keeps no results at all. */
function pruneResults({ slot, timeMs, dropped, acked, results }: Session): Session {
  return { slot, timeMs, dropped, acked, results: dropped ? new Map() : unacknowledgedResults(acked, results) }
}

/**
 * Returns the results whose request number is at least `acked`, sorted by request number. The input is usually sorted
 * already.
 */
function unacknowledgedResults(acked: number, ...parts: readonly Session['results'][]): Session['results'] {
  const kept = new Map<number, Uint8Array>()
  let last = Number.NEGATIVE_INFINITY
  let isOrdered = true
  const keep = (result: Uint8Array, number: number): void => {
    if (number < acked) return
    if (number < last) isOrdered = false
    last = number
    kept.set(number, result)
  }
  for (const results of parts) results.forEach(keep)
  return isOrdered ? kept : new Map(sortedResults(kept))
}

/**
 * Whether the merge left the session unchanged. For `results`, comparing sizes is enough, because a merge cannot remove
 * a result without also changing another field.
 */
function isSame(held: Session, merged: Session): boolean {
  return (
    held.slot === merged.slot &&
    held.timeMs === merged.timeMs &&
    held.dropped === merged.dropped &&
    held.acked === merged.acked &&
    held.results.size === merged.results.size
  )
}
