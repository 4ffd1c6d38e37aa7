import { ByteMap } from '../../../shared/byte-map/byte-map.ts'
import { LIMITS } from '../../../shared/limits.ts'
import { FILE_TABLES, type FileTable, verifyChecksum } from '../../checked/checksum.ts'
import { type LoadedManifest, loadManifest } from '../../checked/loading.ts'
import type { Manifest } from '../../checked/manifest.ts'
import { StoreError } from '../../errors.ts'
import type { Pausable, Row } from '../../tables.ts'
import type { PageFile } from '../pages/pages.ts'
import type { Structure } from '../pages/structure.ts'

/** Like `loadManifest`, for a file whose structure may be damaged. The last argument is the result of `checkAndLoad`. */
export function* recoverManifest(
  place: string,
  pages: PageFile,
  { fault, orphans, blocks }: Structure & { readonly blocks: Manifest },
): Pausable<LoadedManifest> {
  const reachable = (table: FileTable) => pages.rows(table)
  const isWhole = [...reachable('state')].some(({ value }) => Buffer.compare(value, blocks.summaryRow.value) === 0)
  if (fault === null || isWhole) return yield* loadManifest(place, reachable, blocks)

  const leaves = yield* sortLeaves(pages, orphans)
  function* orphaned(table: FileTable): Iterable<Row> {
    for (const { value: number } of leaves.get(table)?.items() ?? []) yield* pages.rowsIn(pages.page(number))
  }
  function* all(table: FileTable): Iterable<Row> {
    yield* reachable(table)
    yield* orphaned(table)
  }
  for (const row of orphaned('manifest')) {
    blocks.loadRow(row)
    yield
  }
  try {
    const loaded = yield* loadManifest(place, all, blocks)
    if (!loaded.isNew) return loaded
  } catch (thrown) {
    if (!(thrown instanceof StoreError && thrown.code === 'corrupt')) throw thrown
  }
  // Orphans are normally current. But if the free list is damaged too, they include outdated pages.
  return yield* loadManifest(place, reachable)
}

/** Assigns each leaf to the table whose checksum one of its rows has. The table's map contains that row's key and the page's number. */
function* sortLeaves(pages: PageFile, numbers: Iterable<number>): Pausable<ReadonlyMap<FileTable, ByteMap>> {
  // An outdated state would make the node forget its votes.
  const tables = FILE_TABLES.filter((table) => table !== 'state')
  const leaves = new Map(tables.map((table) => [table, new ByteMap()]))
  for (const number of numbers) {
    for (const { key, value } of pages.rowsIn(pages.page(number))) {
      const table = tables.find((each) => verifyChecksum(each, key, value) !== null)
      if (table === undefined || key.length > LIMITS.rowKeyBytesMax) continue
      leaves.get(table)?.set(key, number)
      break
    }
    yield
  }
  return leaves
}
