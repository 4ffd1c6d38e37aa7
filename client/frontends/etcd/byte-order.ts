import { escapeOf, FIRST_ESCAPE, plainLength } from './keys.ts'
import { afterPrefix, characterFrom, fitsKey, type Span } from './spans.ts'

// etcd and Decree sort some keys differently. etcd compares raw bytes. Decree stores NUL bytes and invalid UTF-8 as
// escape characters, which sort after all plain (unescaped) characters; see keys.ts. For example, "a\0" comes before
// "ab" in etcd, but after it in Decree.
//
// A single etcd range can therefore cover several separate ranges of stored keys, called spans. This module finds them.

/**
 * Returns the spans of stored keys that sort at or after `prefix + bound` in byte order. Only keys that start with
 * `prefix` are included. There are up to two spans for each byte of the bound.
 */
export function spansFrom(prefix: string, bound: Buffer): readonly Span[] {
  /** The span boundaries. Even indexes hold start keys, and odd indexes hold end keys. */
  const edges: string[] = []

  /** Starts or stops including keys at `key`. Successive calls must pass stored keys in ascending order. */
  const mark = (key: string, isIncluded: boolean): void => {
    if (isIncluded === (edges.length % 2 === 1) || !fitsKey(key)) return
    if (edges.at(-1) === key) edges.pop()
    else edges.push(key)
  }

  /**
   * Decides which of the keys that start with `head` belong in the result. These keys match the bound so far, and
   * `rest` is the part of the bound that is still to be compared.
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
    // If `byte` is plain ASCII, it has no escaped form. The remaining escapes stand for 0x80 to 0xFF, so their keys all
    // sort after the bound.
    if (byte > 0 && byte < 0x80) return mark(head + escapeOf(0x80), true)
    // Next come the keys that have `byte` in escaped form. Such a key cannot match a whole valid character of the
    // bound, so ignore everything after that character.
    //
    // For example, take the bound "éx" (C3 A9 78). An escaped C3 is never followed by A9, because that pair would be
    // stored as a plain "é". So the comparison never reaches the "x".
    visit(head + escapeOf(byte), rest.subarray(1, length || rest.length))
    if (byte < 0xff) mark(head + escapeOf(byte + 1), true)
  }

  visit(prefix, bound)
  const end = afterPrefix(prefix)
  return edges.flatMap((from, index): Span[] => (index % 2 === 0 ? [[from, edges[index + 1] ?? end]] : []))
}

/**
 * Finds where `bytes` would sort among the plain (unescaped) characters, and returns the next character. After the last
 * plain character comes the first escape. `bytes` must start with a byte that needs escaping, such as NUL.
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
