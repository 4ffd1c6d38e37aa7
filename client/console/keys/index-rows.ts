import { parseKey } from '../../../lang/key-parts.ts'
import type { TableRow } from '../../frontends/http/folders.ts'
import { readValue } from '../api/read.ts'
import type { IndexLayout, KeyLayout } from '../language/declared-keys.ts'
import { CELL_LENGTH, COLUMNS_MAX } from './cells.ts'
import type { Steps } from './live-query.ts'
import { PAGE_ROWS, type TablePage } from './rows.ts'

/**
 * The table needs the records' keys, which `page` does not return, and a scan of an index cannot continue after a key.
 * Each request therefore skips the earlier pages. This many rows fit into the cost limit, unless the records are large.
 */
export const INDEX_ROWS_MAX = 1_000

/** A range of an index. */
export interface IndexQuery {
  readonly layout: KeyLayout
  readonly index: IndexLayout
  /** The leading values as text. The folder determines the first `fixed` of them. */
  readonly values: readonly string[]
  readonly fixed: number
  readonly isReverse: boolean
}

/** Returns a query for each index that can list records of the folder without listing any outside it. */
export function queriesIn(folder: string, layouts: readonly KeyLayout[]): readonly IndexQuery[] {
  if (!/(^|\/)$/.test(folder)) return []
  const given = parseKey(folder).slice(0, -1)
  return layouts.flatMap((layout) => {
    const { parts, indexes } = layout
    if (given.length >= parts.length || given.some((part, at) => typeof parts[at] === 'string' && parts[at] !== part))
      return []
    const fixed = given.filter((_, at) => typeof parts[at] !== 'string').length
    return indexes.flatMap((index) => {
      const values = index.columns.slice(0, fixed).flatMap(({ part = -1 }) => given[part] ?? [])
      return values.length < fixed ? [] : { layout, index, values: values.map(String), fixed, isReverse: false }
    })
  })
}

/** The functions that convert text to a column's type. */
const CONVERSIONS: Readonly<Record<string, string>> = { int: 'int', float: 'float', bool: 'json', bytes: 'bytes' }

/** Reads the page that follows the first `skipped` rows. */
export async function* readIndexPage({ index, values, isReverse }: IndexQuery, skipped: number): Steps<TablePage> {
  const args = values.map((_, at) => `${CONVERSIONS[index.columns[at]?.type.kind ?? ''] ?? 'str'}(given[${at}])`)
  const program = `module console;
${index.declarations}
program row(e: any, k: string) {
  whole = text(e.value);
  isRecord = type(e.value) == "map" && len(e.value) <= ${COLUMNS_MAX};
  fields = isRecord ? [[name, slice(text(field), 0, ${CELL_LENGTH})] for name, field in e.value] : [];
  size = len(type(e.value) == "bytes" ? e.value : bytes(whole));
  return {key: k, json: slice(whole, 0, ${CELL_LENGTH}), fields: fields, size: size, expiresMs: e.expires, owner: e.owner};
}
export program rows(given: [string], skipped: int) {
  found = scan chosen(${args}) ${isReverse ? 'reverse' : ''} limit (skipped + ${PAGE_ROWS + 1});
  return [row(entry(k), k) for k, _ in slice(found, skipped)];
}`
  // The table shows the empty string as `""`, so that is also how to enter it.
  const given = values.map((value) => (value === '""' ? '' : value))
  const rows = await readValue<readonly TableRow[]>(program, { given, skipped })
  return { rows: rows.slice(0, PAGE_ROWS), hasMore: rows.length > PAGE_ROWS, reads: rows.length }
}
