import { once } from 'node:events'
import { quoted } from '../../../lang/tools/visible.ts'
import { compareKeys } from '../../../lang/value-operations.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { liveEntriesOf } from '../../admin/backup/entries.ts'
import type { BackupFile } from '../../admin/backup/reader.ts'
import { countText } from '../../admin/words.ts'
import { formatValue } from '../../json/value.ts'
import type { Bounds, FoundEntry, PageOptions } from '../../program/scan.ts'
import { asString, NULL_VALUE } from '../../wire/parts.ts'
import { displayOf } from '../pretty.ts'
import type { SharedOptions, Streams } from '../shared-options.ts'
import { entriesTable, quotedIfNeeded } from '../value-table.ts'

/** The default row limit for `scan` when the output is a terminal. */
export const TERMINAL_ROWS = 100

export interface ScanOptions extends SharedOptions, Omit<Bounds, 'from' | 'to'> {
  readonly keysOnly?: true
}

/** Reads the pages of a range, from a cluster or a backup. */
export type Scan = (prefix: string, options: PageOptions) => AsyncIterable<{ readonly entries: readonly FoundEntry[] }>

export function scanOfBackup(backup: BackupFile): Scan {
  return async function* (prefix, { after, reverse, limit = Number.POSITIVE_INFINITY }) {
    const isWanted = (key: string) => after === undefined || compareKeys(key, after) * (reverse ? -1 : 1) > 0
    // A backup can only be read forwards, so a reverse scan keeps the last pages.
    const kept: FoundEntry[][] = []
    let count = 0
    for await (const page of liveEntriesOf(backup, prefix)) {
      const entries = page
        .filter(({ key }) => isWanted(key))
        .map(({ key, value = NULL_VALUE, revision }) => ({ key, value, revision: BigInt(revision) }))
      if (entries.length === 0) continue
      count += entries.length
      if (reverse) kept.push(entries.reverse())
      else yield { entries }
      if (!reverse && count >= limit) return
      while (count - (kept[0]?.length ?? count) >= limit) count -= kept.shift()?.length ?? 0
    }
    for (const entries of kept.reverse()) yield { entries }
  }
}

/** Scans a prefix and prints the entries page by page. Pauses whenever the output buffer is full. */
export async function printScan(scan: Scan, prefix: string, given: ScanOptions, { stdout }: Streams): Promise<void> {
  const { after, reverse, keysOnly } = given
  const display = given.json ? undefined : displayOf(stdout)
  const limit = given.limit ?? (display === undefined ? Number.POSITIVE_INFINITY : TERMINAL_ROWS)
  // On a terminal, fetch one extra entry to find out whether the output is truncated.
  const bounds = { after, reverse, limit: display === undefined ? limit : limit + 1 }
  let count = 0
  for await (const page of scan(prefix, { ...bounds, keysOnly })) {
    const entries = page.entries.slice(0, Math.max(0, limit - count))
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
