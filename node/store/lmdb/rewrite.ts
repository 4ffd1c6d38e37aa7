import { nextTurn } from '../../../proto/util/timers.ts'
import { type FileChange, type FileRow, storedChecksum, verifyChecksum } from '../checked/checksum.ts'
import { blockIndexOf, type Manifest } from '../checked/manifest.ts'
import { forEachTable, latin1Of, type Row, TABLES, type Table } from '../tables.ts'
import { installCopy, removeCopy } from './compaction.ts'
import { checkSpaceForCopy } from './conversion.ts'
import { writeCopy } from './opening.ts'
import type { PageFile } from './pages.ts'

/** The amount of data to search or copy in one turn of the event loop, which takes a few milliseconds. */
const BYTES_PER_TURN = 128 * 1024

const UNRELIABLE = 'The disk does not read the data file reliably, so a copy would lack good records.'

/** For each block of the manifest, the rows that it lists. A number is the position of a row in the old file. */
type Sources = Readonly<Record<Table, (number | Row)[][]>>

/**
 * Writes a new data file into `directory`, with every row in `pages` or `unwritten` that the manifest lists. The old
 * trees are not needed, so a damaged branch page loses nothing, and even a copy in a free page can supply a row.
 */
export async function rewrite(
  directory: string,
  pages: PageFile,
  manifest: Manifest,
  unwritten: readonly FileChange[],
): Promise<void> {
  checkSpaceForCopy(
    { place: directory, pageBytes: pages.pageBytes, bytes: () => ({ used: pages.usedBytes, reusable: 0 }) },
    'rewriting the data',
  )
  const sources = await findSources(pages, manifest, unwritten)
  try {
    await writeCopy(directory, async (copy) => {
      const rows: FileRow[] = []
      let bytes = 0
      for (const row of sortedRows(pages, manifest, sources)) {
        rows.push(row)
        bytes += row.key.length + row.value.length
        if (bytes < BYTES_PER_TURN) continue
        copy.append(rows.splice(0))
        bytes = 0
        await nextTurn()
      }
      copy.append(rows)
    })
    if (pages.hasSeenOutage()) throw new Error(UNRELIABLE)
    installCopy(directory)
  } finally {
    removeCopy(directory)
  }
}

async function findSources(pages: PageFile, manifest: Manifest, unwritten: readonly FileChange[]): Promise<Sources> {
  const sources: Sources = forEachTable((table) => manifest.of(table).map(() => []))
  const add = (row: Row, source: number | Row): void => {
    const table = TABLES.find((each) => isListed(manifest, each, row))
    if (table !== undefined) sources[table][blockIndexOf(manifest.of(table), row.key)]?.push(source)
  }
  let count = 0
  for (const page of pages.allRows()) {
    for (const row of page) add(row, row.position)
    if ((++count * pages.pageBytes) % BYTES_PER_TURN === 0) await nextTurn()
  }
  for (const { key, value } of unwritten) if (value !== null) add({ key, value }, { key, value })
  return sources
}

function* sortedRows(pages: PageFile, manifest: Manifest, sources: Sources): Generator<FileRow> {
  // The manifest's summary sorts before the other row of the table `state`.
  yield* manifest.rows()
  for (const table of TABLES) {
    for (const block of sources[table]) {
      const rows = new Map<string, Row>()
      for (const source of block) {
        const row = typeof source === 'number' ? pages.rowAt(source) : source
        if (row === null || !isListed(manifest, table, row)) throw new Error(UNRELIABLE)
        rows.set(latin1Of(row.key), row)
      }
      for (const row of [...rows.values()].sort((a, b) => Buffer.compare(a.key, b.key))) yield { table, ...row }
    }
  }
}

/** Whether the row is intact, and is the version that the manifest lists. */
function isListed(manifest: Manifest, table: Table, { key, value }: Row): boolean {
  return manifest.get(table, key) === storedChecksum(value) && verifyChecksum(table, key, value) !== null
}
