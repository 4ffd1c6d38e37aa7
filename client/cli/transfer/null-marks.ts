import { countLines } from '../../../lang/text.ts'
import { UsageError } from '../usage.ts'

/**
 * Matches a cell that contains only `\N`. Database dumps in text format write null this way, whereas CSV leaves the
 * cell empty.
 */
const NULL_MARK = /\\N(?<=(?:^|[\t,;|])..)(?=[\t,;|\n]|$)/m

/** Whether the text contains a `\N` cell, which would make an import reject the table. */
export function hasNullMark(text: string): boolean {
  return NULL_MARK.test(text)
}

/**
 * Yields a table's text unchanged, while checking that it is not a database dump in text format. Such dumps would be
 * misread, because they use escapes that CSV does not support.
 *
 * Throws a `UsageError` if a cell is `\N`, which is how dumps write null. `name` is the file name to show in the error.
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
