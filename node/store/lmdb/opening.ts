import { closeSync, constants, openSync } from 'node:fs'
import { join } from 'node:path'
import type { open } from 'lmdb'
import { reasonOf } from '../../../proto/util/reason.ts'
import { FILE_TABLES, type FileTable, verifyChecksum } from '../checked/checksum.ts'
import { OWNER_ONLY_FILE } from '../directory/directory.ts'
import { diskSpaceAt } from '../directory/space.ts'
import { StoreError, unreadable } from '../errors.ts'
import { runInTurns, type Table } from '../tables.ts'
import { loadOpen } from './library.ts'
import { PAGE_BYTES } from './pages/meta.ts'
import { unpaddedKey } from './pages/padding.ts'
import type { OnCompaction, OnConversion } from './progress.ts'
import { isCompactionDue } from './replace/compaction.ts'
import { checkSpaceForCopy, conversionOf } from './replace/conversion.ts'
import { Replacement } from './replace/replacement.ts'
import { type Convert, type LmdbSnapshot, LmdbTables, type Root, type StoredRows } from './tables.ts'

const BINARY = { encoding: 'binary', keyEncoding: 'binary' } as const

/**
 * Opens the tables of the lmdb environment in `directory`. If the data file has an older format or many free pages, it
 * is first replaced by a converted or compacted copy.
 *
 * On failure, rejects with a StoreError `corrupt` or `unusable`.
 */
export async function openLmdbTables(
  directory: string,
  onCompaction: OnCompaction = () => undefined,
  onConversion: OnConversion = () => undefined,
): Promise<LmdbTables> {
  const tables = await openTables(directory)
  let copy: Copy | null
  try {
    const convert = conversionOf(tables, onConversion)
    copy = await (convert === null ? compact(tables, onCompaction) : convertTables(tables, convert))
    if (copy === null) return tables
  } catch (thrown) {
    await tables.close()
    throw thrown
  }
  await tables.close()
  copy.replacement.install()
  const reopened = await openTables(directory)
  reopened.entryBytes = copy.entryBytes
  return reopened
}

/** A finished copy of the data file, which is ready to be installed. */
export interface Copy {
  readonly replacement: Replacement
  readonly entryBytes: LmdbTables['entryBytes']
}

/** Recreates a data file that was deleted while open, by writing a snapshot of the tables to the original path. */
export async function rewriteTables(tables: LmdbTables, snapshot: LmdbSnapshot): Promise<void> {
  checkSpaceForCopy(tables, 'rewriting the data')
  const copy = await copySnapshot(tables.place, snapshot, null)
  copy.replacement.install()
}

/** Writes a compacted copy of the data file if that would save enough space. Returns null if no copy was written. */
async function compact(tables: LmdbTables, onCompaction: OnCompaction): Promise<Copy | null> {
  const bytes = tables.bytes()
  if (!isCompactionDue(bytes, diskSpaceAt(tables.place))) return null
  onCompaction(bytes.reusable, null)
  try {
    return await copyTables(tables, requireIntact)
  } catch (thrown) {
    onCompaction(bytes.reusable, thrown)
    return null
  }
}

/** A row that was read wrongly must not replace the original. The free pages may also hold a good copy of a damaged row. */
const requireIntact: Convert = (table, rows) =>
  rows.map(({ key, value }) => {
    if (verifyChecksum(table, unpaddedKey(key), value) === null)
      throw new Error(`a row in the table ${table} is damaged`)
    return { table, key, value }
  })

/** Copies the tables, converting them to the current format. Throws a StoreError `unusable` on failure. */
async function convertTables(tables: LmdbTables, convert: Convert): Promise<Copy> {
  checkSpaceForCopy(tables, 'converting the data from version 0.1.0')
  try {
    return await copyTables(tables, convert)
  } catch (thrown) {
    const message = `the data in ${tables.place} cannot be converted from version 0.1.0: ${reasonOf(thrown)}.`
    throw new StoreError('unusable', message, thrown)
  }
}

async function copyTables(tables: LmdbTables, convert: Convert): Promise<Copy> {
  const snapshot = tables.snapshot()
  try {
    return await copySnapshot(tables.place, snapshot, convert)
  } finally {
    snapshot.release()
  }
}

/**
 * Copies a snapshot into a new data file, row by row. lmdb's built-in compacting copy cannot be used, because the
 * process crashes if the first commit to such a copy frees many pages.
 */
function copySnapshot(directory: string, snapshot: LmdbSnapshot, convert: Convert | null): Promise<Copy> {
  return writeCopy(directory, (copy) => runInTurns(copy.copy(snapshot, convert)))
}

