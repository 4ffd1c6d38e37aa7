import { escapeOf, FIRST_ESCAPE, plainLength } from './keys.ts'
import { afterPrefix, characterFrom, fitsKey, type Span } from './spans.ts'

// Translates etcd range bounds to spans of stored keys. This is needed because the two systems sort keys differently.
// etcd sorts by raw bytes. Decree stores zero bytes and invalid UTF-8 as escape characters, which sort after all plain
// (unescaped) characters; see keys.ts.
//
// The difference matters only if a key first differs from the bound at an escaped byte. The code therefore walks the
// bound one character at a time, and handles the possible escapes at each position.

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
    // Only zero and bytes from 0x80 upwards are ever escaped. If the bound's next byte lies between the two, include
    // all escapes from 0x80 upwards, because those bytes sort after it.
    if (byte > 0 && byte < 0x80) return mark(head + escapeOf(0x80), true)
    // Visit the keys that have the bound's next byte in escaped form. Suppose the bound continues with "é" (C3 A9). A
    // key with an escaped C3 cannot continue with A9, because the pair would have been stored as a plain "é". The key
    // therefore differs from the bound within this character, and the rest of the bound is irrelevant.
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
