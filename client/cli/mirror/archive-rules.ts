import type { DeclaredKey } from '../../../lang/ast.ts'
import { parseKey } from '../../../lang/key-parts.ts'
import { required } from '../../../lang/module/conform.ts'
import { fieldNamed, membersOf } from '../../../lang/module/variants.ts'
import { covers, describePartialIndexes, namedDefinition } from '../../admin/modules/archives.ts'
import { toLanguageValue } from '../../admin/modules/verify.ts'
import { invalid } from '../../arguments.ts'
import type { Value } from '../../value.ts'
import type { StoredRecord } from './records.ts'
import { columnsOf } from './relations.ts'
import { PendingRows } from './rows.ts'
import type { Source } from './source.ts'

export interface ArchiveOptions {
  /** Each names a key declaration, and its part or field with the record's time. */
  readonly rules: readonly { readonly key: string; readonly by: string; readonly ageMs: number }[]
  readonly acceptsPartialIndexes: boolean
}

/** An earlier time is probably in seconds, or stands for an unknown one, so it does not show that a record is old. */
export const TIME_MIN_MS = Date.UTC(1980, 0)

/** jsonb drops the escape with which `writeJson` distinguishes such a map from bytes. */
const MAP_LIKE_BYTES = '{"\\u0024bytes":'

/** A rule that one version of the module supports. */
export interface Rule {
  readonly key: string
  readonly declared: DeclaredKey
  /** The part or field that contains the record's time. */
  readonly kind: 'part' | 'field'
  readonly by: string
  readonly ageMs: number
}

/** Divides the rules into those that the module supports, and the reasons against the others, by key. */
export async function selectRules(source: Source, module: Source['module'], options: ArchiveOptions) {
  const checksIndexes = options.rules.length > 0 && !options.acceptsPartialIndexes
  const stored = checksIndexes ? await source.listIndexes() : []
  const { archives } = await source.readArchives()
  const findPartial = (declared: DeclaredKey) => {
    const [partial] = describePartialIndexes(declared, [...module.indexes.map(namedDefinition), ...(stored ?? [])])
    // Once Decree knows the archive, `deploy` guards it.
    if (stored !== undefined || archives.some((archive) => covers(archive, module.name, declared))) return partial
    const unknown =
      "other modules may have indexes that would ignore archived records; to check that, start the archive with an administrator's token"
    return partial ?? unknown
  }
  const rules: Rule[] = []
  const problems = new Map<string, string>()
  for (const { key, by, ageMs } of options.rules) {
    const declared = module.keys.find(({ name }) => name === key)
    const value = required(declared?.value ?? { kind: 'any' })
    const field = value.kind === 'record' ? value.fields.find(({ name }) => name === by) : undefined
    const time = field ?? declared?.parameters.find(({ name }) => name === by)
    const partial = checksIndexes && declared ? findPartial(declared) : undefined
    if (declared === undefined) problems.set(key, `the module ${module.name} declares no key ${key}`)
    else if (time === undefined || required(time.type).kind !== 'int')
      problems.set(key, `${key} has no part or field ${by} of the type int`)
    else if (value.kind === 'record' && membersOf(value).some((each) => fieldNamed(each, by)?.defaultText))
      problems.set(key, `${by} has a default, which does not show how old a record is`)
    else if (partial !== undefined) problems.set(key, `${partial}; to accept that, add --accept-partial-indexes`)
    else rules.push({ key, declared, kind: field ? 'field' : 'part', by, ageMs })
  }
  return { rules, problems }
}

/** Returns the SQL expression for the time of a row in the raw table. */
export function timeOf({ declared, kind, by }: Rule): string {
  const column = columnsOf(declared, []).find(({ origin }) => origin === `${kind} ${by}`)
  if (column === undefined) throw invalid(`${declared.name} has too many fields to be archived`)
  return `_bigint(${column.json})`
}

/**
 * Returns the record's row if the record is older than `before`, or null if it is but must stay in Decree, because the
 * archive could not replace it.
 */
export function dueRow(rule: Rule, record: StoredRecord, before: number): string | null | undefined {
  const rows = new PendingRows([rule.declared], () => undefined)
  rows.add(record, record.wire && toLanguageValue(record.wire))
  const row = rows.byRelation.get(rule.key)?.get(record.key)
  if (typeof row !== 'string') return undefined
  const { kind, by } = rule
  const at = rule.declared.parts.findIndex((part) => typeof part !== 'string' && part.name === by)
  const time = kind === 'part' ? parseKey(record.key)[at] : (record.value as Record<string, Value> | null)?.[by]
  if (!(typeof time === 'number' || typeof time === 'bigint') || time >= before) return undefined
  if (record.isTied || rows.hasProblems || time < TIME_MIN_MS || row.includes(MAP_LIKE_BYTES)) return null
  // jsonb would turn 1e+300 into an int, unless it has more decimals than the exponent removes.
  return row.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|(\d)(?:\.(\d+))?e\+(\d+)/g, (text, first, decimals = '', exponent) =>
    first ? `${first}${decimals.padEnd(Number(exponent), '0')}.0` : text,
  )
}
