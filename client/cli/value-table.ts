import { quoted } from '../../lang/tools/visible.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { formatValue } from '../json/value.ts'
import { asList, asPairs, asString, type Pair } from '../wire/parts.ts'
import { colourJson } from './repl/colours.ts'
import { truncate, widthOf } from './width.ts'

/** The terminal properties that affect how values are displayed. */
export interface Display {
  readonly columns: number
  readonly hasColours: boolean
}

interface Column {
  readonly name: string
  readonly cells: readonly string[]
  /**
   * Whether this is the key column. Keys are never truncated, so that users can copy them. All other columns contain
   * JSON.
   */
  readonly isKey?: boolean
}

const GAP = '  '
/** Columns are not shortened below this width. */
const WIDTH_MIN = 10

/**
 * Formats a list as a table if it contains maps with similar fields, or the `[key, value]` pairs of a scan. Returns
 * undefined for any other list.
 */
export function listTable(items: readonly WireValue[], display: Display): string | undefined {
  const entries = items.map(asEntry)
  if (entries.length > 0 && entries.every((entry) => entry !== undefined)) return entriesTable(entries, display)
  const columns = items.length > 1 ? fieldColumns(items) : undefined
  return columns !== undefined && fits(columns, display) ? render(columns, display) : undefined
}

/**
 * Formats entries as a table. If the values are maps with similar fields, each field gets its own column, provided that
 * the columns fit the terminal.
 */
export function entriesTable(entries: readonly Pair[], display: Display): string {
  const keys = { name: 'key', cells: entries.map(({ key }) => quotedIfNeeded(key)), isKey: true }
  const fields = fieldColumns(entries.map(({ value }) => value))
  if (fields !== undefined && fits([keys, ...fields], display)) return render([keys, ...fields], display)
  return render([keys, { name: 'value', cells: entries.map(({ value }) => formatValue(value, 'spaced')) }], display)
}

/** Quotes `text` as a JSON string if it is empty or needs escaping. Otherwise returns it unchanged. */
export function quotedIfNeeded(text: string): string {
  const json = quoted(text)
  return text !== '' && json === `"${text}"` ? text : json
}

function asEntry(item: WireValue): Pair | undefined {
  const [first, value, extra] = asList(item) ?? []
  const key = asString(first)
  return key === undefined || value === undefined || extra !== undefined ? undefined : { key, value }
}

/**
 * Returns one column per field. Returns undefined if a value is not a map, or if at least half of the cells would be
 * empty.
 */
function fieldColumns(values: readonly WireValue[]): readonly Column[] | undefined {
  const maps = values.map(asPairs)
  if (!maps.every((pairs) => pairs !== undefined)) return undefined
  const fields = maps.flat()
  const names = new Set(fields.map(({ key }) => key))
  if (2 * fields.length <= names.size * maps.length) return undefined
  const rows = maps.map((pairs) => new Map(pairs.map(({ key, value }) => [key, formatValue(value, 'spaced')])))
  return [...names].map((name) => ({ name: quotedIfNeeded(name), cells: rows.map((row) => row.get(name) ?? '') }))
}

function fits(columns: readonly Column[], display: Display): boolean {
  return totalWidth(widthsOf(columns, display)) <= display.columns
}

/** Returns the column widths. The widest columns are narrowed until the table fits, but not below `WIDTH_MIN`. */
function widthsOf(columns: readonly Column[], display: Display): readonly number[] {
  const full = columns.map(({ name, cells }) =>
    cells.reduce((max, cell) => Math.max(max, widthOf(cell)), widthOf(name)),
  )
  for (let limit = display.columns; ; limit -= 1) {
    const widths = full.map((width, index) => (columns[index]?.isKey ? width : Math.min(width, limit)))
    if (limit <= WIDTH_MIN || totalWidth(widths) <= display.columns) return widths
  }
}

function totalWidth(widths: readonly number[]): number {
  return widths.reduce((sum, width) => sum + GAP.length + width)
}

function render(columns: readonly Column[], display: Display): string {
  const widths = widthsOf(columns, display)
  const [first = [], ...others] = columns.map(({ name, cells, isKey }, index) => {
    const width = widths[index] ?? 0
    const isNumeric = !isKey && cells.every((cell) => /^(-?\d|null|$)/.test(cell))
    const align = (cell: string, hasColours: boolean) => {
      const text = truncate(cell, width)
      const padding = ' '.repeat(Math.max(0, width - widthOf(text)))
      const shown = hasColours ? colourJson(text) : text
      return isNumeric ? padding + shown : shown + padding
    }
    return [align(name, false), '─'.repeat(width), ...cells.map((cell) => align(cell, display.hasColours && !isKey))]
  })
  return first.map((cell, row) => [cell, ...others.map((cells) => cells[row])].join(GAP).trimEnd()).join('\n')
}
