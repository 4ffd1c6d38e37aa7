import { canBeSameKey } from '../../../lang/module/stored-records.ts'
import { type ArchiveRecord, covers, hasSameLayout, layoutOf, type Totals } from '../../admin/modules/archives.ts'
import { claimName, type Relation } from './relations.ts'
import type { Identity } from './schema.ts'
import type { Source } from './source.ts'
import type { Target } from './target.ts'
import { type Batch, NO_TOTALS, type Sides } from './verdict.ts'

export interface RelationSides extends Sides {
  readonly relation: Relation
  /** An archive that takes the relation's records elsewhere. */
  readonly foreign: ArchiveRecord | undefined
}

export const isOwnedBy = ({ id, module }: Identity, archive: ArchiveRecord) =>
  archive.module === module && archive.copy === id

function mayContain(archive: ArchiveRecord, module: string, { key }: Relation): boolean {
  return covers(archive, module, key) || archive.earlier?.some((layout) => canBeSameKey(layout, key)) === true
}

/**
 * Returns the `stored` relations, with an archived one for each archive that Decree attributes to the schema. A restored
 * schema may be older than its archive, and then has the last copies among the live records of that layout.
 */
export function claimArchives(
  identity: Identity,
  stored: readonly Relation[],
  archives: readonly ArchiveRecord[],
  declared: Source['module']['keys'],
): readonly Relation[] {
  const own = archives.filter((archive) => isOwnedBy(identity, archive))
  const relations = [...stored]
  for (const archive of own) {
    const { name } = archive
    const parts =
      archive.parts ?? [...stored.map(({ key }) => key), ...declared].find((key) => key.name === name)?.parts
    if (parts === undefined) continue
    const isClaimed = ({ isArchived, key }: Relation) => isArchived && own.some(({ name }) => name === key.name)
    const free = relations.filter(
      (each) => !isClaimed(each) && mayContain({ ...archive, parts }, identity.module, each),
    )
    const isMigrated = ({ isArchived, key }: Relation) =>
      !isArchived && key.name === name && !declared.some((each) => hasSameLayout(each, key))
    const old =
      relations.find((each) => isClaimed(each) && each.key.name === name) ??
      free.find(({ isArchived, isRetired }) => isArchived || !isRetired) ??
      free[0] ??
      relations.find(isMigrated)
    const view = claimName(name.replace(/^_+/, ''), new Set(relations.map(({ name }) => name)))
    const key = { ...(old?.key ?? layoutOf({ parts })), name }
    const heir = hasSameLayout(key, { parts }) ? undefined : declared.find((each) => hasSameLayout(each, { parts }))
    const claimed = { name: view, columns: [], ...old, declared: heir?.name ?? old?.declared ?? name, key }
    // Rows that the user inserts from a dump may have keys from before a migration.
    const hasOldKeys = !old?.isArchived && (archive.amendedMs !== undefined || (archive.earlier?.length ?? 0) > 0)
    relations[old ? relations.indexOf(old) : relations.length] = {
      ...claimed,
      isArchived: true,
      ...(hasOldKeys && { hasOldKeys }),
    }
  }
  return relations
}

/** Returns for each relation what Decree's `archives` and the schema say about it. */
export async function readSides(
  target: Target,
  identity: Identity,
  relations: readonly Relation[],
  archives: readonly ArchiveRecord[],
): Promise<readonly RelationSides[]> {
  const rows = await target.query<
    Totals & { relation: string; isCounted: boolean; isInUse: boolean; pending: Omit<Batch, 'to'> | null }
  >(
    `SELECT relation, a.batch::float8, skipped, moved::float8 AS records, checksum::float8, m.batch::json AS pending,
        records > 0 OR archived_before IS NOT NULL OR (doubt IS NOT NULL AND moved > 0) AS "isInUse",
        (counted = to_regclass(quote_ident('_archive_' || relation))) IS TRUE AS "isCounted"
      FROM _archives a LEFT JOIN _moving m USING (relation)`,
  )
  return relations.map((relation) => {
    const { isCounted, isInUse, pending, ...own } = rows.find((each) => each.relation === relation.name) ?? NO_ROW
    const progress = archives.find(
      (archive) => relation.isArchived && isOwnedBy(identity, archive) && archive.name === relation.key.name,
    )
    // Another schema's mirror may not have accepted a deployed layout yet.
    const isNew = (each: ArchiveRecord) =>
      !isOwnedBy(identity, each) && each.newLayouts?.some((layout) => canBeSameKey(layout, relation.key))
    const others = archives.filter(
      (each) => each !== progress && (mayContain(each, identity.module, relation) || isNew(each)),
    )
    const foreign = others.find(({ records }) => records > 0) ?? others[0]
    // Version 0.9.0 has numbered its batches consecutively.
    const batch = pending ? { to: { batch: pending.from.batch + 1, skipped: [] }, ...pending } : undefined
    return { relation, progress, foreign, own, isCounted, isInUse, pending: batch, amendedMs: relation.amendedMs }
  })
}

const NO_ROW = { ...NO_TOTALS, isCounted: false, isInUse: false, pending: null }

/** If 0.9.0 began an archive, or its layout is no longer declared, only its own mirror knows which keys it covers. */
export function describeUnknown({ module, copy, parts }: ArchiveRecord): string {
  const advice = parts === undefined ? 'upgrade it, and run it once' : 'declare its key again, and run it once'
  return `the mirror of ${module} in the schema ${copy} may archive records of these views; ${advice}`
}

/** The `advice` applies only to another schema's archive. */
export function describeForeign(identity: Identity, archive: ArchiveRecord, { name }: Relation, advice = ''): string {
  if (isOwnedBy(identity, archive))
    return `the archive of ${archive.name} has or had the keys of ${name}, so it may have that view's records; give ${name} another fixed string`
  return `the mirror of ${archive.module} in the schema ${archive.copy} archives records of ${name}${advice}`
}
