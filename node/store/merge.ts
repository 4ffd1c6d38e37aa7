import { isOfKind } from '../codec/session-name.ts'
import { inOrder, type Session } from './rows.ts'

// Merging is idempotent, and its result does not depend on the order in which decrees arrive. Patches may arrive in any
// order, repeatedly, or as part of a snapshot; all replicas end with equal rows.

/**
 * Merges two records of a session. The result has the higher `acked`, all results at or above it by ascending number,
 * and the later slot and time. A dropped session stays dropped, whichever record arrives first. Returns `held` itself
 * if nothing changes.
 *
 * A one-request session may be opened again after it was dropped. It holds only one result, so the record of the later
 * slot replaces the other one.
 */
export function mergeSession(id: string, held: Session | undefined, arriving: Session): Session {
  if (held === undefined) return pruneResults(arriving)
  if (isOfKind('execute', id) || isOfKind('lattiStore', id))
    return arriving.slot > held.slot ? pruneResults(arriving) : held
  const earlier = arriving.slot < held.slot ? arriving : held
  const later = earlier === held ? arriving : held
  const dropped = held.dropped || arriving.dropped
  const acked = Math.max(held.acked, arriving.acked)
  const results = dropped ? new Map() : unsettled(acked, earlier.results, later.results)
  const merged = { slot: later.slot, timeMs: Math.max(held.timeMs, arriving.timeMs), dropped, acked, results }
  return isSame(held, merged) ? held : merged
}

/** Removes what is settled: results below `acked`, and everything of a dropped session. */
function pruneResults({ slot, timeMs, dropped, acked, results }: Session): Session {
  return { slot, timeMs, dropped, acked, results: dropped ? new Map() : unsettled(acked, results) }
}

/** The results from `acked` on, by ascending number. They usually come in that order. */
function unsettled(acked: number, ...parts: readonly Session['results'][]): Session['results'] {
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
  return isOrdered ? kept : new Map(inOrder(kept))
}

/**
 * Whether merging changed nothing. Results never change once they are recorded, so comparing their number is enough.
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
