import { parseKey } from '../../../lang/key-parts.ts'
import type { TableRow } from '../../frontends/http/folders.ts'
import { typeOf, type ValueType } from '../api/json-text.ts'
import { timeText } from '../ui/format.ts'

/** A cell's JSON text is truncated to this many characters. */
export const CELL_LENGTH = 120
export const COLUMNS_MAX = 40

/** The fields that usually identify a record best. */
const LEADING = ['name', 'title', 'status']

export interface Column {
  readonly name: string
  readonly isNumeric: boolean
}

/**
 * Returns one column per field name, or an empty list if there are more than `COLUMNS_MAX` names. The `declared`
 * fields come first. The others start with `LEADING`, and end with lists and maps, which are wide.
 */
export function columnsOf(
  rows: readonly Pick<TableRow, 'fields'>[],
  declared: readonly { readonly name: string }[] = [],
): readonly Column[] {
  const types = new Map<string, ValueType[]>(declared.map(({ name }) => [name, []]))
  for (const [name, json] of rows.flatMap(({ fields }) => fields)) {
    types.set(name, [...(types.get(name) ?? []), cellType(json)])
  }
  if (types.size > COLUMNS_MAX) return []
  const columns = Array.from(types, ([name, found]) => ({
    name,
    isNumeric: found.length > 0 && found.every((type) => type === 'int' || type === 'float' || type === 'null'),
    rank: found.includes('map') || found.includes('list') ? LEADING.length + 1 : [...LEADING, name].indexOf(name),
  }))
  const others = columns.splice(declared.length)
  return [...columns, ...others.sort((a, b) => a.rank - b.rank || a.name.localeCompare(b.name))]
}

/** Whether, in every row, the field `name` equals the key's part at the position `at`. */
export function repeatsKeyPart(rows: readonly Pick<TableRow, 'key' | 'fields'>[], name: string, at: number): boolean {
  return rows.every(({ key, fields }) => {
    const part = parseKey(key)[at]
    const json = typeof part === 'string' ? JSON.stringify(part) : String(part)
    return fields.some((field) => field[0] === name && field[1] === json)
  })
}

const EVENTS = 'created|updated|modified|deleted|opened|closed|started|finished|seen|login|expires|expiry|due'
/** Matches names in snake case. `updated` and `last_updated` are times, but `rows_updated` and `cpu_time` are not. */
const TIME_NAME = new RegExp(
  `(^|_)(at|date|timestamp|ts|deadline|since|until)$|^(last_)?((start_|end_)?time|(${EVENTS})(_time|_on)?)$`,
)
const YEAR_2000_MS = Date.UTC(2000, 0)
const YEAR_2100_MS = Date.UTC(2100, 0)

/**
 * Formats a number as a time, if its name suggests a time and it counts the seconds or milliseconds from 1970 to a date
 * in this century. Otherwise returns undefined. The language has no type for times.
 */
export function timestampText(name: string, json: string): string | undefined {
  const words = name.replace(/([a-z\d])-?(?=[A-Z])|([a-z\d])-/g, '$1$2_').toLowerCase()
  const units = words.endsWith('_ms') ? [1] : TIME_NAME.test(words) ? [1, 1_000] : []
  const ms = units.map((unit) => unit * Number(json)).find((ms) => ms >= YEAR_2000_MS && ms < YEAR_2100_MS)
  return ms === undefined ? undefined : timeText(ms)
}

const BYTES = /\{"\$bytes":"[\w+/=]*(?:"\}|"?$)/g
/** Matches a separator or a string. The string may be truncated, even in the middle of an escape sequence. */
const TOKEN = /"((?:[^"\\]|\\u\w{4}|\\[^u])*)(?:"|\\?\w*$)|[,:]/g

export function cellType(json: string): ValueType {
  return json.search(BYTES) === 0 ? 'bytes' : typeOf(json)
}

/**
 * Formats possibly truncated JSON for a table cell. Strings appear without quotes or escapes, and binary data appears
 * as the word `bytes`.
 */
export function cellText(json: string): string {
  const text = json
    .replace(BYTES, 'bytes')
    .replace(TOKEN, (token, content?: string) =>
      content === undefined ? `${token} ` : JSON.parse(`"${content}"`) || '""',
    )
  return [...json].length < CELL_LENGTH || cellType(json) === 'bytes' ? text : `${text}…`
}
