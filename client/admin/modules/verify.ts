import { hash } from 'node:crypto'
import type { DeclaredKey, Field, Type } from '../../../lang/ast.ts'
import { declaredPrefix } from '../../../lang/key-parts.ts'
import { memoize } from '../../../lang/lru.ts'
import { findLostDefault } from '../../../lang/module/changed-defaults.ts'
import { formatKey } from '../../../lang/module/signature.ts'
import { type Match, matchRecord } from '../../../lang/module/stored-records.ts'
import { escapeInvisible, quoted } from '../../../lang/tools/visible.ts'
import type { Value } from '../../../lang/value.ts'
import { readAhead } from '../../../proto/util/read-ahead.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { invalid } from '../../arguments.ts'
import type { FoundEntry } from '../../program/scan.ts'
import { decodeValue } from '../../value.ts'
import { asInt, asList, asPairs } from '../../wire/parts.ts'
import { leaderCallCounter, type WithSession } from '../background.ts'
import { fetchClusterStatus } from '../fetch-status.ts'
import { authoritativeStatus } from '../health.ts'
import { createBulkRequester, scanInSteps } from '../prefix/programs.ts'
import { countText } from '../words.ts'
import type { IndexOptions, IndexVerification } from './indexes.ts'
import type { Omission } from './omissions.ts'

/** The number of misfits that are named for each declaration, so that one declaration cannot hide the others. */
const EXAMPLES_MAX = 10

/** Options of `AdminModules.verify`. `timeoutMs` (default 60,000) applies to each page of records. */
export interface VerifyOptions extends IndexOptions {
  /** The source of the version in use. If set, only the records that the change would make unreadable are reported. */
  readonly previous?: string | undefined
  /** Checks only the keys with this prefix. Default: all declared keys. */
  readonly prefix?: string | undefined
  /** The name of one of the module's indexes. Its missing entries are added, and its outdated ones are deleted. */
  readonly rebuild?: string | undefined
  /** Called after each page with the number of records checked so far, and the number of all keys if it is known. */
  readonly onProgress?: ((records: number, recordsMax?: number) => void) | undefined
}

/** The result of `AdminModules.verify`. */
export interface Verification {
  /** The number of records that were checked. */
  readonly records: number
  /** The number of records that the module cannot read. */
  readonly misfits: number
  /** The same numbers for each declaration that was checked. */
  readonly keys: readonly KeyVerification[]
  /** The comparison of each index with its records. Absent with `previous` or `prefix`, or if there are no indexes. */
  readonly indexes?: readonly IndexVerification[]
  /** The records that these indexes and their sums leave out. Absent if there are none. */
  readonly omissions?: readonly Omission[]
}

export interface KeyVerification extends Pick<Verification, 'records' | 'misfits'> {
  readonly name: string
  /** The first 10 misfits. */
  readonly examples: readonly { readonly key: string; readonly problem: string }[]
}

/** Receives each record that `verifyRecords` reads. */
interface RecordObserver {
  /** The declarations to read even if they have not changed. */
  readonly keys?: readonly DeclaredKey[]
  add(key: string, readValue: () => Value): void
}

/** Checks the stored records against `keys`. With `previous`, it reads only the declarations that differ. */
export async function verifyRecords(
  withSession: WithSession,
  keys: readonly DeclaredKey[],
  previous: readonly DeclaredKey[] | undefined,
  { prefix = '', onProgress, timeoutMs, signal }: Omit<VerifyOptions, 'previous'>,
  observers: readonly RecordObserver[] = [],
): Promise<Verification> {
  const changed = previous === undefined ? keys : [...without(keys, previous), ...without(previous, keys)]
  const observed = observers.flatMap((observer) => observer.keys ?? [])
  const selected = [...changed, ...observed].flatMap((declared) => rangeOf(declared, prefix) ?? [])
  const isDeclared = [...keys, ...(previous ?? [])].some((declared) => rangeOf(declared, prefix))
  if (!isDeclared && (previous === undefined || prefix !== ''))
    throw invalid(`the module declares no keys${prefix === '' ? '' : ` with the prefix ${quoted(prefix)}`}`)
  const tallies = new Map(
    selected.map(({ name }) => [name, { name, records: 0, misfits: 0, examples: [] as KeyVerification['examples'] }]),
  )
  const total = { records: 0, misfits: 0 }
  const check = (entry: FoundEntry): void => {
    let decoded: Value | undefined
    const read = () => (decoded ??= toLanguageValue(entry.value))
    for (const observer of observers) observer.add(entry.key, read)
    const { declared, problem } = judge(keys, previous, entry.key, read) ?? {}
    if (declared === undefined || !(tallies.has(declared.name) || problem !== undefined)) return
    const tally = tallies.get(declared.name) ?? { name: declared.name, records: 0, misfits: 0, examples: [] }
    tallies.set(declared.name, tally)
    for (const counts of [tally, total]) {
      counts.records += 1
      if (problem !== undefined) counts.misfits += 1
    }
    if (problem !== undefined && tally.misfits <= EXAMPLES_MAX)
      tally.examples = [...tally.examples, { key: entry.key, problem }]
  }
  if (selected.length > 0) {
    await withSession({ timeoutMs, signal }, async (session, cluster) => {
      const requester = createBulkRequester(session, { timeoutMs, signal }, cluster && leaderCallCounter(cluster))
      // Counting the records would take almost as long as checking them. A node that is down must not delay the check.
      let recordsMax: number | undefined
      if (cluster && onProgress)
        void fetchClusterStatus(cluster).then((servers) => (recordsMax = authoritativeStatus(servers)?.held?.entries))
      for (const { start, isWhole } of outermost(selected)) {
        for await (const { entries } of readAhead(scanInSteps(requester, start, isWhole ? { limit: 1 } : {}))) {
          for (const entry of entries) if (!isWhole || entry.key === start) check(entry)
          onProgress?.(total.records, recordsMax)
        }
      }
    })
  }
  return { ...total, keys: [...tallies.values()] }
}

