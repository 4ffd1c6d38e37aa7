import { isProblem } from '../api/ask.ts'
import { sendPaced } from '../api/pace.ts'
import { readValue } from '../api/read.ts'
import { CELL_LENGTH, COLUMNS_MAX, type TableRow } from './cells.ts'
import type { Steps } from './live-query.ts'

export const PAGE_ROWS = 50
/**
 * The maximum number of values that one request checks against the user's filter. A request of this size occupies the
 * leader for a few milliseconds.
 */
const READS_MAX = 250

export interface TablePage {
  readonly rows: readonly TableRow[]
  readonly hasMore: boolean
  /** The number of keys that were read to find the rows. */
  readonly reads: number
}

/**
 * A program that scans a folder and returns the rows to display. Values are filtered and truncated on the leader. The
 * program avoids recent language features, because a leader running an older version would reject them.
 */
const rowsProgram = (owner: string) => String.raw`
rows = []; reads = 0; last = null;
for key, value in scan $prefix after $after limit $limit {
  reads += 1; last = key; source = "";
  if $withValues { source = text(value); }
  if !$withValues || $part == "" || contains(lower(source), $part) {
    isBytes = starts(source, "{\"$bytes\":\"") && !contains(source, ",");
    isMap = starts(source, "{") && !isBytes;
    if !$withValues || $whole == "" { matches = true; }
    else if !isMap { matches = !isBytes && contains(lower(source), $whole); }
    else if contains(value, $field) { matches = contains(lower(text(value[$field])), $part); }
    else { matches = contains(lower(text(values(value))), $whole); }
    if matches {
      fields = []; size = null;
      if isBytes { size = len(value); } else if $withValues { size = len(bytes(source)); }
      if isMap && len(value) <= ${COLUMNS_MAX} {
        for name, field in value { fields += [[name, slice(text(field), 0, ${CELL_LENGTH})]]; }
      }
      rows += [{key: key, json: slice(source, 0, ${CELL_LENGTH}), fields: fields, size: size, expiresMs: expires key, owner: ${owner}}];
      if len(rows) == $wanted { break; }
    }
  }
}
return [rows, reads, last];`

const ROWS = rowsProgram('entry(key).owner')
/** The fallback for servers without the `entry` function. */
const ROWS_WITHOUT_OWNERS = rowsProgram('null')

/** Reads one page of a folder's table, starting after the key `after`. */
export async function* readPage(prefix: string, filter: string, after: string | null): Steps<TablePage> {
  // Fetch one extra row to find out whether there is another page.
  const wanted = PAGE_ROWS + 1
  const parameters = { prefix, after, ...parseFilter(filter), wanted, limit: wanted, withValues: true }
  const rows: TableRow[] = []
  let program = ROWS
  const request = () => readValue<[TableRow[], number, string | null]>(program, parameters)
  for (let reads = 0; ; ) {
    try {
      const [found, count, last] = await (reads === 0 ? request() : sendPaced(request))
      rows.push(...found)
      reads += count
      const page = { rows: rows.slice(0, PAGE_ROWS), hasMore: rows.length === wanted, reads }
      if (page.hasMore || count < parameters.limit) return page
      const limit = Math.min(READS_MAX, Math.ceil(parameters.limit * 1.25))
      Object.assign(parameters, { after: last, wanted: wanted - rows.length, limit, withValues: true })
      yield page
    } catch (error) {
      if (isProblem(error, 'unknown_name') && program === ROWS) program = ROWS_WITHOUT_OWNERS
      else if (!isProblem(error, 'limit_exceeded') || !parameters.withValues) throw error
      else if (parameters.limit > 1) parameters.limit = Math.ceil(parameters.limit / 8)
      else parameters.withValues = false
    }
  }
}

/**
 * Splits a filter such as `status: paid` into a field name (`field`) and the text to find in that field (`part`). If a
 * value has no such field, the search uses the entire filter text (`whole`).
 */
function parseFilter(filter: string) {
  const whole = filter.trim()
  const [, field = '\0', part = whole] = /^(.+?)\s*:\s*(.*)$/.exec(whole) ?? []
  const escaped = (text: string) => JSON.stringify(text).slice(1, -1).toLowerCase()
  return { field, part: escaped(part), whole: escaped(whole) }
}
