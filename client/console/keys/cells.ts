import type { TableRow } from '../../frontends/http/folders.ts'
import { typeOf, type ValueType } from '../api/json-text.ts'

/** A cell's JSON text is truncated to this many characters. */
export const CELL_LENGTH = 120
export const COLUMNS_MAX = 40

export interface Column {
  readonly name: string
  readonly isNumeric: boolean
}

/**
 * Returns one column per field name, or an empty list if there are more than `COLUMNS_MAX` names. Columns that contain
 * lists or maps are wide, so they come last.
 */
export function columnsOf(rows: readonly Pick<TableRow, 'fields'>[]): readonly Column[] {
  const types = new Map<string, ValueType[]>()
  for (const [name, json] of rows.flatMap(({ fields }) => fields)) {
    types.set(name, [...(types.get(name) ?? []), cellType(json)])
  }
  if (types.size > COLUMNS_MAX) return []
  return Array.from(types, ([name, found]) => ({
    name,
    isNumeric: found.every((type) => type === 'int' || type === 'float' || type === 'null'),
    isNested: found.includes('map') || found.includes('list'),
  })).sort((a, b) => Number(a.isNested) - Number(b.isNested) || a.name.localeCompare(b.name))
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
