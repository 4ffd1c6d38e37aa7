import { escapeOf, FIRST_ESCAPE, plainLength } from './keys.ts'
import { afterPrefix, characterFrom, fitsKey, type Span } from './spans.ts'

// etcd sorts keys by their bytes. Decree stores zero bytes and invalid UTF-8 as escapes, which sort after all plain
// characters (see keys.ts). A key is therefore on the wrong side of a bound only if an escape is involved where the two
// first differ. Following the bound one character at a time finds all such places.

/**
 * The stored keys that start with `prefix` and continue with bytes that sort at or after `bound`. The result has up to two
 * spans for each byte of the bound.
 */
export function spansFrom(prefix: string, bound: Buffer): readonly Span[] {
  /** The keys at which spans begin and end, alternately. */
  const edges: string[] = []

  /** Records whether the keys from `key` onwards are included. Calls are in stored order. */
  const mark = (key: string, isIncluded: boolean): void => {
    if (isIncluded === (edges.length % 2 === 1) || !fitsKey(key)) return
    if (edges.at(-1) === key) edges.pop()
    else edges.push(key)
  }

  /** Marks all keys that start with `head`, whose remaining bytes are compared with `rest`. */
  const visit = (head: string, rest: Buffer): void => {
    if (!fitsKey(head)) return
    const byte = rest[0]
    mark(head, byte === undefined)
    if (byte === undefined) return

    const length = plainLength(rest, 0)
    if (length === 0) mark(head + firstCharacterAfter(rest), true)
    else {
      const character = rest.toString('utf8', 0, length)
      visit(head + character, rest.subarray(length))
      mark(head + characterFrom((character.codePointAt(0) ?? 0) + 1), true)
    }

    mark(head + escapeOf(0), false)
    // Other ASCII bytes are never escaped.
    if (byte > 0 && byte < 0x80) return mark(head + escapeOf(0x80), true)
    // A whole plain character is never escaped either, so a key that escapes its first byte differs before its end.
    visit(head + escapeOf(byte), rest.subarray(1, length || rest.length))
    if (byte < 0xff) mark(head + escapeOf(byte + 1), true)
  }

  visit(prefix, bound)
  const end = afterPrefix(prefix)
  return edges.flatMap((from, index): Span[] => (index % 2 === 0 ? [[from, edges[index + 1] ?? end]] : []))
}

/** The first plain character that sorts after bytes that do not start with one. If there is none, the first escape. */
function firstCharacterAfter(bytes: Buffer): string {
  let [low, high] = [1, FIRST_ESCAPE]
  while (low < high) {
    const middle = (low + high) >> 1
    if (Buffer.from(characterFrom(middle)).compare(bytes) < 0) low = middle + 1
    else high = middle
  }
  return characterFrom(low)
}
