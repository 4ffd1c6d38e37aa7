import { expect, test } from 'vitest'
import { backupName, outdatedBackups } from './series.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

test('retention keeps the latest hourly backups, and the last backup of each day and week', () => {
  const startMs = Date.parse('2025-01-01T00:30:00Z')
  let times: readonly number[] = []
  let nowMs = startMs
  for (; nowMs < startMs + 500 * DAY_MS; nowMs += HOUR_MS) {
    const made = [nowMs, ...times]
    const old = new Set(outdatedBackups(made, 48, nowMs))
    times = made.filter((ms) => !old.has(ms))
  }
  nowMs -= HOUR_MS
  const ages = times.map((ms) => nowMs - ms)
  expect(ages.slice(0, 48)).toEqual(Array.from({ length: 48 }, (_, hour) => hour * HOUR_MS))
  const days = times.slice(48).filter((ms) => nowMs - ms <= 30 * DAY_MS)
  expect(days.map((ms) => new Date(ms).getUTCHours())).toEqual(Array(29).fill(23))
  const weeks = times.filter((ms) => nowMs - ms > 30 * DAY_MS)
  expect(weeks.map((ms) => new Date(ms).getUTCDay())).toEqual(Array(48).fill(0))
  expect(Math.max(...ages)).toBeLessThanOrEqual(365 * DAY_MS)
  expect(backupName(startMs)).toBe('decree-20250101T003000Z.gz')
})

test('an age limit deletes daily and weekly backups that are old by both clocks, but not the recent backups', () => {
  const nowMs = Date.parse('2025-06-01T12:00:00Z')
  const daysAgo = (...days: number[]) => days.map((each) => nowMs - each * DAY_MS)
  const times = daysAgo(0, 7, 8, 70)
  expect(outdatedBackups(times, 1, nowMs)).toEqual([])
  expect(outdatedBackups(times, 1, nowMs, nowMs, 7 * DAY_MS)).toEqual(daysAgo(8, 70))
  expect(outdatedBackups(times, 1, nowMs + 365 * DAY_MS, nowMs, 7 * DAY_MS)).toEqual(daysAgo(8, 70))
  expect(outdatedBackups(times, 1, nowMs, nowMs + 365 * DAY_MS, 7 * DAY_MS)).toEqual(daysAgo(8, 70))
  expect(outdatedBackups(times, 3, nowMs, nowMs, 7 * DAY_MS)).toEqual(daysAgo(70))
})

test('the backup just taken is kept, even if the clock was set back', () => {
  const nowMs = Date.parse('2025-01-01T00:30:00.123Z')
  const madeMs = Date.parse('2025-01-01T00:30:00Z')
  const later = [12, 11, 10].map((hours) => madeMs + hours * HOUR_MS)
  expect(outdatedBackups([...later, madeMs], 3, nowMs)).toEqual([])
})

test('backups dated in the future are kept, and do not count toward the retention limit', () => {
  const nowMs = Date.parse('2025-01-01T12:00:00Z')
  const times = [400 * 24, 400 * 24 - 1, 0, -1, -2].map((hours) => nowMs + hours * HOUR_MS)
  expect(outdatedBackups(times, 2, nowMs)).toEqual([nowMs - 2 * HOUR_MS])
})

test('a clock that is ahead of the cluster does not make the daily backups look old', () => {
  const clusterMs = Date.parse('2025-01-01T12:00:00Z')
  const nowMs = clusterMs + 400 * DAY_MS
  expect(outdatedBackups([nowMs, clusterMs - DAY_MS, clusterMs - 2 * DAY_MS], 1, nowMs, clusterMs)).toEqual([])
})
