import { countLines } from '../../../lang/text.ts'
import { UsageError } from '../usage.ts'

/**
 * Matches a cell that contains only `\N`. Database dumps in text format write null this way, whereas CSV leaves the
 * cell empty.
 */
const NULL_MARK = /\\N(?<=(?:^|[\t,;|])..)(?=[\t,;|\n]|$)/m

/** Whether the text contains a `\N` cell. An import rejects such a file as a database dump. */
export function hasNullMark(text: string): boolean {
  return NULL_MARK.test(text)
}

/**
 * Passes CSV text through, but throws `UsageError` at the first `\N` cell. `name` is the file name for the error.
 *
 * A database dump in text format looks like CSV, but we would misread its escapes. We recognize a dump by its use of
 * `\N` for null.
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
