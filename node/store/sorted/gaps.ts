// Tombstones stay until a merge reaches the values that they hide, which takes long in a large store. So that a scan does
// not have to read them, the list records the long stretches of tombstones as gaps.
import { type Gap, Gaps } from '../../shared/gaps.ts'
import { successorKey } from '../../shared/sorted-keys.ts'
import { keyText, type StoredRow, TOMBSTONE } from '../format/block.ts'
import { MergingCursor } from './cursors.ts'
import type { FileReader } from './file-reader.ts'
import { keyAfterPrefix, keyOfText } from './key.ts'
import { type List, overlaps } from './list.ts'
import type { Settings } from './settings.ts'
import type { Turns } from './turns.ts'

/**
 * Returns the gaps after a commit. `list` already has the run with the commit's `rows`, but still has the earlier gaps.
 * `hints` are keys at which scans have met many tombstones.
 */
export async function gapsAfter(
  { runs, gaps: earlier }: List,
  rows: readonly StoredRow[],
  hints: readonly string[],
  reader: FileReader,
  turns: Turns,
  { gapRowsMin }: Settings,
): Promise<readonly Gap[]> {
  const gaps = new Gaps(earlier)
  const samples: string[] = []
  let tombstones = 0
  for (const row of rows) {
    if (row.kind === TOMBSTONE) {
      if (++tombstones % gapRowsMin === 0) samples.push(keyText(row))
    } else if (gaps.all.length > 0) gaps.fill(keyText(row))
    if (turns.charge(0)) await turns.pause()
  }
  for (const key of [...hints, ...samples]) {
    if (gaps.skip(key) !== key) continue
    const before = await nearestLive(key, new MergingCursor(runs, reader, true), gaps, turns)
    const after = await nearestLive(key, new MergingCursor(runs, reader), gaps, turns)
    const table = keyOfText(key.slice(0, 1))
    const from = before.key === undefined ? table.text : successorKey(before.key)
    gaps.add(from, after.key ?? keyAfterPrefix(table).text, before.dead + after.dead)
    if (turns.charge(runs.length * 4_096)) await turns.pause()
  }
  const withTombstones = runs.map((run) => run.filter((file) => file.tombstones > 0))
  return gaps.all.filter(
    (gap) => gap.dead >= gapRowsMin && withTombstones.some((run) => overlaps(run, gap.from, gap.to)),
  )
}

/** Finds the first live key that the cursor reaches from `start` in its table, and the cost of the tombstones before it. */
async function nearestLive(
  start: string,
  cursor: MergingCursor,
  gaps: Gaps,
  turns: Turns,
): Promise<{ readonly key?: string; readonly dead: number }> {
  let dead = 0
  cursor.seek(keyOfText(start))
  for (let newest = cursor.newest; newest?.row.key[0] === start.charCodeAt(0); newest = cursor.newest) {
    const key = keyText(newest.row)
    if (newest.row.kind !== TOMBSTONE) return { key, dead }
    if (cursor.skipGap(key, gaps)) continue
    dead += cursor.cost
    if (turns.charge(cursor.bytes)) await turns.pause()
    cursor.next()
  }
  return { dead }
}
