import { BackupEntryTag, BackupPieceTag } from '../../proto/gen/decree/v1/store.tags.ts'
import { BackupPiece } from '../../proto/gen/decree/v1/store.ts'
import { encoded, encodedBy } from '../../proto/wire/encode.ts'
import { FEATURES } from '../../proto/wire/features.ts'
import { ACCESS_KEY } from '../access/index.ts'
import { prefixUpperBound } from '../shared/sorted-keys.ts'
import { readLatestRestore } from './administration.ts'
import type { Row } from './connection.ts'
import type { Connector } from './connector.ts'
import { endsRange, toBytes, toName, writeState } from './rows.ts'

/** Maximum rows per `BackupPiece`. */
const ROWS_MAX = 1_000
/** The timeout for counting all entries, in ms. */
const COUNT_TIMEOUT_MS = 600_000
/** Placeholder: entries in PostgreSQL have no slot, but backup entries require one. */
const PLACEHOLDER_SLOT = 1

/**
 * Yields a backup as encoded `BackupPiece`s: first the store's metadata, then all entries.
 *
 * The backup contains exactly the transactions that had committed when it began. This state is consistent, because a
 * transaction cannot depend on one that commits later.
 */
export async function* readBackup(connector: Connector): AsyncGenerator<Uint8Array> {
  const connection = await connector.connect(false)
  try {
    const { statements } = connection
    for (const statement of statements.backupSettings) await connection.run(statement)
    await connection.ordering.beginBackup()
    const [found] = await connection.run({ text: statements.contents, query_timeout: COUNT_TIMEOUT_MS })
    const tokens = await connection.run(statements.entries, [[toBytes(ACCESS_KEY)]])
    const [meta] = await connection.run(statements.meta)
    const state = {
      cluster: connector.store,
      restoredFrom: (await readLatestRestore(connection))?.source,
      slot: PLACEHOLDER_SLOT,
      revision: Number(found?.revision),
      timeMs: Number(found?.ms),
      entries: Number(found?.entries),
      expires: Number(found?.expiring) > 0,
      tokens: tokens.some(({ value }) => value !== null),
      tracked: false,
      modules: Number(meta?.format) >= statements.baseFormat + FEATURES.modules.postgres,
    }
    yield encoded(BackupPiece, { state, entries: [] })
    for (let from: Buffer | null = Buffer.alloc(0); from !== null; ) {
      const rows: readonly Row[] = await connection.run(statements.range, [
        from,
        prefixUpperBound(toBytes('')),
        ROWS_MAX,
      ])
      if (rows.length > 0) yield encodeRows(rows)
      const last = rows.at(-1)
      from = last === undefined || endsRange(rows, ROWS_MAX) ? null : toBytes(`${toName(last.key)}\0`)
    }
  } finally {
    await connection.close()
  }
}

function encodeRows(rows: readonly Row[]): Uint8Array {
  return encodedBy((writer) => {
    for (const row of rows) {
      const { key, value } = row
      if (!Buffer.isBuffer(key) || !Buffer.isBuffer(value)) throw new Error('an entry in the database is not a bytea')
      writer.uint32(BackupPieceTag.entries).fork().uint32(BackupEntryTag.slot).uint64(PLACEHOLDER_SLOT)
      writeState(writer, row)
      writer.uint32(BackupEntryTag.key).bytes(key).join()
    }
  })
}
