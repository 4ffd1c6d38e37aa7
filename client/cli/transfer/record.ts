import { isUtf8 } from 'node:buffer'
import { abbreviate } from '../../../lang/diagnostics/abbreviate.ts'
import { invalid } from '../../arguments.ts'
import type { Input } from '../../value.ts'

/** The default name of the column or field that contains the key. `--key` overrides it. */
export const KEY = 'key'
/**
 * The name of the column or field that contains the value. For example, `{"key": "a", "value": 1}` stores 1 under the
 * key `a`. Extra fields turn the value into a map: `{"key": "a", "value": 1, "b": 2}` stores `{"value": 1, "b": 2}`.
 */
export const VALUE = 'value'
/** The name of the expiry column or field. The `$` makes a collision with the user's own field names unlikely. */
export const EXPIRES = '$expires'

/**
 * Returns the index of a column or field name. Prefers an exact match, and otherwise ignores case. Returns -1 if
 * nothing matches or the case-insensitive match is ambiguous.
 */
export function indexOfName(names: readonly string[], name: string): number {
  const exact = names.indexOf(name)
  if (exact >= 0) return exact
  const lower = name.toLowerCase()
  const similar = names.flatMap((each, index) => (each.toLowerCase() === lower ? [index] : []))
  return similar.length === 1 ? (similar[0] ?? -1) : -1
}

/**
 * Converts a JSON record to an entry. The record is either a `[key, value]` list or an object. For an object, `name`
 * specifies which field holds the key. Returns an error message if the record is invalid.
 */
export function entryOf(record: Input, name = KEY): Entry | string {
  if (Array.isArray(record)) {
    const [key, value, ...more] = record as readonly Input[]
    if (value === undefined || more.length > 0) return 'a list must have two elements, the key and the value'
    return validateEntry(key, value)
  }
  if (!isObject(record)) return 'expected an object or a [key, value] pair'
  const fields = Object.entries(record)
  const names = fields.map(([each]) => each)
  const at = indexOfName(names, name)
  if (at < 0) return `there is no field ${JSON.stringify(abbreviate(name))} with the key; name another one with --key`
  const rest = fields.filter(([each], index) => index !== at && each !== EXPIRES)
  const [only] = rest
  const expires = Object.hasOwn(record, EXPIRES) ? record[EXPIRES] : null
  if (only === undefined) return 'there is a key, but no value'
  const isValue = rest.length === 1 && only[0].toLowerCase() === VALUE
  return validateEntry(fields[at]?.[1], isValue ? only[1] : Object.fromEntries(rest), expires)
}

/**
 * Builds an entry, or returns an error message if an argument is invalid. The key must be a string or an integer.
 *
 * The expiry time has two formats. JSON files use ms since 1970. Tabular files such as CSV use ISO 8601, because
 * spreadsheets round long numbers.
 */
export function validateEntry(key: Input | undefined, value: Input, expires: Input = null): Entry | string {
  const expiresMs = typeof expires === 'string' && ISO_TIME.test(expires) ? Date.parse(expires) : Number(expires)
  if (!(Number.isSafeInteger(expiresMs) && expiresMs >= 0) || typeof expires === 'boolean') {
    return `${EXPIRES} must be a time in ms since 1970, or one like 2030-12-31T23:59:59Z`
  }
  if (value === null) return 'the value is null, which stands for an absent entry'
  if (key === '') return 'the key is empty'
  if (typeof key === 'string' || typeof key === 'bigint')
    return [String(key), value, expires === null ? null : expiresMs]
  return 'the key must be a string or a whole number'
}

const ISO_TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[-+]\d\d:\d\d)$/

export function isObject(value: Input): value is { readonly [key: string]: Input } {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype
}

/** The part of a file that represents one entry. */
export interface FilePlace {
  /** The 1-based line on which the entry starts. */
  readonly line: number
  /** Returns the entry's original text, which is written to the rejects file if the entry is rejected. */
  readonly raw: () => string
}

/** A key, its value, and its expiry time in ms since 1970 (null if it never expires). */
export type Entry = readonly [key: string, value: Input, expiresMs: number | null]

/** An entry parsed from a file, or an error message. */
export interface ParsedRecord extends FilePlace {
  readonly entry: Entry | string
  /** Returns the cells whose text the reader has changed. Only the reader of CSV and TSV changes text. */
  readonly changes?: () => readonly ChangedCell[]
}

export interface ChangedCell {
  readonly column: string
  readonly isKey: boolean
  /** What happens to the text, as in "becomes null". */
  readonly how: string
}

/** Decodes base64 exported by another store. Returns a string if the content is valid UTF-8, otherwise bytes. */
export function contentOf(base64: string): string | Uint8Array {
  const content = Buffer.from(base64, 'base64')
  return isUtf8(content) ? content.toString() : Uint8Array.from(content)
}

/** Prefix of the keys that store import progress. Exports omit these keys. */
export const PROGRESS_PREFIX = 'import-progress/'

/** The ways in which an import can differ from its files. Each causes the rejection of a line, unless `--allow` names it. */
export const LOSSES = ['text', 'rounding', 'skipped-times', 'omissions', 'repeats', 'unreadable'] as const
export type Loss = (typeof LOSSES)[number]

/** Reports a cell that is not stored as it is written. `what` continues a sentence about the cell's column. */
export type OnLoss = (what: string, loss?: Loss) => void

/**
 * Reports that a column or field may not be stored as intended. The message has the form `the field "price" <what>`.
 * Throws `invalid_argument` for a `loss` that the user has not accepted.
 */
export type FieldWarner = (kind: 'column' | 'field', name: string | number, what: string, loss?: Loss) => void

/**
 * Returns a function that warns at most once for each column or field of a file, and each kind of loss. Columns and fields
 * without a name are identified by number.
 */
export function createFieldWarner(notify: (text: string) => void, allowed: readonly Loss[] = []): FieldWarner {
  const warned = new Set<string>()
  return (kind, name, what, loss) => {
    const place = () =>
      typeof name === 'number' ? `${kind} ${name}` : `the ${kind} ${JSON.stringify(abbreviate(name))}`
    if (loss !== undefined && !allowed.includes(loss)) throw invalid(withRemedy(`${place()} ${what}`, loss))
    const id = JSON.stringify([name, loss])
    if (warned.has(id)) return
    warned.add(id)
    notify(`${place()} ${what}`)
  }
}

export function withRemedy(problem: string, loss: Loss): string {
  return `${problem}; --allow ${loss} accepts such lines`
}
