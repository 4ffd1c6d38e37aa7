import { canBeSameKey } from '../../../lang/module/stored-records.ts'
import { type ArchiveRecord, covers, type Totals } from '../../admin/modules/archives.ts'
import type { Relation } from './relations.ts'
import type { Target } from './target.ts'
import { type Basis, type Batch, NO_TOTALS, type Sides } from './verdict.ts'

export interface RelationSides extends Sides {
  readonly relation: Relation
  /** An archive that takes the relation's records elsewhere. */
  readonly foreign: ArchiveRecord | undefined
}

/**
 * Returns the schema's id, and for each relation what Decree's `archives` and the schema say about it. Also returns the
 * archives of other modules whose layout is unknown.
 */
export async function readSides(target: Target, relations: readonly Relation[], archives: readonly ArchiveRecord[]) {
  const rows = await target.query<
    Totals & {
      id: string
      module: string
      relation: string | null
      isCounted: boolean
      shown: number
      hidden: Basis | null
      pending: Omit<Batch, 'to'> | null
    }
  >(
    `SELECT id, module, relation, a.batch::float8, skipped, moved::float8 AS records, a.records::float8 AS shown,
        checksum::float8, hidden, m.batch::json AS pending,
        (counted = to_regclass(quote_ident('_archive_' || relation))) IS TRUE AS "isCounted"
      FROM _decree_mirror LEFT JOIN _archives a ON true LEFT JOIN _moving m USING (relation)`,
  )
  const { id = '', module = '' } = rows[0] ?? {}
  const ours = archives.filter((archive) => archive.module === module && archive.copy === id)
  // A restored schema may have given the archive's name to another key.
  const isClaimedBy = (archive: ArchiveRecord, relation: Relation) => {
    const covered = relations.filter(({ isRetired, key }) => !isRetired && covers(archive, module, key))
    return covered.length === 0 || (relation.isArchived && (relation.isRetired || covered.includes(relation)))
  }
  const named = (relation: Relation) =>
    ours.find((archive) => archive.name === relation.key.name && isClaimedBy(archive, relation))
  const unclaimed = ours.filter((archive) => !relations.map(named).includes(archive))
  const sides = relations.map((relation): RelationSides => {
    const row = rows.find((each) => each.relation === relation.name)
    const isCovered = (archive: ArchiveRecord) => covers(archive, module, relation.key)
    // A schema that was restored to a point before its first batch finds its archive by the layout.
    const progress = named(relation) ?? unclaimed.find(isCovered)
    const others = archives.filter(
      (each) =>
        each !== progress && (isCovered(each) || each.earlier?.some((layout) => canBeSameKey(layout, relation.key))),
    )
    const foreign = others.find(({ records }) => records > 0) ?? others[0]
    // Version 0.9.0 has numbered its batches consecutively.
    const pending = row?.pending
      ? { to: { batch: row.pending.from.batch + 1, skipped: [] }, ...row.pending }
      : undefined
    return {
      relation,
      progress,
      foreign,
      own: row ?? NO_TOTALS,
      shown: row?.shown,
      hidden: row?.hidden ?? undefined,
      isCounted: row?.isCounted === true,
      pending,
    }
  })
  const unknown = archives.filter((each) => each.module !== module && each.parts === undefined && each.records > 0)
  return { id, sides, unknown }
}

/** Version 0.9.0 did not store an archive's layout, so another module cannot tell which keys the archive covers. */
export function describeUnknown({ module, copy }: ArchiveRecord): string {
  return `the mirror of ${module} in the schema ${copy} may archive records of these views; upgrade it, and run it once`
}

export function describeForeign({ module, copy }: ArchiveRecord, { name }: Relation): string {
  return `the mirror of ${module} in the schema ${copy} archives records of ${name}`
}
