import { expect, test } from 'vitest'
import { parsePoint } from './point.ts'

test.each([
  '2026-12-08T14:02:59Z',
  '2026-12-08 14:02:59 UTC',
  '2026-12-08 14:02:59.000321+00',
  '2026-12-08T19:32:59+05:30',
  '2026-12-08T10:32:59,000000000-03:30',
  '2026-12-08 15:02:59 +0100 CET',
  '[2026-12-08 15:02:59.000 +0100]',
  'Tue 2026-12-08 15:02:59 CET',
  '20261208T140259Z',
  '/backups/decree-20261208T140259Z.gz.changes-1',
  'Tue Dec  8 14:02:59 UTC 2026',
  'Tue Dec  8 09:02:59 AM EST 2026',
  'Tue Dec  8 12:02:59 PM -02 2026',
  'Tue  8 Dec 14:02:59 GMT 2026',
  'Tue 08 Dec 2026 02:02:59 PM UTC',
  'Tue, 08 Dec 2026 15:02:59 +0100',
  'Tue Dec 08 2026 15:02:59 GMT+0100 (Central European Standard Time)',
  'Tue Dec 8 15:02:59 2026 +0100',
  '@1796738579',
  '@1796738579000',
])('%s is a time', (text) => {
  expect(parsePoint(text, '--at')).toEqual(new Date('2026-12-08T14:02:59Z'))
})

test.each([
  '',
  '2026-12-08',
  '2026-12-08 14:02:59.000',
  '2026-12-08 02:02 PM',
  '2026-12-08 14:02 AM UTC',
  '2026-02-30T00:00Z',
  '2026-12-08 25:00Z',
  'Tue Dec  8 14:02:59 2026',
  'Tue Dec  8 14:02:59 IST 2026',
])('"%s" is invalid or ambiguous', (text) => {
  expect(() => parsePoint(text, '--at')).toThrow('with a zone')
})
