import { isOfKind } from '../codec/session-name.ts'
import { failed, isRead, type Layers, lookUp, type Work } from '../exec/shared.ts'
import { decodeSession, encodeSession, type Session } from '../store/index.ts'
import type { Row } from './connection.ts'
import type { FetchedView } from './fetched-view.ts'
import { toName } from './rows.ts'

// Every batch rewrites the rows of its sessions. CockroachDB keeps a row's old versions for hours, and rejects writes
// when they grow too large. So a client's session is retired before that happens, and the client opens another one.
//
// These rows have no other use for `slot`, so it contains the total size of the row's versions. In memory, `dropped`
// marks a retired session.

/** A retired session is stored with this `acked`, and its real `acked` moves to `slot`. */
const ALL_ACKED = Number.MAX_SAFE_INTEGER

/** What the database stores with each version of a row, apart from the results. */
const VERSION_BYTES = 64

/** The outcome is `none`, because no copy of the request has run, and none can run any more. */
export const SESSION_RETIRED = failed('session_expired', 'the session has reached its size limit; open another one')

export function decodeSessionRow({ id, record }: Row): readonly [string, Session] {
  if (!Buffer.isBuffer(record)) throw new Error('a session in the database is not a bytea')
  const session = decodeSession(record)
  return [toName(id), session.acked === ALL_ACKED ? { ...session, acked: session.slot - 1, dropped: true } : session]
}

/** Encodes a session after adding a batch's results, and removing the results that the client has acknowledged. */
export function nextSessionRow(
  view: FetchedView,
  id: string,
  update: Pick<Session, 'acked' | 'results'>,
  historyBytesMax: number,
): Uint8Array {
  const held = view.storedSession(id)
  const acked = Math.max(held?.acked ?? 0, update.acked)
  const results = [...(held?.results ?? []), ...update.results].filter(([number]) => number >= acked)
  const slot = results.reduce((sum, [, result]) => sum + result.length, (held?.slot ?? 0) + VERSION_BYTES)
  const isRetired = held?.dropped === true || (slot > historyBytesMax && isOfKind('client', id))
  const counts = isRetired ? { slot: acked + 1, acked: ALL_ACKED } : { slot, acked }
  return encodeSession({ ...counts, timeMs: view.timeMs, dropped: false, results: new Map(results) })
}

/** Whether the request must get `SESSION_RETIRED`. */
export function isNewInRetiredSession(view: FetchedView, layers: Layers, work: Work): boolean {
  const { session, number, kind } = work.request
  if (view.storedSession(session)?.dropped !== true || isRead(work) || !('parameters' in kind)) return false
  return lookUp(layers, session, number).type === 'new'
}
