import { escapeOf, FIRST_ESCAPE, plainLength } from './keys.ts'
import { afterPrefix, characterFrom, fitsKey, type Span } from './spans.ts'

// etcd sorts keys by their bytes. Decree stores zero bytes and invalid UTF-8 as escape characters, which sort after all
// plain (unescaped) characters; see keys.ts. The two orders can disagree about a key and a range bound only if there is
// an escape at the first position where the key and the bound differ. Walking the bound one character at a time finds
// all such positions.

/**
 * Returns the spans of stored keys that start with `prefix` and whose remaining bytes sort at or after `bound`. There
 * are up to two spans for each byte of the bound.
 */
export function spansFrom(prefix: string, bound: Buffer): readonly Span[] {
  /** The span boundaries. Even indexes hold start keys, and odd indexes hold end keys. */
  const edges: string[] = []

  /** Records whether the keys from `key` onwards are included. Must be called in the order of the stored keys. */
  const mark = (key: string, isIncluded: boolean): void => {
    if (isIncluded === (edges.length % 2 === 1) || !fitsKey(key)) return
    if (edges.at(-1) === key) edges.pop()
    else edges.push(key)
  }

  /**
   * Marks the keys that start with `head` as included or excluded, by comparing their remaining bytes with `rest`, the
   * remainder of the bound.
   */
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
    // Nonzero ASCII bytes are never escaped. If the bound has such a byte here, every escaped byte except zero is at
    // least 0x80 and sorts after it.
    if (byte > 0 && byte < 0x80) return mark(head + escapeOf(0x80), true)
    // Handle the keys that contain the bound's next byte in escaped form. If that byte starts a plain character in the
    // bound, compare only to the end of that character. The key must differ by then, because a complete plain character
    // is never escaped.
    visit(head + escapeOf(byte), rest.subarray(1, length || rest.length))
    if (byte < 0xff) mark(head + escapeOf(byte + 1), true)
  }

  visit(prefix, bound)
  const end = afterPrefix(prefix)
  return edges.flatMap((from, index): Span[] => (index % 2 === 0 ? [[from, edges[index + 1] ?? end]] : []))
}

/**
 * Returns the first plain (unescaped) character that sorts after `bytes`, or the first escape character if there is
 * none. `bytes` must not start with a plain character.
 */
function firstCharacterAfter(bytes: Buffer): string {
  let [low, high] = [1, FIRST_ESCAPE]
  while (low < high) {
    const middle = (low + high) >> 1
    if (Buffer.from(characterFrom(middle)).compare(bytes) < 0) low = middle + 1
    else high = middle
  }
  return characterFrom(low)
}
