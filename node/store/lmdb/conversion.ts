import { State as WireState } from '../../../proto/gen/decree/v1/record.ts'
import { roomAt } from '../directory.ts'
import { StoreError } from '../errors.ts'
import { isDeadRow } from '../rows.ts'
import { STATE_KEY, STORE_FORMAT } from '../state.ts'
import { TABLES, type Table } from '../tables.ts'
import { appendChecksum, verifyChecksum, verifyOrThrow } from './checksum.ts'
import type { OnConversion } from './progress.ts'
import type { Convert, LmdbTables } from './tables.ts'

/** The older format that can be converted. It has no checksums, and keeps tombstones among the entries and sessions. */
const OLDER_FORMAT = 2

/**
 * Returns the conversion that the rows need, or null if there are no rows or they are in the current format or a newer
 * one.
 *
 * Throws a StoreError `corrupt` if the format cannot be read.
 */
export function conversionOf(tables: LmdbTables, onConversion: OnConversion): Convert | null {
  const stored = tables.stored('state', STATE_KEY)
  if (stored === undefined || verifyChecksum('state', STATE_KEY, stored) !== null) return null
  const state = decoded(stored)
  if (state?.format !== OLDER_FORMAT) {
    // In every later format the state row has a checksum, so this row is damaged.
    verifyOrThrow(tables.place, 'state', STATE_KEY, stored)
    return null
  }
  const all = TABLES.reduce((sum, table) => sum + tables.count(table), 0)
  let done = 0
  return (from, rows) => {
    done += rows.length
    onConversion(done, all)
    return rows.map(({ key, value }) => {
      const table = tableOf(from, value)
      const converted = from === 'state' ? WireState.encode({ ...state, format: STORE_FORMAT }).finish() : value
      return { table, key, value: appendChecksum(table, key, converted) }
    })
  }
}

/** Decodes the state record. Returns null if the bytes are invalid. */
function decoded(bytes: Uint8Array): WireState | null {
  try {
    return WireState.decode(bytes)
  } catch {
    return null
  }
}

/** The table for a row of the older format. */
function tableOf(from: Table, value: Uint8Array): Table {
  if (from === 'entries' && isDeadRow(from, value)) return 'deletedEntries'
  if (from === 'sessions' && isDeadRow(from, value)) return 'deletedSessions'
  return from
}

const MIB = 2 ** 20

/**
 * Throws a StoreError `unusable` if the file system has too little space for a copy. A converted copy grows slightly
 * from checksums, but shrinks because its pages are full. `what` names the operation that needs the copy.
 */
export function refuseNarrow(tables: Pick<LmdbTables, 'place' | 'bytes'>, what: string): void {
  const needed = Math.ceil((tables.bytes().used * 1.2) / MIB) + 16
  const free = Math.floor(roomAt(tables.place).freeBytes / MIB)
  if (free >= needed) return
  throw new StoreError(
    'unusable',
    `${what} in ${tables.place} needs ${needed} MiB of free space, but only ${free} MiB are available; free up space there.`,
  )
}
