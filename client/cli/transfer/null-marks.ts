import { countLines } from '../../../lang/text.ts'
import { UsageError } from '../usage.ts'

/** Matches a cell that contains only `\N`, the null marker in database text dumps. CSV uses an empty cell instead. */
const NULL_MARK = /\\N(?<=(?:^|[\t,;|])..)(?=[\t,;|\n]|$)/m

/** Whether the text contains a `\N` cell, which would make an import reject the table. */
export function hasNullMark(text: string): boolean {
  return NULL_MARK.test(text)
}

/**
 * Passes a table's text through, but throws a `UsageError` that names the file if a cell is `\N`. That null marker
 * indicates a database text dump. Such dumps use escapes that CSV does not support, so their cells would be misread.
 */
export async function* withoutNullMarks(texts: AsyncIterable<string>, name: string): AsyncGenerator<string> {
  let lines = 0
  for await (const text of texts) {
    const at = text.search(NULL_MARK)
    if (at >= 0) {
      const line = lines + countLines(text.slice(0, at)) + 1
      const remedy = 'export it as CSV, as in COPY … TO … WITH (FORMAT csv, HEADER)'
      throw new UsageError(`${name}:${line}: the cell \\N indicates a database dump in text format; ${remedy}.`)
    }
    lines += countLines(text)
    yield text
  }
}
