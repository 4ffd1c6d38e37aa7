import { expect, it } from 'vitest'
import { joinKey } from '../../../lang/key-parts.ts'
import { keyLabels, withoutPadding } from './key-text.ts'

it('removes the padding from numbers, and leaves text unchanged', () => {
  const key = joinKey(['a/b', 7, -3, 1.5, 2n ** 63n - 1n, '007', ''])
  expect(withoutPadding(key)).toBe('a%2Fb/7/-3/1.5/9223372036854775807/007/')
})

it.each([
  ['short keys', { 'eu/1': 'eu/1', 'eu/2': 'eu/2', '': 'f/' }],
  ['a number and the same digits as text', { [joinKey([7])]: '7', '7': '"7"' }],
  ['random UUIDs', { '3f2a9c1e-7b4d-4e8a-9c55-0d1f6b2e8a47/a': '3f2a9c1e…/a' }],
  [
    'UUIDs that start with a time',
    {
      '019b6f3a-7c10-7e8a-9c55-0d1f6b2e8a47': '019b6f3a-7c10…8a47',
      '019b6f3a-7c10-7e8a-9c55-0d1f6b2e8a48': '019b6f3a-7c10…8a48',
      '019b6f3a-9f22-7aaa-8c55-111f6b2e8a47': '019b6f3a-9f22…',
    },
  ],
  [
    'long keys that differ in several places',
    {
      'site/example.org/docs/en/reference/scans.html': 'site…/en…/scans.html',
      'site/example.org/docs/en/reference/keys.html': 'site…/en…/keys.html',
      'site/example.org/docs/de/reference/keys.html': 'site…/de/reference/keys.html',
    },
  ],
])('labels %s', (_, labels) => {
  const keys = Object.keys(labels).map((key) => `f/${key}`)
  expect(keyLabels(keys, 'f/')).toEqual(Object.values(labels))
})
