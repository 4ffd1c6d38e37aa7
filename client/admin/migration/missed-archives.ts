// A migration cannot reach archived records, so a view would mix old and new values.
import { declaredPrefix, parseExactKey } from '../../../lang/key-parts.ts'
import { canBeSameKey } from '../../../lang/module/stored-records.ts'
import type { Request } from '../../program/requests.ts'
import { AdminRejection } from '../leader-client.ts'
import { type ArchiveRecord, ignoreDenial, namesOf, overlapsPrefix, readArchives } from '../modules/archives.ts'
import type { Readers } from './readability.ts'

/**
 * Returns the archives that the token may read, once for each layout that they have or are about to get. Version 0.9.0 has
 * not stored the layouts, so the `readers` supply them.
 */
export async function findArchives(request: Request, readers: Readers | undefined): Promise<readonly ArchiveRecord[]> {
  const { archives = [] } = (await readArchives(request).catch(ignoreDenial)) ?? {}
  return archives.flatMap((archive) => {
    const declared = readers?.get(archive.module)?.find(({ name }) => name === archive.name)
    const deployed = (archive.newLayouts ?? []).map((layout) => ({ ...archive, ...layout }))
    return [{ ...(declared && { parts: declared.parts }), ...archive }, ...deployed]
  })
}

/**
 * Throws if an archive takes records from under the prefix, or if the program's `strings` spell its prefix. A dry run cannot
 * reveal the second case: the records that the program looks for may all be archived. An empty archive counts, because
 * it can begin at any time.
 */
export function rejectArchivedRange(
  archives: readonly ArchiveRecord[],
  prefix: string,
  strings: readonly string[],
): void {
  const words = new Set([prefix, ...strings].flatMap((text) => text.split('/')))
  const isSpelled = ({ parts = [] }: ArchiveRecord) =>
    declaredPrefix(parts)
      .split('/')
      .every((word) => word === '' || words.has(word))
  reject(archives.filter((archive) => overlapsPrefix(archive, prefix) || isSpelled(archive)))
}

/** Throws if an archive takes records that have the layout of the key. */
export function rejectArchivedKey(archives: readonly ArchiveRecord[], key: string): void {
  if (archives.length === 0) return
  const number = { type: { kind: 'int' } } as const
  const own = { parts: (parseExactKey(key) ?? []).map((part) => (typeof part === 'string' ? part : number)) }
  reject(archives.filter(({ parts }) => parts !== undefined && canBeSameKey({ parts }, own)))
}

function reject(archives: readonly ArchiveRecord[]): void {
  if (archives.length === 0) return
  throw new AdminRejection(
    `the migration may miss the records in the archive of ${namesOf(archives)}\nIf it uses that key, pause archiving until you have also migrated those records in SQL (see docs/archive.md). To continue, use migrate --allow-partial, or the option allowPartial.`,
  )
}