/** Creates a new data file, which `fill` populates. If that fails, the file is deleted. */
export async function writeCopy(directory: string, fill: (copy: LmdbTables) => Promise<void>): Promise<Copy> {
  const replacement = Replacement.begin(directory)
  try {
    // Open the copy with syncing disabled. An unfinished copy is never used, so one sync at the end is enough.
    const copy = await openTables(replacement.directory, true)
    await fill(copy).finally(() => copy.close())
    await replacement.finish()
    return { replacement, entryBytes: copy.entryBytes }
  } catch (thrown) {
    replacement.discard()
    throw thrown
  }
}

/** Opens an lmdb environment whose structure is known to be intact. */
export async function openTables(directory: string, noSync = false): Promise<LmdbTables> {
  const root = openRoot(await loadOpen(directory), directory, noSync)
  try {
    checkTableNames(root, directory)
    const tables = Object.fromEntries(
      FILE_TABLES.map((table) => [table, root.openDB<Uint8Array, Uint8Array>(table, BINARY)]),
    )
    return new LmdbTables(directory, root, tables as Record<FileTable, StoredRows>)
  } catch (thrown) {
    await root.close()
    throw unreadable(`the data file in ${directory}`, thrown)
  }
}

/** Options that lmdb's types omit. See "Free list" in docs/internals/formats.md. */
const FREE_LIST_LIMITS = {
  // Each commit verifies the loaded list in quadratic time, which takes about 300 ms at lmdb's default of 50,000.
  maxFreeSpaceToLoad: 5_000,
  // lmdb can corrupt a list of several pages that it retains between commits. One page has 507 slots.
  maxFreeSpaceToRetain: 500,
}

function openRoot(openLmdb: typeof open, directory: string, noSync: boolean): Root {
  try {
    // Create the files first, because lmdb would make them readable by other users.
    for (const name of ['data.mdb', 'lock.mdb']) {
      closeSync(openSync(join(directory, name), constants.O_RDWR | constants.O_CREAT, OWNER_ONLY_FILE))
    }
    return openLmdb<Uint8Array, Uint8Array>({
      path: directory,
      noSubdir: false,
      pageSize: PAGE_BYTES,
      maxDbs: FILE_TABLES.length + 4,
      // Disable `overlappingSync` so that a commit resolves only once it is durable. By default, lmdb resolves a commit
      // as soon as it is visible.
      overlappingSync: false,
      // Disable lmdb's automatic write batching, since `LmdbTables` batches writes itself. Automatic batching creates
      // an internal promise that we cannot catch. On a full disk, that promise would reject and crash the process.
      eventTurnBatching: false,
      noSync,
      // Otherwise a lookup reads hundreds of pages around each one that it needs. lmdb's types omit this option.
      ...{ noReadAhead: true },
      ...FREE_LIST_LIMITS,
      ...BINARY,
    })
  } catch (thrown) {
    const isCorrupt = /MDB_(INVALID|CORRUPTED|VERSION_MISMATCH|PAGE_NOTFOUND)/.test(reasonOf(thrown))
    const message = `the data file in ${directory} cannot be opened: ${reasonOf(thrown)}.`
    throw new StoreError(isCorrupt ? 'corrupt' : 'unusable', message, thrown)
  }
}

/** The tables that exist in every version of the storage format. */
const REQUIRED_TABLES: readonly Table[] = ['state', 'journal', 'entries', 'sessions']

/**
 * Throws if the lmdb environment contains another application's tables. Also throws if one of Decree's tables is
 * missing, because lmdb would otherwise recreate that table empty and hide the damage.
 */
function checkTableNames(root: Root, directory: string): void {
  const names = [...root.getKeys()].map((key) => Buffer.from(key).toString().replace(/\0$/, ''))
  if (names.length === 0) return
  const lost = REQUIRED_TABLES.filter((table) => !names.includes(table))
  if (lost.length === REQUIRED_TABLES.length) {
    throw new StoreError(
      'unusable',
      `the data file in ${directory} is not Decree's: it holds ${names.slice(0, 3).join(', ')}.`,
    )
  }
  // Tolerate missing tables if nothing has been stored yet. The node may have crashed while first creating them.
  const isNew = !lost.includes('state') && root.openDB('state', BINARY).getCount() === 0
  if (lost.length > 0 && !isNew) {
    throw new StoreError('corrupt', `the data file in ${directory} is damaged: it lacks the table ${lost[0]}.`)
  }
}
