// Compares a snapshot of the copy and its archives with Decree.
import { isDeepStrictEqual } from 'node:util'
import type { DeclaredKey } from '../../../lang/ast.ts'
import { countText } from '../../admin/words.ts'
import { invalid } from '../../arguments.ts'
import type { Progress } from '../command-result.ts'
import { claimArchives, describeForeign, readSides } from './archive-sides.ts'
import { ArchiveTable } from './archive-table.ts'
import { compareRecords, Findings } from './compare.ts'
import { History } from './history.ts'
import { type Acceptance, adviseOptions } from './refusal.ts'
import { columnsOf, hasSameKeys, identifier, type Relation } from './relations.ts'
import { checkTables, enterSchema, FORMAT, readSchema, readStatus } from './schema.ts'
import type { Source } from './source.ts'
import { ALL_KEYS, fillingOf, hashOf, surplusRows, viewQuery, wrongRows } from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'
import { findFaults, judge } from './verdict.ts'

/** Takes no lock, and changes nothing. */
export async function verify(source: Source, target: Target, progress: Progress) {
  if ((await enterSchema(target, source.module.name)) !== FORMAT)
    throw invalid(`${target.subject} is missing or needs an upgrade; run mirror without this option first`)
  await new History(source, target, () => Promise.resolve()).load(false)
  const { identity, relations, selected, sides } = await takeSnapshot(source, target)
  const unloaded = await target.query(`SELECT FROM _status WHERE position = '0' OR to_regclass('_problems') IS NULL`)
  if (unloaded.length > 0) throw invalid(`${target.subject} is waiting for a reload; run mirror first`)
  const status = await readStatus(target)
  const findings = new Findings()
  for (const key of source.module.keys.filter(({ name }) => selected?.includes(name) ?? true))
    if (!relations.some((each) => !each.isRetired && each.declared === key.name && hasVersion(each, key))) {
      findings.add(`the copy does not have this version of the key ${key.name}`)
      findings.advice = 'Run the mirror with this version of the module'
    }
  for (const { name, declared, isRetired } of relations)
    if (!isRetired && !source.module.keys.some((key) => key.name === declared)) {
      findings.add(`the view ${name} shows a key that the module does not declare`)
      findings.advice = 'Run the mirror with this version of the module'
    }
  await checkTables(target, relations)
  for (const { name } of relations)
    if (!(await target.has(identifier(name)))) findings.add(`the view ${name} is missing`)
  const acceptances: Acceptance[] = []
  const damaged = new Set<string>()
  for (const each of sides) {
    const { relation, foreign } = each
    if (foreign?.records && !relation.isRetired && status.others.length === 0)
      findings.add(describeForeign(identity, foreign, relation))
    if (!relation.isArchived) continue
    progress.show(`checking the archive of ${relation.name}`)
    const count = await new ArchiveTable(target, relation).count(judge(each).basis)
    for (const { acceptance, text } of findFaults(relation.name, each, count)) {
      findings.add(text)
      acceptances.push(acceptance)
      damaged.add(relation.name)
      findings.advice = adviseOptions('--once', acceptances)
    }
  }
  const copied = relations.filter(({ isRetired }) => !isRetired)
  if (!(await compareRecords(source, target, copied, status.position, findings, progress)))
    throw invalid(`${target.subject} is too old; run mirror first`)
  for (const relation of relations) {
    const { name } = relation
    const count = async (query: string) => {
      const run = () => target.query<{ n: number }>(`SELECT (${query})::float8 AS n`, [], WHOLE_TABLE_MS_MAX)
      return (await (relation.isArchived ? run() : target.withScans(run)))[0]?.n ?? 0
    }
    progress.show(`checking the columns of ${name}`)
    if (relation.filled !== fillingOf(relation) || relation.shown !== hashOf(viewQuery(relation)))
      findings.add(`the mirror has yet to update the columns of ${name}`)
    else if (!damaged.has(name)) {
      const wrong = await count(`SELECT count(*) FROM (${wrongRows(relation, ALL_KEYS)}) wrong`)
      const surplus = await count(`SELECT count(*) ${surplusRows(relation, ALL_KEYS)}`)
      findings.add(
        `the view ${name} has ${countText(wrong + surplus, 'missing, wrong or surplus row')}`,
        wrong + surplus,
      )
    }
  }
  return { status, findings }
}

/** Other fields or defaults give the same records other rows. */
function hasVersion(relation: Relation, key: DeclaredKey): boolean {
  const columns = columnsOf(key, relation.columns)
  return hasSameKeys(relation.key, key) && fillingOf({ ...relation, columns }) === fillingOf(relation)
}

/** Begins a snapshot during which no batch has been moved in Decree, so that both sides describe the same moment. */
async function takeSnapshot(source: Source, target: Target) {
  for (;;) {
    const { archives } = await source.readArchives()
    await target.beginSnapshot()
    const schema = await readSchema(target)
    const relations = claimArchives(schema.identity, schema.relations, archives, source.module.keys)
    if (isDeepStrictEqual(archives, (await source.readArchives()).archives))
      return { ...schema, sides: await readSides(target, schema.identity, relations, archives) }
  }
}
