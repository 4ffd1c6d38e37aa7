import { FIELD_BYTES } from '../../lang/size.ts'
import type { Container, Value } from '../../lang/value.ts'
import { ValuePairTag, ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'
import { decodeKey, decodeString } from '../../proto/wire/wire-text.ts'
import { contentOf, endOf } from './canonical.ts'
import { copyOf, NO_ITEMS, NO_PAIRS } from './value-reader.ts'

export interface Parent {
  /** Returns a placeholder for a non-empty list or map, so that the given byte range can be decoded later. */
  nested(start: number, end: number): Value
}

/**
 * Decodes a list or map, but leaves any lists and maps inside it encoded.
 *
 * The bytes must be in canonical form (see canonical.ts). This reader does not validate them, so it is several times
 * faster than `ValueReader`. Damaged bytes cause an Error or a wrong value, but never an endless loop.
 */
export class LevelReader {
  /** The decoded size of the list or map, excluding any lists and maps inside it. See `decodedBytes`. */
  size = FIELD_BYTES
  readonly #source: Buffer
  readonly #parent: Parent

  constructor(source: Buffer, parent: Parent) {
    this.#source = source
    this.#parent = parent
  }

  read(start: number, end: number): Container {
    const from = contentOf(this.#source, start)
    return this.#source[start] === ValueTag.list ? this.#list(from, end) : this.#map(from, end)
  }

  #list(start: number, end: number): Container {
    const items: Value[] = []
    for (let at = start; at < end; at = endOf(this.#source, at)) items.push(this.value(at, end))
    this.size += items.length * FIELD_BYTES
    return items
  }

  #map(start: number, end: number): Container {
    const source = this.#source
    const map = new Map<string, Value>()
    for (let pair = start; pair < end; pair = endOf(source, pair)) {
      const first = contentOf(source, pair)
      // The key field is omitted if the key is empty.
      const field = source[first] === ValuePairTag.key ? endOf(source, first) : first
      const key = field === first ? first : contentOf(source, first)
      this.size += field - key
      map.set(decodeKey(source, key, field), this.value(field, end))
    }
    this.size += map.size * 3 * FIELD_BYTES
    return map
  }

  /**
   * Decodes one list item or map value. Its protobuf field starts at offset `field` and must not extend past `limit`.
   */
  value(field: number, limit: number): Value {
    const source = this.#source
    const start = contentOf(source, field)
    const end = endOf(source, field)
    if (end <= start || end > limit) throw new Error('a stored value is malformed')
    switch (source[start]) {
      case ValueTag.null:
        this.size += 2
        return null
      case ValueTag.bool:
        this.size += 2
        return source[start + 1] === 1
      case ValueTag.int:
        this.size += 11
        return decodeZigzag(source, start + 1, end)
      case ValueTag.float:
        if (end - start !== 9) throw new Error('a stored value is malformed')
        this.size += 9
        return source.readDoubleLE(start + 1)
      case ValueTag.string:
        this.size += FIELD_BYTES + end - contentOf(source, start)
        return decodeString(source, contentOf(source, start), end)
      case ValueTag.bytes:
        this.size += FIELD_BYTES + end - contentOf(source, start)
        return copyOf(source.subarray(contentOf(source, start), end))
      case ValueTag.list:
        return end - start > 2 ? this.#parent.nested(start, end) : NO_ITEMS
      case ValueTag.map:
        return end - start > 2 ? this.#parent.nested(start, end) : NO_PAIRS
      default:
        throw new Error('a stored value has no kind')
    }
  }
}

/** Decodes a zigzag varint. Varints of up to seven bytes take a fast path that avoids bigint arithmetic. */
function decodeZigzag(source: Buffer, start: number, end: number): bigint {
  if (end - start <= 4) {
    let zigzag = 0
    for (let at = end - 1; at >= start; at--) zigzag = (zigzag << 7) | ((source[at] ?? 0) & 0x7f)
    return BigInt((zigzag >> 1) ^ -(zigzag & 1))
  }
  if (end - start <= 7) {
    let zigzag = 0
    for (let at = end - 1; at >= start; at--) zigzag = zigzag * 0x80 + ((source[at] ?? 0) & 0x7f)
    return BigInt(((source[start] ?? 0) & 1) === 0 ? zigzag / 2 : -(zigzag + 1) / 2)
  }
  let zigzag = 0n
  for (let at = Math.min(end, start + 10) - 1; at >= start; at--)
    zigzag = (zigzag << 7n) | BigInt((source[at] ?? 0) & 0x7f)
  return (zigzag >> 1n) ^ -(zigzag & 1n)
}
