import { escapeOf, FIRST_ESCAPE, plainLength } from './keys.ts'
import { afterPrefix, characterFrom, fitsKey, type Span } from './spans.ts'

// etcd and Decree sort some keys differently. etcd compares raw bytes. Decree stores NUL bytes and invalid UTF-8 as
// escape characters, which sort after all plain (unescaped) characters; see keys.ts. For example, "a\0" comes before
// "ab" in etcd, but after it in Decree.
//
// A single etcd range can therefore cover several separate ranges of stored keys, called spans. This module finds them.

/**
 * Returns the spans for all keys that start with `prefix` and are >= `prefix + bound` in etcd's sort order. Each byte
 * of `bound` adds at most two spans.
 */
export function spansFrom(prefix: string, bound: Buffer): readonly Span[] {
  /** The span boundaries. Even indexes hold start keys, and odd indexes hold end keys. */
  const edges: string[] = []

  /**
   * Opens a span at `key` if `isIncluded` is true, and otherwise closes the current span there. Calls must be made in
   * ascending key order, as Decree sorts keys.
   */
  const mark = (key: string, isIncluded: boolean): void => {
    if (isIncluded === (edges.length % 2 === 1) || !fitsKey(key)) return
    if (edges.at(-1) === key) edges.pop()
    else edges.push(key)
  }

  /** Adds spans for the keys with prefix `head` that sort at or after `head + rest` in etcd's order. */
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
    // In etcd, the bytes 0x80 to 0xFF sort after all ASCII bytes. If `byte` is ASCII, include the keys in which `head`
    // is followed by an escaped byte in that range.
    if (byte > 0 && byte < 0x80) return mark(head + escapeOf(0x80), true)
    // Also visit the keys in which `head` is followed by the escaped form of `byte`.
    //
    // If `rest` starts with a valid character, we can truncate `rest` after that character. Valid characters are stored
    // unescaped, so none of these keys can match all of the character's bytes. A comparison with `rest` therefore never
    // reaches the later bytes.
    visit(head + escapeOf(byte), rest.subarray(1, length || rest.length))
    if (byte < 0xff) mark(head + escapeOf(byte + 1), true)
  }

  visit(prefix, bound)
  const end = afterPrefix(prefix)
  return edges.flatMap((from, index): Span[] => (index % 2 === 0 ? [[from, edges[index + 1] ?? end]] : []))
}

/**
 * Returns the smallest unescaped character whose UTF-8 encoding sorts after `bytes`. If there is none, returns the
 * character with code point `FIRST_ESCAPE`. `bytes` must start with a byte that needs escaping, such as NUL.
 */
function firstCharacterAfter(bytes: Buffer): string {
  let low = 1
  let high = FIRST_ESCAPE
  while (low < high) {
    const middle = (low + high) >> 1
    if (Buffer.from(characterFrom(middle)).compare(bytes) < 0) low = middle + 1
    else high = middle
  }
  return characterFrom(low)
}
