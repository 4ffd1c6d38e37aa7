import { CsvError, parse } from 'csv-parse/sync'
import { formatNames } from '../../../lang/diagnostics/abbreviate.ts'
import { countLines } from '../../../lang/text.ts'
import { UsageError } from '../usage.ts'
import { indexOfName, KEY } from './record.ts'

export interface TableHeader {
  readonly delimiter: string
  /** The column names. An empty string stands for an unnamed column. */
  readonly names: readonly string[]
  /** The name of the key column, as the user specified it. The header may capitalize the name differently. */
  readonly key: string
  /** The text of the header, without the line feed. */
  readonly raw: string
  /** The line on which the header begins. */
  readonly line: number
  /** The offset of the first data row, in UTF-8 bytes. */
  readonly bytes: number
}

const DELIMITERS = [',', ';', '\t', '|']
/** How many rows at the start of a file are searched for the header. */
const ROWS_ABOVE_MAX = 50

/**
 * Detects a table's header and delimiter from `sample`, the beginning of the file called `name`. The header is the
 * first row that contains the key column's name (`key`) and at least one other non-empty cell. Throws a `UsageError` if
 * there is no such row.
 */
export function findHeader(sample: string, name: string, key = KEY): TableHeader {
  const text = Buffer.from(sample)
  const heads = DELIMITERS.flatMap((delimiter) => {
    const rows = parseRows(text, delimiter, ROWS_ABOVE_MAX).rows
    const row = rows.find(({ cells }) => {
      const names = namesIn(cells)
      return indexOfName(names, key) >= 0 && names.filter((name) => name !== '').length > 1
    })
    return row === undefined ? [] : [{ delimiter, row }]
  })
  const [first] = heads.sort((a, b) => a.row.start - b.row.start || b.row.cells.length - a.row.cells.length)
  if (first === undefined) throw new UsageError(`${name} ${describeMissingHeader(text, key)}`)
  const { delimiter, row } = first
  const raw = text.toString('utf8', row.start, row.end)
  const blank = /^\s*\n/.exec(raw)?.[0] ?? ''
  const line = countLines(text.toString('utf8', 0, row.start) + blank) + 1
  return {
    delimiter,
    names: namesIn(row.cells),
    key,
    raw: raw.slice(blank.length).replace(/\n$/, ''),
    line,
    bytes: row.end,
  }
}

function namesIn(cells: readonly string[]): readonly string[] {
  return cells.map((cell) => cell.trim())
}

function describeMissingHeader(text: Uint8Array, key: string): string {
  const cells = DELIMITERS.map((delimiter): Row | undefined => parseRows(text, delimiter, 1).rows[0])
    .map((row) => row?.cells.filter((cell) => cell !== '') ?? [])
    .sort((a, b) => b.length - a.length)[0]
  if (cells === undefined || cells.length === 0) return 'is empty.'
  const remedy = 'name the column with the keys, as in --key id, or one column for each part of a declared key'
  return `needs a header with the column ${JSON.stringify(key)} and at least one other column. It begins with: ${formatNames(cells)}; ${remedy}.`
}

/** A table row and its position in the parsed text. */
interface Row {
  readonly cells: readonly string[]
  /** The row's start offset, including any empty lines before it. */
  readonly start: number
  readonly end: number
}

/** The result of parsing a table. Parsing stops at the first malformed row. */
interface Rows {
  readonly rows: readonly Row[]
  /** Set if parsing stopped at a malformed row: either a quote is never closed, or text follows the closing quote. */
  readonly fault?: 'open' | 'closed early'
}

/**
 * Parses a table whose lines end with a line feed. Whitespace around cells is trimmed, except inside quotes. A
 * quotation mark inside an unquoted cell is literal text.
 */
export function parseRows(text: Uint8Array, delimiter: string, rowsMax = Number.POSITIVE_INFINITY): Rows {
  const rows: Row[] = []
  let start = 0
  try {
    parse(Buffer.from(text.buffer, text.byteOffset, text.byteLength), {
      delimiter,
      record_delimiter: '\n',
      relax_column_count: true,
      relax_quotes: true,
      skip_empty_lines: true,
      trim: true,
      ...(Number.isFinite(rowsMax) ? { to: rowsMax } : {}),
      on_record: (cells: string[], { bytes: end }) => {
        rows.push({ cells, start, end })
        start = end
        return null
      },
    })
    return { rows }
  } catch (error) {
    if (!(error instanceof CsvError)) throw error
    return { rows, fault: error.code === 'CSV_QUOTE_NOT_CLOSED' ? 'open' : 'closed early' }
  }
}
