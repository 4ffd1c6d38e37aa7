// Compares the copy's live records with Decree. Records that have changed since the copy's position cannot be compared, but
// the mirror rewrites their rows anyway.
import { quoted } from '../../../lang/tools/visible.ts'
import { parsePosition } from '../../watch/position.ts'
import type { Progress } from '../command-result.ts'
import { scanRecords } from './records.ts'
import { declarationOf, type Relation } from './relations.ts'
import { PendingRows } from './rows.ts'
import type { Source } from './source.ts'
import { tablesOf } from './statements.ts'
import { type Target, WHOLE_TABLE_MS_MAX } from './target.ts'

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

/** The tables must stay at `position` during the call. Returns false if Decree no longer has the changes since then. */
export async function compareRecords(
  source: Source,
  target: Target,
  relations: readonly Relation[],
  position: string,
  findings: Findings,
  progress: Progress,
): Promise<boolean> {
  const revision = parsePosition(position)?.revision ?? 0
  const meter = progress.meter('record', 'compared')
  const surplus: string[] = []
  const deleted = new Set<string>()
  let endRevision: bigint | undefined
  let isTooOld = false
  const scan = async () => {
    for (const relation of relations) {
      const declared = declarationOf(relation)
      for await (const { records, after, last } of scanRecords(source.bulkRequest, declared)) {
        if (isTooOld) return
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
      isTooOld = part.reset
      if (isTooOld) return
      for (const { key, value } of part.changes) if (value === null) deleted.add(key)
      if (part.last && endRevision !== undefined && part.revision >= endRevision) return
    }
  }
  await Promise.all([scan(), collectDeletions()]).finally(() => stop.abort())
  for (const key of surplus) {
    if (deleted.has(key)) findings.changed += 1
    else findings.add(`${quoted(key)} is in the copy, but not in Decree`)
  }
  return !isTooOld
}
