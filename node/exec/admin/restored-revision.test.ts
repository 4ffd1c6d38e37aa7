import { expect, it } from 'vitest'
import { RESTORE_REVISIONS } from '../../../proto/util/revisions.ts'
import { revisionForRestore } from './restored-revision.ts'

const NOW_MS = Date.parse('2027-01-04T00:00Z')
const MINUTE_MS = 60_000
const DAY_MS = 86_400_000
const restore = (revision: number, timeMs: number, nowMs: number, own = 0) =>
  revisionForRestore(own, { revision, timeMs }, nowMs)

it('a later restore starts higher, whichever backup it reads', () => {
  const first = restore(100, NOW_MS - DAY_MS, NOW_MS)
  const ofFirst = restore(first + 1, NOW_MS, NOW_MS + MINUTE_MS)
  const afterUndo = restore(200, NOW_MS, NOW_MS + 2 * MINUTE_MS, restore(200, NOW_MS, NOW_MS + 2 * MINUTE_MS))
  const revisions = [first, ofFirst, afterUndo, restore(200, NOW_MS, NOW_MS + 3 * MINUTE_MS)]
  for (const [index, revision] of revisions.slice(1).entries())
    expect(revision).toBeGreaterThan(revisions[index]! + RESTORE_REVISIONS)
})

it('a source that is ahead of the clock may have used a million revisions per second', () => {
  const source = restore(100, NOW_MS, NOW_MS + 7 * DAY_MS)
  expect(restore(source, NOW_MS, NOW_MS + 10 * DAY_MS)).toBeGreaterThan(source + 10 * DAY_MS * 1_000)
})

it.each([0, Date.parse('2099-01-01T00:00Z')])('the implausible time %i uses up few revisions', (nowMs) => {
  expect(restore(100, nowMs, nowMs)).toBe(100 + DAY_MS * 1_000)
})
