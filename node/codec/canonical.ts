import { isUtf8 } from 'node:buffer'
import { limits } from '../../lang/limits.ts'
import { FIELD_BYTES } from '../../lang/size.ts'
import { ValueListTag, ValueMapTag, ValuePairTag, ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'

// Protocol Buffers allow many encodings of the same value. The canonical one is what `writeValue` produces: no unknown
// or duplicate fields, the shortest varints, valid UTF-8, no negative zero, and maps in key order. Nodes store only
// canonical values, so replicas with equal values have equal rows. The functions here inspect encoded values without
// allocating.

/**
 * Validates an encoded `decree.v1.Value`, and returns its decoded size (see `decodedBytes`). Returns NaN if the
 * encoding is malformed or not canonical, or if the value exceeds the nesting limit or the element limit.
 */
export function canonicalSize(bytes: Uint8Array): number {
  return sizeOfValue(bytes, 0, bytes.length, 0)
}

function sizeOfValue(bytes: Uint8Array, start: number, end: number, depth: number): number {
  const tag = bytes[start]
  const at = start + 1
  switch (tag) {
    case ValueTag.null:
      return end === at + 1 && bytes[at] === 1 ? 2 : Number.NaN
    case ValueTag.bool:
      return end === at + 1 && (bytes[at] === 0 || bytes[at] === 1) ? 2 : Number.NaN
    case ValueTag.int:
      return isVarint(bytes, at, end) ? 11 : Number.NaN
    case ValueTag.float:
      return end === at + 8 && isFloat(bytes, at) ? 9 : Number.NaN
    default:
  }
  const length = lengthAt(bytes, at)
  const from = at + varintBytes(length)
  if (length < 0 || from + length !== end) return Number.NaN
  if (tag === ValueTag.string) return isText(bytes, from, end) ? FIELD_BYTES + length : Number.NaN
  if (tag === ValueTag.bytes) return FIELD_BYTES + length
  if (length > 0 && depth >= limits.valueNestingMax) return Number.NaN
  if (tag === ValueTag.list) return sizeOfList(bytes, from, end, depth + 1)
  return tag === ValueTag.map ? sizeOfMap(bytes, from, end, depth + 1) : Number.NaN
}

function sizeOfList(bytes: Uint8Array, start: number, end: number, depth: number): number {
  let size = FIELD_BYTES
  for (let at = start, count = 1; at < end; count++) {
    const length = lengthAt(bytes, at + 1)
    const from = at + 1 + varintBytes(length)
    if (bytes[at] !== ValueListTag.items || length <= 0 || from + length > end || count > limits.elementsMax)
      return Number.NaN
    at = from + length
    size += FIELD_BYTES + sizeOfValue(bytes, from, at, depth)
  }
  return size
}

function sizeOfMap(bytes: Uint8Array, start: number, end: number, depth: number): number {
  let size = FIELD_BYTES
  let previousKey = 0
  let previousLength = 0
  for (let at = start, count = 1; at < end; count++) {
    const pairLength = lengthAt(bytes, at + 1)
    if (bytes[at] !== ValueMapTag.pairs || pairLength <= 0 || count > limits.elementsMax) return Number.NaN
    at += 1 + varintBytes(pairLength)
    const pairEnd = at + pairLength
    if (pairEnd > end) return Number.NaN

    // The key field is omitted if the key is empty.
    const hasKey = bytes[at] === ValuePairTag.key
    const keyLength = hasKey ? lengthAt(bytes, at + 1) : 0
    const key = hasKey ? at + 1 + varintBytes(keyLength) : at
    at = key + keyLength
    if ((hasKey && keyLength <= 0) || at >= pairEnd || !isText(bytes, key, at)) return Number.NaN
    if (count > 1 && !isBefore(bytes, previousKey, previousLength, key, keyLength)) return Number.NaN
    previousKey = key
    previousLength = keyLength

    const length = lengthAt(bytes, at + 1)
    const from = at + 1 + varintBytes(length)
    if (bytes[at] !== ValuePairTag.value || length <= 0 || from + length !== pairEnd) return Number.NaN
    size += 3 * FIELD_BYTES + keyLength + sizeOfValue(bytes, from, pairEnd, depth)
    at = pairEnd
  }
  return size
}

/** Whether the nesting depth of a canonical value exceeds `levels`. Empty lists and maps do not add to the depth. */
export function isDeeperThan(levels: number, bytes: Uint8Array, start = 0, end = bytes.length): boolean {
  const tag = bytes[start]
  if ((tag !== ValueTag.list && tag !== ValueTag.map) || end - start <= (levels + 1) * LEVEL_BYTES_MIN) return false
  if (levels <= 0) return true
  for (let at = contentOf(bytes, start); at < end; at = endOf(bytes, at)) {
    let item = at
    if (tag === ValueTag.map) item = contentOf(bytes, item)
    if (tag === ValueTag.map && bytes[item] === ValuePairTag.key) item = endOf(bytes, item)
    if (isDeeperThan(levels - 1, bytes, contentOf(bytes, item), endOf(bytes, item))) return true
  }
  return false
}

/**
 * Each level of nesting adds at least this many bytes: a tag and a length for the container, and another tag and length
 * for its element.
 */
const LEVEL_BYTES_MIN = 4

/** Given the offset `at` of a length-delimited field's tag, returns the offset where the field's content starts. */
export function contentOf(bytes: Uint8Array, at: number): number {
  return (bytes[at + 1] ?? 0) < 0x80 ? at + 2 : at + 1 + varintBytes(lengthAt(bytes, at + 1))
}

/** Given the offset `at` of a length-delimited field's tag, returns the offset just past the end of the field. */
export function endOf(bytes: Uint8Array, at: number): number {
  const first = bytes[at + 1] ?? 0
  return first < 0x80 ? at + 2 + first : contentOf(bytes, at) + lengthAt(bytes, at + 1)
}

/** Reads a varint length. Returns -1 if it exceeds 28 bits or is not minimally encoded. */
function lengthAt(bytes: Uint8Array, at: number): number {
  const first = bytes[at] ?? 0
  if (first < 0x80) return first
  let length = first & 0x7f
  for (let index = 1; index < 4; index++) {
    const byte = bytes[at + index] ?? 0
    length |= (byte & 0x7f) << (7 * index)
    if (byte < 0x80) return byte === 0 ? -1 : length
  }
  return -1
}

function varintBytes(length: number): number {
  return length < 2 ** 7 ? 1 : length < 2 ** 14 ? 2 : length < 2 ** 21 ? 3 : 4
}

/** Whether the range is exactly one varint of up to 64 bits, in its shortest form. */
function isVarint(bytes: Uint8Array, start: number, end: number): boolean {
  const length = end - start
  if (length < 1 || length > 10) return false
  for (let at = start; at < end - 1; at++) if ((bytes[at] ?? 0) < 0x80) return false
  const last = bytes[end - 1] ?? 0
  return last < (length === 10 ? 2 : 0x80) && (last > 0 || length === 1)
}

/** Whether the eight bytes are a finite double other than negative zero. */
function isFloat(bytes: Uint8Array, at: number): boolean {
  const high = ((bytes[at + 7] ?? 0) << 8) | (bytes[at + 6] ?? 0)
  if (high !== 0x8000) return (high & 0x7ff0) !== 0x7ff0
  for (let index = 0; index < 6; index++) if (bytes[at + index] !== 0) return true
  return false
}

function isText(bytes: Uint8Array, start: number, end: number): boolean {
  let at = start
  // For short ASCII text, a loop is faster than calling native code.
  if (end - start <= 128) while (at < end && (bytes[at] ?? 0) < 0x80) at++
  return at === end || isUtf8(bytes.subarray(at, end))
}

/** Whether the first key sorts before the second. Comparing UTF-8 bytes is equivalent to comparing code points. */
function isBefore(
  bytes: Uint8Array,
  first: number,
  firstLength: number,
  second: number,
  secondLength: number,
): boolean {
  for (let index = 0; index < firstLength && index < secondLength; index++) {
    const difference = (bytes[first + index] ?? 0) - (bytes[second + index] ?? 0)
    if (difference !== 0) return difference < 0
  }
  return firstLength < secondLength
}
