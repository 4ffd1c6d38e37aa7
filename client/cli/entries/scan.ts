import { once } from 'node:events'
import { quoted } from '../../../lang/tools/visible.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { countText } from '../../admin/words.ts'
import { scanPages } from '../../history/entries.ts'
import { formatValue } from '../../json/value.ts'
import type { Request } from '../../program/requests.ts'
import type { Bounds, FoundEntry } from '../../program/scan.ts'
import { asString } from '../../wire/parts.ts'
import { displayOf } from '../pretty.ts'
import type { SharedOptions, Streams } from '../shared-options.ts'
import { entriesTable, quotedIfNeeded } from '../value-table.ts'

/** The default row limit for `scan` when the output is a terminal. */
export const TERMINAL_ROWS = 100

export interface ScanOptions extends SharedOptions, Bounds {
  readonly keysOnly?: true
}

/** Scans a prefix and prints the entries page by page. Pauses whenever the output buffer is full. */
export async function printScan(
  request: Request,
  prefix: string,
  given: ScanOptions,
  { stdout }: Streams,
): Promise<void> {
  const { after, reverse, keysOnly } = given
  const display = given.json ? undefined : displayOf(stdout)
  const limit = given.limit ?? (display === undefined ? Number.POSITIVE_INFINITY : TERMINAL_ROWS)
  // On a terminal, fetch one extra entry to find out whether the output is truncated.
  const bounds = { after, reverse, limit: display === undefined ? limit : limit + 1 }
  let count = 0
  for await (const page of scanPages(request, prefix, { ...bounds, keysOnly })) {
    const entries = page.entries.slice(0, limit - count)
    count += page.entries.length
    if (entries.length === 0) break
    const isTable = display !== undefined && !keysOnly
    const text = isTable ? entriesTable(entries, display) : entries.map((entry) => lineOf(entry, given)).join('\n')
    if (!stdout.write(`${text}\n`)) await once(stdout, 'drain')
  }
  if (display === undefined) return
  const more = count > limit ? '; use --limit or --after to see more' : ''
  stdout.write(`(${countText(Math.min(count, limit), 'row')}${more})\n`)
}

/** Formats an entry for `--json`. An undefined value is omitted. */
export function entryJson(key: string, value: WireValue | undefined, revision: bigint): string {
  const field = value === undefined ? '' : `"value":${formatValue(value, 'compact')},`
  return `{"key":${quoted(key)},${field}"revision":${revision}}`
}

function lineOf({ key, value, revision }: FoundEntry, { json, keysOnly }: ScanOptions): string {
  if (json) return entryJson(key, keysOnly ? undefined : value, revision)
  if (keysOnly) return quotedIfNeeded(key)
  const text = asString(value)
  return `${quotedIfNeeded(key)}\t${text === undefined ? formatValue(value, 'compact') : quotedIfNeeded(text)}`
}
