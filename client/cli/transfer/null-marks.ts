import { countLines } from '../../../lang/text.ts'
import { UsageError } from '../usage.ts'

/**
 * Matches a cell that contains only `\N`. Database dumps in text format write null this way, whereas CSV leaves the
 * cell empty.
 */
const NULL_MARK = /\\N(?<=(?:^|[\t,;|])..)(?=[\t,;|\n]|$)/m

/** Whether the text contains a `\N` cell, which would make an import fail (see `withoutNullMarks`). */
export function hasNullMark(text: string): boolean {
  return NULL_MARK.test(text)
}

/**
 * Passes CSV text through, but throws `UsageError` at the first `\N` cell. `name` is the file name for the error.
 *
 * Such a cell means that the file is really a database dump in text format. Dumps escape characters differently, so
 * importing one as CSV would corrupt the values.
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
