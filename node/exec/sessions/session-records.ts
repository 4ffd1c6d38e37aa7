import { isOfKind } from '../../codec/session-name.ts'
import type { Session } from '../../store/index.ts'
import type { Layer, Layers } from '../pending/layers.ts'

/** The status of a request according to its session's records. */
export type RequestStatus =
  /** The request is new and may be executed. */
  | { readonly type: 'new' }
  /**
   * The request was already executed. `layer` is the pending batch that contains the result, or null if the result is
   * already in the store.
   */
  | { readonly type: 'recorded'; readonly result: Uint8Array; readonly layer: Layer | null }
  /** The client has acknowledged the response. The request is never executed again, and its result is not kept. */
  | { readonly type: 'settled' }
  /** The session does not exist or has expired, so it is unknown whether the request was executed. */
  | { readonly type: 'expired' }

/**
 * Returns the status of request `number` in session `id`. Searches the pending batches from newest to oldest, and then
 * the store.
 */
export function lookUp(layers: Layers, id: string, number: number): RequestStatus {
  let exists = false
  let acked = 0
  for (const layer of layers.fromTop) {
    const update = layer.sessions.get(id)
    if (update === undefined) continue
    // If this batch dropped the session, any older results are obsolete, so stop searching.
    if (update.dropped) return statusWithoutResult(id, number, exists, acked)
    const result = update.results.get(number)
    if (result !== undefined) return { type: 'recorded', result, layer }
    exists = true
    acked = Math.max(acked, update.acked)
  }
  const session = layers.view.session(id)
  if (session === undefined || session.dropped) return statusWithoutResult(id, number, exists, acked)
  const result = session.results.get(number)
  if (result !== undefined) return { type: 'recorded', result, layer: null }
  return statusWithoutResult(id, number, true, Math.max(acked, session.acked))
}

/**
 * Records the result of request `number`. The client has acknowledged the requests below `acked`, so their results are
 * discarded. The new result is always kept, because the client cannot have seen it yet.
 */
export function recordResult(layer: Layer, id: string, number: number, acked: number, result: Uint8Array): void {
  const session = layer.session(id)
  session.results.set(number, result)
  session.bytes += result.byteLength
  const settled = Math.min(acked, number)
  if (settled <= session.acked) return
  session.acked = settled
  for (const earlier of session.results.keys()) if (earlier < settled) session.results.delete(earlier)
}

/**
 * Returns the count and total size of a session's recorded results, across the store and all pending batches. Both may
 * be too high, because we do not subtract the results that pending batches will discard.
 */
export function recordedTotals(layers: Layers, id: string): { readonly count: number; readonly bytes: number } {
  const session = layers.view.session(id)
  let count = session?.results.size ?? 0
  let bytes = session === undefined ? 0 : bytesOf(session)
  for (const layer of layers.fromTop) {
    const update = layer.sessions.get(id)
    count += update?.results.size ?? 0
    bytes += update?.bytes ?? 0
  }
  return { count, bytes }
}

/**
 * Caches the total size of each session's results. Entries never go stale, because the view returns a new object
 * whenever a session changes.
 */
const RESULT_BYTES_CACHE = new WeakMap<Session, number>()

function bytesOf(session: Session): number {
  let sum = RESULT_BYTES_CACHE.get(session)
  if (sum === undefined) {
    sum = 0
    for (const result of session.results.values()) sum += result.byteLength
    RESULT_BYTES_CACHE.set(session, sum)
  }
  return sum
}

/**
 * Returns the status of a request that has no recorded result. Clients open their sessions explicitly, so a missing
 * client session must have expired. Other sessions (e.g. for `Execute` calls) are created by their first request.
 */
function statusWithoutResult(id: string, number: number, exists: boolean, acked: number): RequestStatus {
  if (!exists && isOfKind('client', id)) return { type: 'expired' }
  return number < acked ? { type: 'settled' } : { type: 'new' }
}
