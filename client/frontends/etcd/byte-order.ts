import { escapeOf, FIRST_ESCAPE, plainLength } from './keys.ts'
import { afterPrefix, characterFrom, fitsKey, type Span } from './spans.ts'

// Translates etcd range bounds to spans of stored keys. The two systems sort keys differently. etcd compares raw bytes.
// Decree replaces NUL bytes and invalid UTF-8 with escape characters, which sort after all plain (unescaped)
// characters; see keys.ts. For example, "a\0" sorts before "ab" in etcd, but after "ab" in Decree.
//
// The two orders disagree only when a comparison is decided by an escaped byte. The code therefore walks the bound one
// character at a time, and handles the possible escapes at each position.

/**
 * Returns the spans of stored keys that sort at or after `prefix + bound` in byte order. Only keys that start with
 * `prefix` are included. There are up to two spans for each byte of the bound.
 */
export function spansFrom(prefix: string, bound: Buffer): readonly Span[] {
  /** The span boundaries. Even indexes hold start keys, and odd indexes hold end keys. */
  const edges: string[] = []

  /**
   * Records whether the keys from `key` onwards belong in the result. Calls must be made in ascending order of stored
   * key.
   */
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
    // Bytes 0x01 to 0x7F are never escaped. If `byte` is in that range, the escaped bytes 0x80 to 0xFF are all greater
    // than `byte`, so include them all.
    if (byte > 0 && byte < 0x80) return mark(head + escapeOf(0x80), true)
    // Visit the keys in which `byte` itself is escaped. If `byte` starts a valid character in the bound, that character
    // alone decides the comparison, so the rest of the bound can be dropped.
    //
    // For example, take the bound "éx" (C3 A9 78). In a stored key, an escaped C3 is never followed by A9, because that
    // pair is stored as a plain "é". The comparison therefore never reaches the "x".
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
