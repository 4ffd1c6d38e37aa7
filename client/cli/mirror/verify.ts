// Compares a snapshot of the copy with Decree. Records that have changed since the snapshot cannot be compared, but the
// mirror rewrites their rows anyway.

import { isDeepStrictEqual } from 'node:util'
import { quoted } from '../../../lang/tools/visible.ts'
import { countText } from '../../admin/words.ts'
import { invalid } from '../../arguments.ts'
import type { Progress } from '../command-result.ts'
import { describeForeign, readSides } from './archive-sides.ts'
import { ArchiveTable } from './archive-table.ts'
import { History } from './history.ts'
import { scanRecords } from './records.ts'
import { adviseOptions } from './refusal.ts'
import { declarationOf, hasSameKeys, type Relation } from './relations.ts'
import { PendingRows } from './rows.ts'
import { enterSchema, FORMAT, readRelations, readStatus, type Status } from './schema.ts'
import type { Source } from './source.ts'
import { ALL_KEYS, fillingOf, surplusRows, tablesOf, wrongRows } from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'
import { basisOf, describeFaults, judge, REPAIR_ADVICE, remediesFor } from './verdict.ts'

const EXAMPLES_MAX = 10

export class Findings {
  compared = 0
  /** The records that were written or deleted after the snapshot. */
  changed = 0
  differences = 0
  /** What repairs the differences. If an archive is damaged, the view may have the last good values. */
  advice = 'To repair the views, run mirror --rebuild'
  readonly examples: string[] = []

  add(text: string, count = 1): void {
    this.differences += count
    if (count > 0 && this.examples.length < EXAMPLES_MAX) this.examples.push(text)
  }
}

/** Takes no lock, and changes nothing. */
export async function verify(source: Source, target: Target, progress: Progress) {
  if ((await enterSchema(target, source.module.name)) !== FORMAT)
    throw invalid(`${target.subject} is missing or needs an upgrade; run mirror without this option first`)
  await new History(source, target, () => Promise.resolve()).load(false)
  const { relations, sides } = await takeSnapshot(source, target)
  const status = await readStatus(target)
  if (status.position === '0') throw invalid(`${target.subject} is waiting for a reload; run mirror first`)
  const findings = new Findings()
  const [schema] = await target.query<{ keys: string[] | null }>('SELECT keys FROM _decree_mirror')
  for (const key of source.module.keys.filter(({ name }) => schema?.keys?.includes(name) ?? true))
    if (!relations.some((each) => !each.isRetired && each.declared === key.name && hasSameKeys(each.key, key))) {
      findings.add(`the copy does not have this version of the key ${key.name}`)
      findings.advice = 'Run the mirror with this version of the module'
    }
  const remedies: string[] = []
  for (const each of sides) {
    const { relation, foreign } = each
    if (relation.isRetired && !relation.isArchived) continue
    if (foreign?.records && !relation.isRetired && status.others.length === 0)
      findings.add(describeForeign(foreign, relation))
    progress.show(`checking the archive of ${relation.name}`)
    const basis = basisOf(each)
    const count = await new ArchiveTable(target, relation).count(basis)
    const adoption = judge(each, count)
    if (adoption.faults.length === 0) continue
    findings.add(describeFaults(relation.name, adoption.faults, basis, count))
    remedies.push(...remediesFor(adoption, relation.declared))
    findings.advice = `${REPAIR_ADVICE}. ${adviseOptions(remedies)}`
  }
  await compareRecords(
    source,
    target,
    relations.filter(({ isRetired }) => !isRetired),
    status,
    findings,
    progress,
  )
  for (const relation of relations) {
    const { name } = relation
    const count = async (query: string) => {
      const run = () => target.query<{ n: number }>(`SELECT (${query})::float8 AS n`, [], WHOLE_TABLE_MS_MAX)
      return (await (relation.isArchived ? run() : target.withScans(run)))[0]?.n ?? 0
    }
    progress.show(`checking the columns of ${name}`)
    if (relation.filled === fillingOf(relation)) {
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

/** Begins a snapshot during which no batch has been moved in Decree, so that both sides describe the same moment. */
async function takeSnapshot(source: Source, target: Target) {
  for (;;) {
    const { archives } = await source.readArchives()
    await target.beginSnapshot()
    const relations = await readRelations(target)
    if (isDeepStrictEqual(archives, (await source.readArchives()).archives))
      return { relations, ...(await readSides(target, relations, archives)) }
  }
}

async function compareRecords(
  source: Source,
  target: Target,
  relations: readonly Relation[],
  { position, revision }: Status,
  findings: Findings,
  progress: Progress,
): Promise<void> {
  const meter = progress.meter('record', 'compared')
  const surplus: string[] = []
  const deleted = new Set<string>()
  let endRevision: bigint | undefined
  const scan = async () => {
    for (const relation of relations) {
      const declared = declarationOf(relation)
      for await (const { records, after, last } of scanRecords(source.bulkRequest, declared)) {
        const rows = new PendingRows([declared], () => undefined)
        const own = records.filter((record) => rows.add(record))
        const changed = new Set(own.flatMap((record) => (record.revision > revision ? record.key : [])))
        const differing = await target.query<{ key: string; is_missing: boolean; is_surplus: boolean }>(
          `SELECT key, c.value IS NULL AS is_missing, d.value IS NULL AS is_surplus
            FROM (SELECT (r ->> 0) COLLATE "C" AS key, r -> 1 AS parts, r -> 2 AS value FROM jsonb_array_elements($1) r) d
            FULL JOIN (SELECT * FROM ${tablesOf(relation).raw} WHERE key > $2 AND ($3::text IS NULL OR key <= $3)) c USING (key)
            WHERE (d.parts, d.value) IS DISTINCT FROM (c.parts, c.value)`,
          [`[${[...(rows.byRelation.get(declared.name)?.values() ?? [])].join()}]`, after ?? '', last],
          WHOLE_TABLE_MS_MAX,
        )
        for (const { key, is_missing, is_surplus } of differing) {
          if (is_surplus) surplus.push(key)
          else if (!changed.has(key))
            findings.add(`${quoted(key)} ${is_missing ? 'is missing from' : 'differs in'} the copy`)
        }
        findings.compared += own.length - changed.size
        findings.changed += changed.size
        meter(findings.compared)
      }
    }
    endRevision = await source.sampleRevision()
  }
  const stop = new AbortController()
  const collectDeletions = async () => {
    for await (const part of source.watch(
      relations.map((each) => declarationOf(each)),
      position,
      stop.signal,
    )) {
      if (part.reset) throw invalid(`${target.subject} is too old; run mirror first`)
      for (const { key, value } of part.changes) if (value === null) deleted.add(key)
      if (part.last && endRevision !== undefined && part.revision >= endRevision) return
    }
  }
  await Promise.all([scan(), collectDeletions()]).finally(() => stop.abort())
  for (const key of surplus) {
    if (deleted.has(key)) findings.changed += 1
    else findings.add(`${quoted(key)} is in the copy, but not in Decree`)
  }
}
