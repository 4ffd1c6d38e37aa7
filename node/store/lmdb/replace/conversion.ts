import { State as WireState } from '../../../../proto/gen/decree/v1/record.ts'
import { MiB } from '../../../../proto/util/size.ts'
import { FEATURES } from '../../../../proto/wire/features.ts'
import { type FileTable, sealedRow, verifyChecksum } from '../../checked/checksum.ts'
import { diskSpaceAt } from '../../directory/space.ts'
import { DamagedRowError, StoreError } from '../../errors.ts'
import { STATE_KEY } from '../../format/node-state.ts'
import { isDeadRow } from '../../format/rows.ts'
import { TABLES } from '../../tables.ts'
import { PAGE_BYTES } from '../pages/meta.ts'
import type { OnConversion } from '../progress.ts'
import type { Convert, LmdbTables } from '../tables.ts'

/**
 * The old on-disk format that we can convert from. It has no checksums, and stores tombstones in the `entries` and
 * `sessions` tables.
 */
const OLDER_FORMAT = 2

/**
 * Returns a function that converts rows to the current format. Returns null if the store is empty or already uses the
 * current format or a newer one.
 *
 * Throws a StoreError with the code `corrupt` if the row that records the format is damaged.
 */
export function conversionOf(tables: LmdbTables, onConversion: OnConversion): Convert | null {
  const stored = tables.stored('state', STATE_KEY)
  if (stored === undefined || verifyChecksum('state', STATE_KEY, stored) !== null) return null
  const state = tryDecodeState(stored)
  if (state?.format !== OLDER_FORMAT) throw new DamagedRowError(tables.place, 'state', STATE_KEY)
  const all = TABLES.reduce((sum, table) => sum + tables.count(table), 0)
  let done = 0
  return (from, rows) => {
    done += rows.length
    onConversion(done, all)
    return rows.map(({ key, value }) => {
      const table = tableOf(from, value)
      const converted = from === 'state' ? WireState.encode({ ...state, format: FEATURES.base.disk }).finish() : value
      return sealedRow(table, key, converted)
    })
  }
}

/** Decodes the state record. Returns null if the bytes are invalid. */
function tryDecodeState(bytes: Uint8Array): WireState | null {
  try {
    return WireState.decode(bytes)
  } catch {
    return null
  }
}

/** Returns the destination table for a row that is being converted. Tombstones move to separate tables. */
function tableOf(from: FileTable, value: Uint8Array): FileTable {
  if (from === 'entries' && isDeadRow(from, value)) return 'deletedEntries'
  if (from === 'sessions' && isDeadRow(from, value)) return 'deletedSessions'
  return from
}

/**
 * Throws a StoreError with the code `unusable` if there is not enough disk space to copy the data file. `what` names
 * the operation in the error message.
 *
 * The size of the copy can only be estimated, because conversion adds checksums but also packs the pages more densely.
 * With smaller pages, a value of just over half a page needs a whole page.
 */
export function checkSpaceForCopy(tables: Pick<LmdbTables, 'place' | 'pageBytes' | 'bytes'>, what: string): void {
  const needed = Math.ceil((tables.bytes().used * (tables.pageBytes === PAGE_BYTES ? 1.2 : 2)) / MiB) + 16
  const free = Math.floor(diskSpaceAt(tables.place).freeBytes / MiB)
  if (free >= needed) return
  throw new StoreError(
    'unusable',
    `${what} in ${tables.place} needs ${needed} MiB of free space, but only ${free} MiB are available; free up space there.`,
  )
}
