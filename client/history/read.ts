import type { KeyChange, RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { DecreeError } from '../errors.ts'
import { type Request, unexpectedResponse } from '../program/requests.ts'
import type { CallOptions } from '../session/call.ts'
import type { Connection } from '../session/connection.ts'

/** One page of query results. `Rows` in store.proto describes the fields. */
export interface RowsPage {
  /** The revision of the state that was read. */
  readonly revision: number
  /** The latest revision known to the responding node. */
  readonly current: number
  readonly entries: readonly KeyChange[]
  readonly more: boolean
  readonly count: number
  /** See `State.isExact`. */
  readonly isExact?: boolean
}

export type Query = Pick<RowsQuery, 'ranges'> & Partial<RowsQuery>

const DEFAULTS = { revision: 0, limit: 0, reverse: false, keysOnly: false, count: false, local: false }

/**
 * Reads one page of entries at the current or a recent revision, and optionally counts keys. `RowsQuery` in store.proto
 * describes the query. A page may have fewer entries than `query.limit`. If the page has `more` set, request the next
 * page at the same revision, starting after the last key.
 *
 * Rejects with `compacted` or `future_revision` if the revision is unavailable, and with `version_mismatch` if the
 * server keeps no history. With `needsHistory: false`, every server returns one page of the current state.
 */
export function readRows(session: Pick<Connection, 'execute'>, query: Query, options?: CallOptions): Promise<RowsPage> {
  return requestRows((operation) => session.execute(operation, false, options), { needsHistory: true, ...query })
}

export async function requestRows(request: Request, query: Query): Promise<RowsPage> {
  const response = await request({ $case: 'rows', value: { ...DEFAULTS, ...query } })
  if (response.$case !== 'committed') throw unexpectedResponse('a range read')
  const { rows, revision, inexact } = response.value
  if (rows === undefined) throw new DecreeError('version_mismatch', NO_HISTORY)
  return { ...rows, current: revision, isExact: inexact !== true }
}

const NO_HISTORY =
  'the server keeps no history: start all nodes with --history-time 300s, or pass history: true to decree/local; PostgreSQL has no history'
