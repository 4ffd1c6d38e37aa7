import { expect, test } from 'vitest'
import { expiryText, expiryToSave, parseExpiry } from './expiry.ts'

const NOW = new Date(2027, 0, 1, 12).getTime()

test('an expiry is either a duration or a future time', () => {
  expect(parseExpiry(' 90m ', NOW)).toBe(NOW + 5_400_000)
  expect(parseExpiry('2027-01-02', NOW)).toBe(new Date(2027, 0, 2).getTime())
  expect(parseExpiry('2027-01-01 12:30', NOW)).toBe(NOW + 1_800_000)
  expect(parseExpiry('', NOW)).toBeNull()
  for (const wrong of ['2027-01-01', '0s', '5 weeks', '2027-02-31 99:00'])
    expect(parseExpiry(wrong, NOW), wrong).toBeUndefined()
})

test('a formatted expiry parses back to the same time', () => {
  expect(parseExpiry(expiryText(NOW + 1_000), NOW)).toBe(NOW + 1_000)
  expect(expiryText(null)).toBe('')
})

test('an unedited expiry follows renewals, and is rejected once it has passed', () => {
  const shown = expiryText(30_000)
  expect(expiryToSave(shown, 30_000, 90_000, 60_000)).toBe(90_000)
  expect(expiryToSave(shown, 30_000, 30_000, 60_000)).toBeUndefined()
  expect(expiryToSave('1m', 30_000, 90_000, 60_000)).toBe(120_000)
})
