import { countLines } from '../../../lang/text.ts'
import { UsageError } from '../usage.ts'
import { changedCells } from './changed-cells.ts'
import type { createRowParser } from './columns.ts'
import type { FilePlace, ParsedRecord } from './record.ts'
import { parseRows, type TableHeader } from './table-head.ts'

const LINE_FEED = 10
const SPACE = 32
const TAB = 9
/**
 * How far to look ahead for a cell's closing quote, in bytes. A longer cell would be too large to store anyway, so we
 * treat it as malformed.
 */
const OPEN_BYTES_MAX = 2 ** 21
/** The maximum line length. A file with a longer line is rejected. */
const LINE_BYTES_MAX = 2 ** 24

/**
 * Reads the rows after a table's header. `name` is the file name. `returnLines` contains the lines that ended with a
 * carriage return, and the reader removes those that it has passed.
 */
export async function* readTable(
  texts: AsyncIterable<string>,
  name: string,
  head: TableHeader,
  entryOf: ReturnType<typeof createRowParser>,
  returnLines: Set<number>,
): AsyncGenerator<ParsedRecord[]> {
  /** The line on which the next row begins. */
  let line = head.line + countLines(head.raw) + 1

  /** Returns the location of `row` in the file, and advances `line` to the next row. */
  const take = (row: Buffer): FilePlace & { readonly returns: readonly number[] } => {
    const returns: number[] = []
    let start = 0
    let first = line
    for (let end = row.indexOf(LINE_FEED); end >= 0; end = row.indexOf(LINE_FEED, end + 1)) {
      const hadReturn = returnLines.delete(line)
      line += 1
      // `row` may begin with blank lines. Skip them, so that we report the line on which its cells start.
      if (end < row.length - 1 && isBlank(row, start, end)) {
        start = end + 1
        first = line
      } else if (hadReturn) returns.push(line - 1 - first)
    }
    return { line: first, returns, raw: () => row.toString('utf8', start).replace(/\n$/, '') }
  }
  /** Whether a row is empty or is a copy of the header. Such copies appear when files are concatenated. */
  const isSkipped = (cells: readonly string[], { raw }: FilePlace) =>
    cells.every((cell) => cell === '') || (cells[0] === head.names[0] && raw() === head.raw)

  /**
   * Parses the rows in `text`, which must end at a line boundary. Returns the records and the number of bytes consumed.
   * The last row is left unconsumed if it may continue in the next chunk.
   */
  const read = (text: Buffer, isLast: boolean): { readonly all: ParsedRecord[]; readonly bytes: number } => {
    const all: ParsedRecord[] = []
    let at = 0
    while (at < text.length) {
      const { rows, fault } = parseRows(text.subarray(at), head.delimiter)
      for (const { cells, start, end } of rows) {
        const place = take(text.subarray(at + start, at + end))
        if (isSkipped(cells, place)) continue
        const entry = entryOf(cells)
        const changes = () =>
          typeof entry === 'string' ? [] : changedCells(head, place.raw(), cells, place.returns, entry)
        all.push({ line: place.line, raw: place.raw, entry, changes })
      }
      at += rows.at(-1)?.end ?? 0
      if (fault === 'open' && !isLast && text.length - at < OPEN_BYTES_MAX) return { all, bytes: at }
      // A stray quote can make one row swallow the valid lines after it. So reject only the first line of a malformed
      // row, and resume parsing at the next line.
      const end = fault === undefined ? text.length : endOfLine(text, at)
      const place = take(text.subarray(at, end))
      at = end
      if (fault !== undefined) all.push({ ...place, entry: 'a cell has unbalanced quotation marks' })
    }
    return { all, bytes: at }
  }

  let above = head.bytes
  let rest = Buffer.alloc(0)
  for await (const text of texts) {
    const bytes = Buffer.from(text)
    rest = Buffer.concat([rest, bytes.subarray(above)])
    above = Math.max(0, above - bytes.length)
    const found = read(rest.subarray(0, rest.lastIndexOf(LINE_FEED) + 1), false)
    rest = rest.subarray(found.bytes)
    yield found.all
    if (rest.length > LINE_BYTES_MAX) throw new UsageError(`${name}:${line}: the line is too long for a table.`)
  }
  yield read(rest, true).all
}

/** Returns the offset just past the first non-blank line at or after `from`. */
function endOfLine(text: Buffer, from: number): number {
  for (let start = from; ; ) {
    const end = text.indexOf(LINE_FEED, start)
    if (end < 0) return text.length
    if (!isBlank(text, start, end)) return end + 1
    start = end + 1
  }
}

function isBlank(text: Buffer, start: number, end: number): boolean {
  for (let at = start; at < end; at += 1) if (text[at] !== SPACE && text[at] !== TAB) return false
  return true
}
