// The rows and cells of `COPY … (FORMAT csv)`. Unlike in other CSV, quotation marks can open and close anywhere in a cell.
import { countLines } from '../../../lang/text.ts'
import { UsageError } from '../usage.ts'

/** A cell's text, or null for SQL's NULL. */
export type Cell = string | null

/** The maximum length of a row, in UTF-16 code units. */
const ROW_UNITS_MAX = 2 ** 24

/** Splits text at the separators that are not quoted. An unclosed quotation extends to the end. */
function splitUnquoted(text: string, separator: string): string[] {
  const parts: string[] = []
  let start = 0
  for (let at = 0, isQuoted = false; at < text.length; at += 1) {
    if (text[at] === '"') isQuoted = !isQuoted
    else if (text[at] === separator && !isQuoted) {
      parts.push(text.slice(start, at))
      start = at + 1
    }
  }
  return [...parts, text.slice(start)]
}

export function firstRow(text: string): string {
  return splitUnquoted(text, '\n')[0] ?? ''
}

/** Yields the rows after the header. Throws `UsageError` if a row does not end. `name` is the file name. */
export async function* splitRows(texts: AsyncIterable<string>, name: string) {
  let rest = ''
  let next = 1
  const numbered = (rows: readonly string[]) =>
    rows.flatMap((text) => {
      const line = next
      next += countLines(text) + 1
      return line === 1 ? [] : { line, text }
    })
  for await (const text of texts) {
    const rows = splitUnquoted(rest + text, '\n')
    rest = rows.pop() ?? ''
    yield numbered(rows)
    if (rest.length > ROW_UNITS_MAX)
      throw new UsageError(`${name}:${next}: the row is too long, or a quotation mark is not closed.`)
  }
  if (rest.split('"').length % 2 === 0) throw new UsageError(`${name}:${next}: a quotation mark is not closed.`)
  if (rest !== '') yield numbered([rest])
}

export function parseRow(row: string): readonly Cell[] {
  return splitUnquoted(row.replace(/\r$/, ''), ',').map((cell) =>
    cell === '' ? null : cell.replace(/"([^"]*)"(?=("?))/g, '$1$2'),
  )
}

export function formatRow(cells: readonly Cell[]): string {
  // Before version 18, psql stops at a line that contains only `\.`, even inside a cell. Interrupting the quotation
  // changes that line, but not the cell.
  const quote = (cell: string) => `"${cell.replaceAll('"', '""').replace(/(?<=\n)\\\.(?=\r?\n)/g, '"$&"')}"`
  return `${cells.map((cell) => (cell !== null && /^$|^\\\.$|[",\r\n]/.test(cell) ? quote(cell) : cell)).join(',')}\n`
}
