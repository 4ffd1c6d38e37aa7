import { NumberColumn } from '../../../shared/number-column.ts'
import { checksumOf, type FileChange, type FileRow, storedChecksum, verifyChecksum } from '../../checked/checksum.ts'
import type { Manifest } from '../../checked/manifest.ts'
import { PASS_TURN_MS, type Pausable, type Row, runInTurns, TABLES, type Table } from '../../tables.ts'
import { type Copy, writeCopy } from '../opening.ts'
import type { PageFile } from '../pages/pages.ts'
import type { LmdbTables } from '../tables.ts'

/** The amount of data to copy in one turn of the event loop, which takes a few milliseconds. */
const BYTES_PER_TURN = 128 * 1024

const UNRELIABLE = 'The disk does not read the data file reliably, so a copy would lack good records.'

interface RewriteOptions {
  /** Called every few milliseconds. The rewrite stops if it throws. */
  readonly check?: () => void
  /** Whether to read only the current trees, and to fail instead of omitting a row that cannot be read. */
  readonly needsAllRows?: boolean
}

/** Where the rows of one table can be found. */
interface Sources {
  readonly table: Table
  readonly rankOf: (key: Uint8Array) => number
  /** By the rank of the key: a position in the old file, the complement of an index in `unwritten`, or 0 for a lost row. */
  readonly places: NumberColumn
}

/**
 * Writes a copy of the data file in `directory`, with every row in `pages` or `unwritten` that the manifest lists. The old
 * trees are not needed, so a damaged branch page loses nothing, and even a copy in a free page can supply a row.
 */
export async function rewrite(
  directory: string,
  pages: PageFile,
  manifest: Manifest,
  unwritten: readonly FileChange[],
  { check, needsAllRows = false }: RewriteOptions = {},
): Promise<Copy> {
  const sources = await runInTurns(findSources(pages, manifest, unwritten, needsAllRows), {
    turnMs: PASS_TURN_MS,
    check,
  })
  const rows = sortedRows(pages, manifest, unwritten, sources, needsAllRows)
  const written = await writeCopy(directory, (copy) => runInTurns(appendAll(copy, rows), { check }))
  if (!pages.hasSeenOutage()) return written
  written.replacement.discard()
  throw new Error(UNRELIABLE)
}

function* appendAll(copy: LmdbTables, rows: Iterable<FileRow>): Pausable<void> {
  const batch: FileRow[] = []
  let bytes = 0
  for (const row of rows) {
    batch.push(row)
    bytes += row.key.length + row.value.length
    if (bytes < BYTES_PER_TURN) continue
    copy.append(batch.splice(0))
    bytes = 0
    yield
  }
  copy.append(batch)
}

function* findSources(
  pages: PageFile,
  manifest: Manifest,
  unwritten: readonly FileChange[],
  isIntact: boolean,
): Pausable<readonly Sources[]> {
  const all: Sources[] = []
  for (const table of TABLES)
    all.push({ table, rankOf: yield* manifest.of(table).ranking(), places: new NumberColumn() })
  const largestFirst = all.toSorted((a, b) => manifest.of(b.table).count - manifest.of(a.table).count)
  const add = (row: Row, place: number): void => {
    const sources = largestFirst.find(({ table }) => hasChecksum(table, row, manifest.get(table, row.key)))
    sources?.places.set(sources.rankOf(row.key), place)
  }
  // A free page can contain an old version of a row that happens to have the current checksum.
  for (const rows of isIntact ? TABLES.map((table) => pages.rows(table)) : pages.allRows()) {
    let bytes = 0
    for (const row of rows) {
      add(row, row.position)
      bytes += row.key.length + row.value.length
      if (bytes < pages.pageBytes) continue
      bytes = 0
      yield
    }
    yield
  }
  for (const [index, { key, value }] of unwritten.entries()) if (value !== null) add({ key, value }, ~index)
  return all
}

function* sortedRows(
  pages: PageFile,
  manifest: Manifest,
  unwritten: readonly FileChange[],
  sources: readonly Sources[],
  needsAllRows: boolean,
): Generator<FileRow> {
  // The manifest's summary sorts before the other row of the table `state`.
  yield* manifest.rows()
  for (const { table, places } of sources) {
    let rank = 0
    for (const { key, checksum } of manifest.of(table).items()) {
      const place = places.get(rank++)
      // An empty row is not lost, because its checksum reveals its value.
      if (place === 0 && needsAllRows && checksum !== checksumOf(table, key, new Uint8Array()))
        throw new Error(`a row in the table ${table} is damaged`)
      if (place === 0) continue
      const value = (place > 0 ? pages.rowAt(place) : unwritten[~place])?.value ?? null
      if (value === null || !hasChecksum(table, { key, value }, checksum)) throw new Error(UNRELIABLE)
      yield { table, key, value }
    }
  }
}

/** Whether the row is intact, and is the version that the manifest lists. */
function hasChecksum(table: Table, { key, value }: Row, listed: number | undefined): boolean {
  return listed === storedChecksum(value) && verifyChecksum(table, key, value) !== null
}
