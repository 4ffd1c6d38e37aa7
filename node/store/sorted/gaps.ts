// Tombstones stay until a merge reaches the values that they hide, which takes long in a large store. So that a scan does
// not have to read them, the list records the long stretches of tombstones as gaps.
import type { Gap } from '../../shared/gaps.ts'
import { successorKey } from '../../shared/sorted-keys.ts'
import { keyText, type StoredRow, TOMBSTONE } from './block.ts'
import { keyAfterPrefix, keyOfText } from './key.ts'
import type { Settings } from './settings.ts'
import type { Turns } from './turns.ts'
import type { Version } from './version.ts'

/**
 * Returns the gaps after a commit. `version` already has the commit's `rows`, but still has the earlier gaps, which this
 * function updates. `hints` are keys at which scans have met many tombstones.
 */
export async function gapsAfter(
  version: Version,
  rows: readonly StoredRow[],
  hints: readonly string[],
  turns: Turns,
  { gapRowsMin }: Settings,
): Promise<readonly Gap[]> {
  const { gaps } = version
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
    let dead = 0
    version.onTombstones = () => {
      dead += gapRowsMin
    }
    const start = keyOfText(key.slice(0, 1))
    const end = keyAfterPrefix(start)
    const [previous] = version.scan(start, keyOfText(key), true, keyText)
    const [next = end.text] = version.scan(keyOfText(key), end, false, keyText)
    gaps.add(previous === undefined ? start.text : successorKey(previous), next, dead)
    if (turns.charge(version.list.runs.length * 4_096)) await turns.pause()
  }
  return gaps.all.filter(({ dead }) => dead >= gapRowsMin)
}
