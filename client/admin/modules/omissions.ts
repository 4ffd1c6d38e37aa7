import { isDeepStrictEqual } from 'node:util'
import type { DeclaredIndex, DeclaredKey } from '../../../lang/ast.ts'
import { abbreviate } from '../../../lang/diagnostics/abbreviate.ts'
import {
  definitionOf,
  hasLayout,
  type IndexDefinition,
  indexedField,
  parseDefinition,
} from '../../../lang/indexes/definition.ts'
import { encodeColumn } from '../../../lang/indexes/entries.ts'
import { parseExactKey } from '../../../lang/key-parts.ts'
import { canBeSameKey } from '../../../lang/module/stored-records.ts'
import { escapeInvisible, quoted } from '../../../lang/tools/visible.ts'
import { opened, type Value } from '../../../lang/value.ts'
import { isList } from '../../../lang/value-operations.ts'
import { countText } from '../words.ts'
import type { IndexOptions } from './indexes.ts'

/** The records that an index or its sum leaves out for one reason. Each record counts toward its first reason only. */
export interface Omission {
  readonly index: string
  /** With `sum`, the records are in the index, but add 0 to its sum. */
  readonly from: 'index' | 'sum'
  readonly field: string
  /** The field is absent or null, is a list without values, or has a type that cannot be indexed or summed. */
  readonly reason: 'absent' | 'empty' | 'invalid'
  readonly omitted: number
  /** The number of records under the index's key, including the omitted ones. */
  readonly records: number
  /** The key of the first omitted record. */
  readonly example: string
}

type Cause = Pick<Omission, 'from' | 'field' | 'reason'>

/** The deployed version of a module. */
export interface PreviousVersion {
  readonly keys: readonly DeclaredKey[]
  /** The definitions by the index's name, without the module's name. */
  readonly indexes: ReadonlyMap<string, IndexDefinition>
  /** The definitions that the new version no longer declares. */
  readonly dropped: readonly IndexDefinition[]
}

/** Counts the records that indexes leave out. The indexes need not be built. */
export class OmissionCounter {
  readonly keys: readonly DeclaredKey[]
  readonly #tallies

  constructor(indexes: readonly DeclaredIndex[], previous?: PreviousVersion) {
    this.keys = indexes.map(({ key }) => key)
    this.#tallies = indexes.map((index) => ({
      name: index.name,
      definition: parseDefinition(definitionOf(index)),
      replaced: previous?.indexes.get(index.name) ?? previous?.dropped.find((old) => hasSameTotals(old, index)),
      previousType: previous?.keys.find((key) => canBeSameKey(key, index.key))?.value,
      records: 0,
      causes: new Map<string, Cause & { omitted: number; example: string; surprise?: string }>(),
    }))
  }

  add(key: string, readValue: () => Value): void {
    const parts = this.#tallies.length > 0 ? parseExactKey(key) : undefined
    for (const tally of this.#tallies) {
      const { definition, replaced, previousType, causes } = tally
      if (parts === undefined || !hasLayout(parts, definition)) continue
      tally.records += 1
      const cause = findCause(definition, readValue())
      if (cause === undefined) continue
      const id = `${cause.from} ${cause.reason} ${cause.field}`
      const counted = causes.get(id) ?? { ...cause, omitted: 0, example: key }
      causes.set(id, counted)
      counted.omitted += 1
      if (counted.surprise !== undefined) continue
      // A record that the replaced index also leaves out changes no result.
      const before = replaced && findCause(replaced, readValue())
      if (before?.from === 'index' || before?.from === cause.from) continue
      const isKnown = previousType?.kind === 'record' && previousType.fields.some(({ name }) => name === cause.field)
      if (previousType !== undefined && !isKnown && cause.reason !== 'empty')
        counted.surprise = 'The field is new in this version'
      else if (replaced && hasLayout(parts, replaced) && (cause.from === 'index' || replaced.sum !== undefined))
        counted.surprise = `The deployed ${cause.from} includes such records`
    }
  }

  /** Returns the number of records under an index's key, or undefined if they were not counted. */
  recordsOf(index: string): number | undefined {
    return this.#tallies.find(({ name }) => name === index)?.records
  }

  omissions(): readonly Omission[] {
    return this.#results().map(({ surprise, ...omission }) => omission)
  }

  /** Describes the omissions that are probably not intended, except in the indexes that are marked as `sparse`. */
  risks(sparse: ReadonlySet<string>): readonly string[] {
    return this.#results()
      .filter(({ index, surprise }) => surprise !== undefined && !sparse.has(index))
      .map((omission) =>
        [
          describeOmission(omission),
          `${omission.surprise}. Programs would miss these records without an error.`,
          'Give the field a default, or migrate the records before you index it. See docs/changing-data.md#changing-an-index.',
          'If the index is meant to leave them out, write // decree-ignore(optional-column) above it.',
        ].join('\n  '),
      )
  }

  #results() {
    return this.#tallies.flatMap(({ name, records, causes }) =>
      Array.from(causes.values(), (cause) => ({ index: name, records, ...cause })),
    )
  }
}

/** Whether both indexes count the same key and sum the same field, so that one can take the other's place. */
function hasSameTotals(old: IndexDefinition, index: DeclaredIndex): boolean {
  const { layout, count, sum } = parseDefinition(definitionOf(index))
  return count !== undefined && old.count !== undefined && sum === old.sum && isDeepStrictEqual(layout, old.layout)
}

/** Explains why `deriveEntries` returns no entry for a record, or why `entryValue` ignores the summed field. */
function findCause(definition: IndexDefinition, record: Value): Cause | undefined {
  const { columns, sum } = definition
  for (const column of columns) {
    if (typeof column === 'number') continue
    const field = String(column)
    const reason = columnProblem(indexedField(definition, record, field) ?? null, typeof column === 'object')
    if (reason !== undefined) return { from: 'index', field, reason }
  }
  if (sum === undefined) return undefined
  const addend = indexedField(definition, record, sum) ?? null
  if (typeof addend === 'bigint') return undefined
  return { from: 'sum', field: sum, reason: addend === null ? 'absent' : 'invalid' }
}

function columnProblem(value: Value, isListColumn: boolean): Omission['reason'] | undefined {
  if (value === null) return 'absent'
  const elements = isListColumn ? opened(value) : [value]
  if (!isList(elements)) return 'invalid'
  if (elements.some((element) => encodeColumn(element) !== undefined)) return undefined
  return elements.every((element) => element === null) ? 'empty' : 'invalid'
}

const REASONS = { absent: 'is absent or null', empty: 'is empty', invalid: 'has the wrong type' }

export function describeOmission({ index, from, field, reason, omitted, records, example }: Omission): string {
  const subject = from === 'sum' ? `the sum of ${index}` : `the index ${index}`
  const share = `${omitted.toLocaleString('en-US')} of ${countText(records, 'record')}`
  return escapeInvisible(
    `${subject} leaves out ${share}, because ${abbreviate(field)} ${REASONS[reason]}, as in ${quoted(example)}`,
  )
}

/** Adds the number of records that `counter` has seen to each report of progress. */
export function withRecordCounts(options: IndexOptions, counter: OmissionCounter | undefined): IndexOptions {
  return {
    ...options,
    onIndexProgress: (step) =>
      options.onIndexProgress?.({ ...step, records: counter?.recordsOf(step.name.replace(/.*\./, '')) }),
  }
}
