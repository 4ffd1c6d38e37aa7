import { expect, test } from 'vitest'
import { prefixProblem } from '../../../lang/keys.ts'
import { compareKeys } from '../../../lang/value-operations.ts'
import { bytesOf, textOf } from './keys.ts'
import { isIn, prefixOf, rangeOf, spansOf } from './ranges.ts'
import { fitsKey, scanOf } from './spans.ts'

/** Byte sequences that cover the edge cases of key encoding, such as truncated UTF-8 characters and surrogates. */
const PARTS = '00 01 61 7f 80 a9 c3 c3a9 c2bf ed9fbf eda0 efbfbf f09f f48fbbbf f48fbc80 ff'
  .split(' ')
  .map((hex) => Buffer.from(hex, 'hex'))
const SHORT = [...PARTS, ...PARTS.flatMap((first) => PARTS.map((second) => Buffer.concat([first, second])))]
const ZERO = Buffer.of(0)

/**
 * Returns the keys that our range functions wrongly place inside or outside [`from`, `to`). A plain byte comparison
 * serves as the reference.
 */
function misplaced(keys: readonly string[], from: Buffer, to: Buffer): readonly string[] {
  const range = rangeOf(from, to)
  const scans = spansOf(range).map(scanOf)
  const bounds = scans.flatMap(([prefix, first, end]) => [prefix + first, prefix + (end ?? '')])
  expect(bounds.filter((bound) => prefixProblem(bound) !== undefined)).toEqual([])
  const common = prefixOf(range)
  return keys.filter((key) => {
    const bytes = bytesOf(key)
    const belongs = bytes.compare(from) >= 0 && (to.equals(ZERO) || bytes.compare(to) < 0)
    const scanning = scans.filter(
      ([prefix, first, end]) =>
        key.startsWith(prefix) &&
        compareKeys(key, prefix + first) >= 0 &&
        (end === null || compareKeys(key, prefix + end) < 0),
    )
    return isIn(range, key) !== belongs || scanning.length !== Number(belongs) || (belongs && !key.startsWith(common))
  })
}

test.each([
  ['short', Buffer.alloc(0), 1],
  ['nearly as long as possible', Buffer.alloc(1_019, 'k'), 8],
])('a range contains exactly the keys between its bounds when keys are %s', (_, head, stride) => {
  const all = SHORT.map((bytes) => Buffer.concat([head, bytes])).sort(Buffer.compare)
  const keys = all.map(textOf).filter(fitsKey)
  for (let index = 0; index < all.length; index += stride) {
    const from = all[index]!
    const ends = [all[index + 1] ?? ZERO, all[(index * 7) % all.length]!, ...(head.length === 0 ? [ZERO] : [])]
    for (const to of ends)
      expect(misplaced(keys, from, to), `${from.toString('hex')} ${to.toString('hex')}`).toEqual([])
  }
})

test.each(['a/', 'é', '¿', 'a\x7f', 'a\0'])('the prefix %j is read by one scan', (text) => {
  const end = Buffer.from(text)
  end[end.length - 1]! += 1
  expect(spansOf(rangeOf(Buffer.from(text), end)).map(scanOf)).toEqual([[textOf(Buffer.from(text)), '', null]])
})

test('later pages of a prefix require access only to that prefix', () => {
  const range = rangeOf(Buffer.from('pods/a/b\0'), Buffer.from('pods0'))
  expect(prefixOf(range)).toBe('pods/')
  expect(spansOf(range).filter((span) => !scanOf(span)[0].startsWith('pods/'))).toEqual([])
})
