import { endOfScan, maxKey } from '../../../lang/keys.ts'
import { limits } from '../../../lang/limits.ts'
import { compareKeys } from '../../../lang/value-operations.ts'

/** The stored keys from `from` (inclusive) to `to` (exclusive). Lists of spans are sorted and do not overlap. */
export type Span = readonly [from: string, to: string]

/** An upper bound that sorts after every key. */
export const END = endOfScan('', '')

/** Whether the text is short enough to be used as a key or a scan bound. */
export function fitsKey(text: string): boolean {
  return Buffer.byteLength(text) <= limits.keyBytesMax
}

/** Returns the character with this code point. For a surrogate, returns U+E000, the next valid character. */
export function characterFrom(code: number): string {
  return String.fromCodePoint(code >= 0xd800 && code < 0xe000 ? 0xe000 : code)
}

/**
 * Returns the smallest valid key that sorts after every key with this prefix. For example, `afterPrefix('ab')` is `ac`.
 */
export function afterPrefix(prefix: string): string {
  const characters = [...prefix]
  for (let last = characters.pop(); last !== undefined; last = characters.pop()) {
    const code = (last.codePointAt(0) ?? 0) + 1
    if (code > 0x10ffff) continue
    const next = characters.join('') + characterFrom(code)
    if (fitsKey(next)) return next
  }
  return END
}

/** Returns the smallest valid key that sorts after `key`. */
export function afterKey(key: string): string {
  return fitsKey(`${key}\u0001`) ? `${key}\u0001` : afterPrefix(key)
}

/** The keys of `spans` that are not in `removed`. */
export function subtract(spans: readonly Span[], removed: readonly Span[]): readonly Span[] {
  const remaining: Span[] = []
  let next = 0
  for (let [from, to] of spans) {
    for (let hole = removed[next]; hole !== undefined && compareKeys(hole[0], to) < 0; hole = removed[next]) {
      if (compareKeys(from, hole[0]) < 0) remaining.push([from, hole[0]])
      from = maxKey(from, hole[1])
      // The removed range extends beyond this span, so it may also overlap the next span.
      if (compareKeys(hole[1], to) > 0) break
      next += 1
    }
    if (compareKeys(from, to) < 0) remaining.push([from, to])
  }
  return remaining
}

/**
 * The operands of a scan, which reads from `prefix + from` up to `prefix + to`. If `to` is null, the scan continues
 * through the last key that has the prefix.
 */
export type Scan = readonly [prefix: string, from: string, to: string | null]

/**
 * Returns the scan that reads a span. The scan uses the longest possible prefix, because the access token must cover
 * the whole prefix, even if only a few keys are read.
 */
export function scanOf([from, to]: Span): Scan {
  if (to === END) return ['', from, null]
  const common = commonPrefix(from, to)
  const [next = ''] = from.slice(common.length)
  const longer = common + next
  if (afterPrefix(longer) === to) return [longer, from.slice(longer.length), null]
  return [common, from.slice(common.length), to.slice(common.length)]
}

function commonPrefix(one: string, other: string): string {
  let length = 0
  while (length < one.length && one[length] === other[length]) length += 1
  // The prefix must not end inside a surrogate pair.
  if (/[\ud800-\udbff]/.test(one[length - 1] ?? '')) length -= 1
  return one.slice(0, length)
}
