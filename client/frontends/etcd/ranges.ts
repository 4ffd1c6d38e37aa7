import { compareKeys } from '../../../lang/values.ts'
import { unserved } from './errors.ts'
import { isPlain, keyOf, LEASES, textOf } from './keys.ts'

/** Keys with a prefix, behind which they go on with a text from `from` up to before `to` (empty: all). */
type Piece = readonly [prefix: string, from: string, to: string]

/** One key, or the pieces that a range consists of. */
export type KeyRange = string | readonly Piece[]

/** The keys from `key` up to before `end`, in etcd's way of saying it. Keys of leases are left out. */
export function rangeOf(key: Buffer, end: Buffer): KeyRange {
  if (end.length === 0) return keyOf(key)
  const first = isZero(key) ? Buffer.alloc(0) : key
  if (endOfPrefix(first).equals(end)) return withoutLeases([textOf(first), '', ''])
  const from = boundOf(first)
  if (isZero(end)) return withoutLeases(['', from, ''])
  const to = boundOf(end)
  if (compareKeys(from, to) >= 0) return []
  const prefix = commonPrefix(from, to)
  return withoutLeases([prefix, from.slice(prefix.length), to.slice(prefix.length)])
}

/** The prefix, `from` and `to` of a scan for each piece. */
export function scansOf(pieces: readonly Piece[]): readonly (readonly (string | null)[])[] {
  return pieces.map(([prefix, from, to]) => [prefix, from, to === '' ? null : to])
}

/** Whether the range has the key. */
export function isIn(range: KeyRange, key: string): boolean {
  if (typeof range === 'string') return key === range
  return range.some(([prefix, from, to]) => {
    const rest = key.slice(prefix.length)
    return key.startsWith(prefix) && compareKeys(rest, from) >= 0 && (to === '' || compareKeys(rest, to) < 0)
  })
}

/** The beginning that all keys of the range have. */
export function prefixOf(range: KeyRange): string {
  if (typeof range === 'string') return range
  return range
    .map(([prefix, from, to]) => prefix + (to === '' ? '' : commonPrefix(from, to)))
    .reduce(commonPrefix, range[0]?.[0] ?? '')
}

function isZero(bytes: Buffer): boolean {
  return bytes.length === 1 && bytes[0] === 0
}

/** The first bytes behind all that start with the prefix, as clients compute them; one zero byte: there are none. */
function endOfPrefix(prefix: Buffer): Buffer {
  const last = prefix.findLastIndex((byte) => byte < 0xff)
  if (last < 0) return Buffer.of(0)
  const end = Buffer.from(prefix.subarray(0, last + 1))
  end[last] = (end[last] ?? 0) + 1
  return end
}

/** A bound as text. A zero byte at its end means the keys behind the one before it. */
function boundOf(bytes: Buffer): string {
  if (isPlain(bytes)) return bytes.toString()
  const key = bytes.subarray(0, -1)
  if (bytes.at(-1) === 0 && isPlain(key)) return `${key.toString()}\u0001`
  throw unserved('range whose bounds are not UTF-8', 'Read the prefix that both bounds have in common.')
}

function commonPrefix(one: string, other: string): string {
  let length = 0
  while (length < one.length && one[length] === other[length]) length += 1
  // Not within a character of two units.
  if (/[\ud800-\udbff]/.test(one[length - 1] ?? '')) length -= 1
  return one.slice(0, length)
}

/** The first text behind all keys of leases. */
const BEHIND_LEASES = `${LEASES.slice(0, -1)}0`

function withoutLeases([prefix, from, to]: Piece): readonly Piece[] {
  if (prefix.startsWith(LEASES)) return []
  if (!LEASES.startsWith(prefix)) return [[prefix, from, to]]
  const [first, behind] = [LEASES.slice(prefix.length), BEHIND_LEASES.slice(prefix.length)]
  const pieces: readonly Piece[] = [
    [prefix, from, to === '' || compareKeys(first, to) < 0 ? first : to],
    [prefix, compareKeys(from, behind) < 0 ? behind : from, to],
  ]
  return pieces.filter((piece) => piece[2] === '' || compareKeys(piece[1], piece[2]) < 0)
}
