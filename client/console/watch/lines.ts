import { countText } from '../ui/format.ts'
import type { Batch, KeyChange } from './batch.ts'

/** The maximum number of lines in the change list. */
export const LINES_MAX = 500

/** A line in the change list: either a change, or a remark about the lines below it. */
export type Line = { readonly number: number; readonly at: Date } & (
  | { readonly is: 'remark'; readonly text: string }
  | ({ readonly is: 'created' | 'changed' | 'deleted' | 'entry'; readonly before: string | undefined } & KeyChange)
)

/**
 * Adds a batch of changes to the top of the list, and returns the newest `LINES_MAX` lines. The batch gets a heading if
 * it is a full reload, combines several transactions, or is too long to show.
 */
export function withBatch(lines: readonly Line[], batch: Batch, at: Date): readonly Line[] {
  const known = valuesIn(lines)
  const remark = remarkOn(batch)
  const changes = batch.changes.slice(0, LINES_MAX - 1)
  let number = (lines[0]?.number ?? 0) + changes.length + 1
  const added: Line[] = remark === undefined ? [] : [{ is: 'remark', number, at, text: remark }]
  for (const change of changes) {
    number -= 1
    const is = batch.isReset ? 'entry' : kindOf(change)
    added.push({ ...change, is, before: batch.isReset ? undefined : known.get(change.key), number, at })
  }
  return [...added, ...lines].slice(0, LINES_MAX)
}

export function withRemark(lines: readonly Line[], text: string, at: Date): readonly Line[] {
  return [{ is: 'remark', number: (lines[0]?.number ?? 0) + 1, at, text } as const, ...lines].slice(0, LINES_MAX)
}

/** Returns the changes whose key or value contains `text`, ignoring case. */
export function filterLines(lines: readonly Line[], text: string): readonly Line[] {
  const wanted = text.toLowerCase()
  if (wanted === '') return lines
  return lines.filter((line) => line.is !== 'remark' && `${line.key} ${line.value}`.toLowerCase().includes(wanted))
}

/** Formats the changes as JSON Lines, oldest first. Numbers keep their full precision. */
export function jsonLines(lines: readonly Line[]): string {
  const changes = lines.flatMap((line) => {
    if (line.is === 'remark') return []
    const { at, is, key, value = 'null', revision } = line
    const head = JSON.stringify({ time: at.toISOString(), change: is, key }).slice(0, -1)
    return `${head},"value":${value},"revision":${revision}}\n`
  })
  return changes.reverse().join('')
}

function kindOf({ value, version }: KeyChange): 'created' | 'changed' | 'deleted' {
  if (value === undefined) return 'deleted'
  return version === '0' ? 'created' : 'changed'
}

/** The latest value of each key. */
function valuesIn(lines: readonly Line[]): ReadonlyMap<string, string | undefined> {
  const values = new Map<string, string | undefined>()
  for (const line of lines) if (line.is !== 'remark' && !values.has(line.key)) values.set(line.key, line.value)
  return values
}

function remarkOn({ changes: { length }, revision, isMerged, isReset }: Batch): string | undefined {
  const cut = length >= LINES_MAX ? `, of which the first ${LINES_MAX - 1} are shown` : ''
  if (isReset) return `All entries at revision ${revision}: ${countText(length)}${cut}`
  if (isMerged) return `Merged changes up to revision ${revision}${cut}. For each key, only the last change is shown:`
  return cut === '' ? undefined : `${countText(length)} changes at revision ${revision}${cut}:`
}