/** Matches a record with the new declarations. With `previous`, a problem counts only if the change causes it. */
function judge(
  keys: readonly DeclaredKey[],
  previous: readonly DeclaredKey[] | undefined,
  key: string,
  read: () => Value,
): Match<DeclaredKey> | undefined {
  const now = matchRecord(keys, key, read)
  const before = previous && matchRecord(previous, key, read)
  if (before === undefined) return now
  if (before.problem !== undefined) return now?.problem === before.problem ? { declared: now.declared } : now
  if (now === undefined)
    return {
      ...before,
      problem: `the key matches ${formatKey(before.declared)}, but no declaration of the new version`,
    }
  const lost = now.problem === undefined && findLostDefault(read(), before.declared.value, now.declared.value)
  if (lost)
    return {
      ...now,
      problem: `the value${lost.path} relies on ${lost.before}, but would have ${lost.after}; store it first`,
    }
  // Two parts of the same type can be swapped without any effect on the stored keys' validity.
  const names = before.declared.parts.map((part) => typeof part !== 'string' && part.name)
  const moved = now.declared.parts.find(
    (part, index) => typeof part !== 'string' && names[index] !== part.name && names.includes(part.name),
  )
  return typeof moved === 'object' ? { ...now, problem: now.problem ?? `the part ${moved.name} has moved` } : now
}

/** A prefix to scan, or a single key. */
interface Range {
  readonly name: string
  readonly start: string
  readonly isWhole: boolean
}

/** Returns the range that contains a declaration's keys under `prefix`, or undefined if there can be none. */
function rangeOf({ name, parts, parameters }: DeclaredKey, prefix: string): Range | undefined {
  const start = declaredPrefix(parts)
  const isWhole = parameters.length === 0
  if (start.startsWith(prefix)) return { name, start, isWhole }
  return !isWhole && prefix.startsWith(start) ? { name, start: prefix, isWhole } : undefined
}

/** Drops the ranges that lie inside others, so that each record is read once. */
function outermost(ranges: readonly Range[]): readonly Range[] {
  const kept: Range[] = []
  for (const range of ranges.toSorted((a, b) => a.start.length - b.start.length || +a.isWhole - +b.isWhole))
    if (!kept.some(({ start, isWhole }) => (isWhole ? range.start === start : range.start.startsWith(start))))
      kept.push(range)
  return kept
}

function without(keys: readonly DeclaredKey[], others: readonly DeclaredKey[]): readonly DeclaredKey[] {
  const known = new Set(others.map(keyFingerprint))
  return keys.filter((key) => !known.has(keyFingerprint(key)))
}

/** Identifies a declaration's parts and value. The names of the key and its types do not count. */
export function keyFingerprint({ parts, value }: DeclaredKey): string {
  const layout = parts.map((part) => (typeof part === 'string' ? part : [part.name, typeFingerprint(part.type)]))
  return JSON.stringify([layout, typeFingerprint(value)])
}

/** Hashes each type once, because named types are shared. The order of fields and strings does not count. */
const typeFingerprint: (type: Type) => string = memoize((type: Type) => {
  const textOf = ({ name, type, defaultText }: Field) =>
    typeFingerprint(type) + name + (defaultText ? `=${defaultText}` : '')
  const fields = type.kind === 'record' ? (type.variants?.members.map(typeFingerprint) ?? type.fields.map(textOf)) : []
  const members = type.kind === 'union' ? type.values : fields
  return hash('sha256', JSON.stringify([type.kind, 'of' in type && typeFingerprint(type.of), members.toSorted()]))
})

/** Decodes a value as a program sees it. Unlike `decodeValue`, this keeps ints and floats apart. */
export function toLanguageValue(wire: WireValue): Value {
  const pairs = asPairs(wire)
  if (pairs !== undefined) return new Map(pairs.map(({ key, value }) => [key, toLanguageValue(value)]))
  return asInt(wire) ?? asList(wire)?.map(toLanguageValue) ?? (decodeValue(wire) as Value)
}

export function describeUnreadable(module: string, keys: readonly KeyVerification[]): string {
  const lines = [`${module} cannot read some stored records:`, ...keys.flatMap(describeKeyVerification)]
  return escapeInvisible(lines.join('\n  '))
}

/** Formats a declaration's numbers, followed by its misfits. */
export function describeKeyVerification({ name, records, misfits, examples }: KeyVerification): readonly string[] {
  const more = misfits - examples.length
  return [
    `${name}: ${countText(records, 'record')}${misfits > 0 ? `, ${misfits.toLocaleString('en-US')} unreadable` : ''}`,
    ...examples.map(({ key, problem }) => `  ${quoted(key)}: ${problem}`),
    ...(more > 0 ? [`  and ${more.toLocaleString('en-US')} more`] : []),
  ]
}
