import { once } from 'node:events'
import { abbreviate } from '../../../lang/diagnostics/abbreviate.ts'
import { escapeInvisible, quoted } from '../../../lang/tools/visible.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { countText, entriesText } from '../../admin/words.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { formatValue } from '../../json/value.ts'
import { encodeValue } from '../../value.ts'
import { asPairs } from '../../wire/parts.ts'
import { createProgress } from '../command-result.ts'
import { reportCommandFailure } from '../output.ts'
import type { Streams } from '../shared-options.ts'
import { UsageError } from '../usage.ts'
import { formatCell, formatText, isFormula } from './cell.ts'
import type { DeclaredTable } from './declared-table.ts'
import type { ExportedEntry, WithSource } from './export-source.ts'
import type { ExportCommandOptions, ExportFormat } from './options.ts'
import { formatRow } from './postgres-csv.ts'
import { inColumn, writeValue } from './postgres-values.ts'
import { EXPIRES, KEY, PROGRESS_PREFIX, VALUE } from './record.ts'

/** An output format: a header, the text of each entry, and a footer. */
interface Formatter {
  readonly begin: string
  readonly entry: (entry: ExportedEntry, isFirst: boolean) => string
  readonly end: string
}

/**
 * Prints the entries whose keys start with `prefix`, and returns the exit status. Throws `UsageError` if the options
 * are invalid.
 */
export async function exportEntries(
  prefix: string,
  options: ExportCommandOptions,
  withSource: WithSource,
  { stdout, stderr }: Streams,
): Promise<0 | 1> {
  if (options.columns !== undefined && options.as === undefined) checkColumns(options.columns)
  const progress = createProgress(stderr)
  const meter = progress.meter('entry', 'exported')
  const print = async (text: string) => {
    if (!stdout.write(text)) await once(stdout, 'drain')
  }
  let entries = 0
  let owned = 0
  const table =
    options.module === undefined
      ? undefined
      : await (await import('./declared-table.ts')).declaredTable(options.module, options)
  const includes = (key: string) => !key.startsWith(PROGRESS_PREFIX) && (table?.includes(key) ?? true)
  const onRead = (count: number) => progress.show(`Reading a snapshot: ${entriesText(count)}`)
  try {
    await withSource(table?.prefix.startsWith(prefix) ? table.prefix : prefix, onRead, async (source) => {
      progress.clear()
      // An extra column could confuse applications that read the file, so add the expiry column only if some entry
      // expires.
      const hasExpiry = isTable(options.format) && (await source.hasExpiring(includes))
      const { begin, entry: textOf, end } = createFormatter(options, hasExpiry, stdout.isTTY === true, table)
      await print(begin)
      for await (const page of source.entries()) {
        const found = page.filter(({ key }) => includes(key))
        await print(found.map((entry, index) => textOf(entry, entries + index === 0)).join(''))
        entries += found.length
        owned += found.filter(({ owner = '' }) => owner !== '').length
        // Skip the progress line if the entries are printed to a terminal, where progress is already visible.
        if (stdout.isTTY !== true) meter(entries)
      }
      await print(end)
    })
    if (owned > 0 && !options.withoutOwners)
      throw invalid(
        `the export lacks the owners of ${countText(owned, 'key')}, which an import would make permanent; use backup and restore, or add --without-owners`,
      )
    progress.clear()
    return 0
  } catch (thrown) {
    progress.clear()
    return reportCommandFailure(thrown, false, { stdout, stderr })
  }
}

function isTable(format: ExportFormat): boolean {
  return format === 'csv' || format === 'tsv' || format === 'postgres-csv'
}

/** Returns the formatter for the requested output format. With `hasExpiry`, CSV and TSV get a final expiry column. */
function createFormatter(
  given: ExportCommandOptions,
  hasExpiry: boolean,
  isTerminal: boolean,
  table?: DeclaredTable,
): Formatter {
  switch (given.format) {
    case 'postgres-csv':
      return createPostgresFormatter(given, hasExpiry, isTerminal, table)
    case 'jsonl':
      return { begin: '', entry: (entry) => `${recordOf(entry)}\n`, end: '' }
    case 'json':
      return { begin: '[', entry: (entry, isFirst) => `${isFirst ? '' : ','}\n${recordOf(entry)}`, end: '\n]\n' }
    case 'csv':
    case 'tsv':
      return createTableFormatter(given, hasExpiry, isTerminal)
  }
}

function recordOf({ key, value, expiresMs = 0 }: ExportedEntry): string {
  const expiry = expiresMs === 0 ? '' : `,"${EXPIRES}":${expiresMs}`
  return `{"key":${quoted(key)},"value":${formatValue(value, 'compact')}${expiry}}`
}

