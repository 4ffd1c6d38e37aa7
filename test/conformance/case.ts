import type { LanguageErrorCode, Limit, Value } from '../../lang/index.ts'
import { formatValue } from './notation.ts'

/** A language conformance case: the initial state, a program, and all of its expected effects. */
export interface Case {
  /** A one-sentence title, which must be unique across all case files. */
  readonly title: string
  /** The location of the case's title, as `file:line`. */
  readonly place: string
  /** The source text, including the title. */
  readonly source: string
  readonly before: ReadonlyMap<string, Entry>
  readonly parameters: ReadonlyMap<string, Value>
  readonly program: string
  readonly outcome: Outcome
  /** The expected reads, sorted by key. */
  readonly reads: ReadonlyMap<string, Value>
  /** The expected writes. A null value is a deletion. */
  readonly writes: ReadonlyMap<string, Write>
}

/** A key's state. */
export interface Entry extends Write {
  /** The revision of the transaction that wrote the entry. Revisions start at 1. */
  readonly revision: number
}

/** The state of a key after a transaction. */
export interface Write {
  /** The value, or null if the key is absent. An absent key has version 0. */
  readonly value: Value
  readonly version: number
}

export type Outcome =
  | { readonly type: 'committed'; readonly value: Value }
  | { readonly type: 'aborted'; readonly value: Value }
  | Failure

export interface Failure {
  readonly type: 'uncompiled' | 'failed'
  readonly code: LanguageErrorCode
  readonly limit: Limit | null
  readonly position: { readonly line: number; readonly column: number } | null
}

/** The observed effects of running a program, in a form that is the same for the interpreter and for a node. */
export interface Effects {
  readonly outcome: Outcome
  readonly reads: ReadonlyMap<string, Value>
  /** The revision in the program's result, or the store's current revision if there was no result. */
  readonly revision: number
  /** The program's writes. Undefined if the implementation under test does not report writes. */
  readonly writes?: ReadonlyMap<string, Write>
  /** All entries in the store after the run. Absent keys are omitted. */
  readonly state: ReadonlyMap<string, Entry>
}

/** Computes a store's revision by taking the highest revision among its entries. */
export function revisionOf(entries: ReadonlyMap<string, Entry>): number {
  return Math.max(0, ...[...entries.values()].map(({ revision }) => revision))
}

/** Returns the effects that a case expects. */
export function expectedEffects({ before, outcome, reads, writes }: Case): Effects {
  const revision = revisionOf(before) + (writes.size > 0 ? 1 : 0)
  const state = new Map(before)
  for (const [key, write] of writes) {
    if (write.value === null) state.delete(key)
    else state.set(key, { ...write, revision })
  }
  return { outcome, reads, revision, writes, state }
}

/** Formats the effects of a run as lines of text, for comparison. */
export function formatEffects({ outcome, reads, revision, writes, state }: Effects): string {
  const lines = [formatOutcome(outcome), `revision ${revision}`]
  for (const [key, value] of reads) lines.push(`reads ${JSON.stringify(key)} = ${formatValue(value)}`)
  for (const [key, write] of sorted(writes ?? new Map<string, Write>())) {
    lines.push(`writes ${JSON.stringify(key)} = ${formatValue(write.value)} (version ${write.version})`)
  }
  for (const [key, entry] of sorted(state)) {
    const marks = `(version ${entry.version}, revision ${entry.revision})`
    lines.push(`after ${JSON.stringify(key)} = ${formatValue(entry.value)} ${marks}`)
  }
  return lines.join('\n')
}

function formatOutcome(outcome: Outcome): string {
  switch (outcome.type) {
    case 'committed':
      return `returns ${formatValue(outcome.value)}`
    case 'aborted':
      return `aborts ${formatValue(outcome.value)}`
    case 'uncompiled':
    case 'failed': {
      const { code, limit, position } = outcome
      const place = position === null ? '' : ` at line ${position.line}, column ${position.column}`
      const what = outcome.type === 'failed' ? 'fails' : 'does not compile'
      return `${what}: ${code}${limit === null ? '' : ` (${limit})`}${place}`
    }
    default:
      return outcome satisfies never
  }
}

/** Sorts by key. Any consistent order will do. */
function sorted<T>(entries: ReadonlyMap<string, T>): readonly (readonly [string, T])[] {
  return [...entries].sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
}
