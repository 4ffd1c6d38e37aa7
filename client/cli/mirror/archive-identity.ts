// Checks that an archive still has the layout and the location that Decree has recorded for it.
import { isDeepStrictEqual } from 'node:util'
import { type ArchiveRecord, hasSameLayout, lacksLayout } from '../../admin/modules/archives.ts'
import { describeForeign, type RelationSides } from './archive-sides.ts'
import { type Fault, Refusal } from './refusal.ts'
import { declarationOf, describeLayoutChange, exchangesParts, type Relation } from './relations.ts'
import type { Identity } from './schema.ts'
import type { Source } from './source.ts'

const ONE_ARCHIVE =
  ', and a key can have only one archive; to archive here instead, follow "Move records back" in docs/archive.md for that schema'

export function rejectSecondArchive(identity: Identity, { relation, foreign }: RelationSides): void {
  if (foreign !== undefined) throw new Refusal(describeForeign(identity, foreign, relation, ONE_ARCHIVE))
}

/**
 * The schema alone does not notice a new layout if it was restored, or if the module's file is outdated. Throws for
 * a difference that the user cannot accept.
 */
export async function checkLayout(
  source: Source,
  { relation, progress }: RelationSides,
  isAccepted: boolean,
): Promise<readonly Fault[]> {
  if (progress === undefined || relation.isRetired) return []
  const text = `a deployment has changed the layout of the archived key ${relation.declared}`
  const isOutdated = lacksLayout(progress, relation.key)
  if (isOutdated && source.readsFile)
    throw new Refusal(`${text}; update the module's file, or pass the module's name instead`)
  const others = isOutdated ? await source.listOtherModules() : []
  if (others === undefined && isAccepted)
    throw new Refusal(`${text}; to compare the modules, repeat this command with an administrator's token`)
  for (const module of others ?? [])
    if ((await source.readDeployedKeys(module)).some((key) => exchangesParts(key, relation.key)))
      throw new Refusal(`${text}, and ${module} has its parts in another order; deploy both modules with one order`)
  if (isAccepted) return []
  const key = { ...relation.key, parts: progress.parts ?? relation.key.parts }
  if (!hasSameLayout(key, relation.key)) return [describeLayoutChange({ ...relation, key }, declarationOf(relation))]
  const advice =
    'migrate the keys in Decree first, also after a rollback; if only another module has changed, deploy its layout in this one'
  return isOutdated ? [{ acceptance: 'layout', text: `${text} (${advice})` }] : []
}

/** The totals cannot distinguish a restored schema from a staging copy, so the user must confirm a new location. */
export function checkLocation(
  { relation, progress }: RelationSides,
  here: ArchiveRecord['database'],
): readonly Fault[] {
  if (!progress?.database || isDeepStrictEqual(progress.database, here)) return []
  const text = `the archive of ${relation.name} may be in another database or schema; it was in ${progress.database.place} (do not continue in a copy)`
  return [{ acceptance: 'database', text }]
}

/** Archived rows keep their keys, so a pattern for the current parts would miss older rows, or match the wrong ones. */
export function rejectKeyCondition(relation: Relation, condition: string): void {
  if (relation.hasOldKeys && /\bkey\b/i.test(condition.replace(/'[^']*'/g, '')))
    throw new Refusal(
      `the archive of ${relation.name} was migrated, so its keys may not match their parts; use parts in the condition, or stored_key for the key under which a row was archived`,
    )
}