/** Returns the CSV or TSV formatter. Parsing its output with `readTable` reproduces the original entries. */
function createTableFormatter(
  { format, columns, plain }: ExportCommandOptions,
  hasExpiry: boolean,
  isTerminal: boolean,
): Formatter {
  const delimiter = format === 'csv' ? ',' : '\t'
  /**
   * Whether a string needs escaping. Formulas are unsafe because a spreadsheet could run them. Control characters are
   * unsafe if the output goes to a terminal.
   */
  const isUnsafe = (text: string) => (!plain && isFormula(text)) || (isTerminal && escapeInvisible(text) !== text)
  const rowOf = (cells: readonly string[]) => {
    const mustQuote = (cell: string) => /["\n\r]|^\s|\s$/.test(cell) || cell.includes(delimiter)
    return cells.map((cell) => (mustQuote(cell) ? `"${cell.replaceAll('"', '""')}"` : cell)).join(delimiter)
  }
  const head = rowOf([KEY, ...(columns ?? [VALUE]), ...(hasExpiry ? [EXPIRES] : [])])
  /** Formats an entry as a row. Throws `invalid_argument` if the entry cannot be represented in the table's columns. */
  const entry = ({ key, value, expiresMs = 0 }: ExportedEntry) => {
    const cells =
      columns === undefined
        ? [formatCell(value, isUnsafe)]
        : splitFields(key, value, columns).map((field) => (field === undefined ? '' : formatCell(field, isUnsafe)))
    if (hasExpiry) cells.push(expiresMs === 0 ? '' : new Date(expiresMs).toISOString())
    const row = rowOf([formatText(key, isUnsafe), ...cells])
    // Imports skip any row that is identical to the header. If this row happens to match, quote its key so that the
    // entry is not lost.
    return `${row === head ? `"${key}"${row.slice(key.length)}` : row}\n`
  }
  return { begin: `${head}\n`, entry, end: '' }
}

/** Returns the formatter for PostgreSQL's CSV. `table` is present in an export by declaration. */
function createPostgresFormatter(
  { columns }: ExportCommandOptions,
  hasExpiry: boolean,
  isTerminal: boolean,
  table?: DeclaredTable,
): Formatter {
  const names = table?.names ?? [KEY, ...(columns ?? [VALUE])]
  const entry = ({ key, value, expiresMs = 0 }: ExportedEntry) => {
    const values = table || columns === undefined ? [value] : splitFields(key, value, columns)
    try {
      const cells =
        table?.cellsOf({ key, value }) ??
        [encodeValue(key, 'the key'), ...values].map((each, at) =>
          inColumn(names[at] ?? '', () => writeValue(each, 'text')),
        )
      if (hasExpiry) cells.push(expiresMs === 0 ? null : new Date(expiresMs).toISOString())
      return formatRow(isTerminal ? cells.map((cell) => cell && escapeInvisible(cell)) : cells)
    } catch (error) {
      throw error instanceof DecreeError ? invalid(`the export stops at ${quoted(key)}: ${error.message}`) : error
    }
  }
  return { begin: formatRow(hasExpiry ? [...names, EXPIRES] : names), entry, end: '' }
}

/** Returns the fields that `--columns` names. Throws `invalid_argument` if they are not the whole value. */
function splitFields(key: string, value: WireValue | undefined, names: readonly string[]) {
  const pairs = asPairs(value)
  if (pairs === undefined)
    throw unexportableEntryError(key, 'is not a map, so it cannot be split into columns; omit --columns')
  const fields = new Map(pairs.map((pair) => [pair.key, pair.value]))
  const other = [...fields.keys()].find((name) => !names.includes(name))
  if (other !== undefined) {
    throw unexportableEntryError(
      key,
      `has the field ${JSON.stringify(abbreviate(other))}, which has no column; add it to --columns`,
    )
  }
  return names.map((name) => fields.get(name))
}

/** Validates the names passed to `--columns`. Throws `UsageError` for an empty, duplicate or reserved name. */
function checkColumns(columns: readonly string[]): void {
  const wrong = columns.find((name, index) => ['', KEY, EXPIRES].includes(name) || columns.indexOf(name) !== index)
  if (wrong !== undefined) {
    throw new UsageError(
      `--columns takes distinct field names other than "key" and "$expires"; ${JSON.stringify(wrong)} is invalid.`,
    )
  }
  if (columns.length === 1 && columns[0]?.toLowerCase() === VALUE) {
    throw new UsageError('--columns value is ambiguous: it could mean the field or the whole value; omit the option.')
  }
}

function unexportableEntryError(key: string, why: string): DecreeError {
  return invalid(`the entry ${JSON.stringify(abbreviate(key))} ${why}`)
}
