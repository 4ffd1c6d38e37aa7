import { ChangedRecord } from './changed-record.ts'
import { costs, limits } from './limits.ts'
import { Encoded, Lazy, type Value } from './value.ts'
import { isEmpty, isList, isMap, type Spend } from './value-operations.ts'

/**
 * Returns an upper bound on a value's encoded size in bytes. For lists and maps that are already encoded, the actual
 * size is used. Returns Infinity if the value is nested deeper than `valueNestingMax`.
 *
 * Counting stops once the size exceeds `bytesMax`, because a value that references the same element many times can be
 * small in memory but huge when encoded. The default `bytesMax` is above every value size limit.
 */
export function valueBytes(value: Value, bytesMax: number = limits.resultBytesMax): number {
  return addValueBytes(0, value, 0, bytesMax, false)
}

/**
 * Like `valueBytes`, but measures encoded lists and maps as if they were decoded. We check the size limit against this
 * larger estimate, so that decoding a value cannot push it over the limit.
 */
export function decodedBytes(value: Value, bytesMax: number): number {
  return addValueBytes(0, value, 0, bytesMax, true)
}

/**
 * The maximum ratio of `decodedBytes` to `valueBytes`. The two differ because `decodedBytes` assumes the longest
 * encoding of every field. For example, it counts 29 bytes for the map entry `"": 1`, whose actual size is 6 bytes.
 */
export const DECODED_RATIO_MAX = 5

/**
 * Returns `bytes` plus the size of `value`.
 *
 * Keep the list and map loops in separate functions. V8 deoptimizes this function whenever it sees a new type of value,
 * so a long loop here would be left running unoptimized.
 */
function addValueBytes(bytes: number, value: Value, depth: number, bytesMax: number, asDecoded: boolean): number {
  if (value === null) return bytes + 2
  switch (typeof value) {
    case 'boolean':
      return bytes + 2
    case 'number':
      return bytes + 9
    case 'bigint':
      return bytes + 11
    case 'string':
      return bytes + FIELD_BYTES + textBytes(value)
    default:
      if (value instanceof Encoded) {
        if (!value.fitsAt(depth)) return Number.POSITIVE_INFINITY
        return bytes + (asDecoded ? value.decodedBytes() : value.byteLength)
      }
      if (value instanceof Lazy) {
        return value instanceof ChangedRecord && !asDecoded && value.isCopyableAt(depth)
          ? addRecordBytes(bytes + FIELD_BYTES, value, depth + 1, bytesMax)
          : addValueBytes(bytes, value.open(), depth, bytesMax, asDecoded)
      }
      if (value instanceof Uint8Array) return bytes + FIELD_BYTES + value.byteLength
      if (depth >= limits.valueNestingMax && !isEmpty(value)) return Number.POSITIVE_INFINITY
      if (isList(value)) return addListBytes(bytes + FIELD_BYTES, value, depth + 1, bytesMax, asDecoded)
      // We measure parameters before validating them, so `value` may be any object. Count an invalid one as empty.
      return isMap(value) ? addMapBytes(bytes + FIELD_BYTES, value, depth + 1, bytesMax, asDecoded) : bytes
  }
}

function addListBytes(
  before: number,
  list: readonly Value[],
  depth: number,
  bytesMax: number,
  asDecoded: boolean,
): number {
  let bytes = before
  for (let index = 0; index < list.length && bytes <= bytesMax; index++) {
    bytes = addValueBytes(bytes + FIELD_BYTES, list[index] ?? null, depth, bytesMax, asDecoded)
  }
  return bytes
}

function addMapBytes(
  before: number,
  map: ReadonlyMap<string, Value>,
  depth: number,
  bytesMax: number,
  asDecoded: boolean,
): number {
  let bytes = before
  for (const [key, item] of map) {
    bytes = addValueBytes(bytes + 3 * FIELD_BYTES + textBytes(key), item, depth, bytesMax, asDecoded)
    if (bytes > bytesMax) break
  }
  return bytes
}

function addRecordBytes(before: number, record: ChangedRecord, depth: number, bytesMax: number): number {
  const { base, names } = record
  let bytes = before
  for (let position = 0; position < names.length && bytes <= bytesMax; position++) {
    const origin = record.originOf(position)
    if (origin >= 0) bytes += base.offsetOf(origin + 1) - base.offsetOf(origin)
    else
      bytes = addValueBytes(
        bytes + 3 * FIELD_BYTES + textBytes(names[position] ?? ''),
        record.valueAt(position),
        depth,
        bytesMax,
        false,
      )
  }
  return bytes
}

/** The length in UTF-8. For a short name, a loop is faster than the native call. */
function textBytes(text: string): number {
  if (text.length > 16) return Buffer.byteLength(text)
  for (let unit = 0; unit < text.length; unit++) if (text.charCodeAt(unit) >= 0x80) return Buffer.byteLength(text)
  return text.length
}

/**
 * Charges the cost of reading `value` to the program's work budget. Callers must use the returned value in place of
 * `value`, so that the cost of any later decoding is counted too.
 */
export function spendRead(value: Value, spend: Spend): Value {
  if (!(value instanceof Encoded)) {
    const bytes =
      valueBytes(value) * (value instanceof Lazy || isList(value) || isMap(value) ? 1 + costs.openedWeight : 1)
    if (bytes >= costs.bytesReadPerUnit) spend(Math.floor(bytes / costs.bytesReadPerUnit))
    return value
  }
  // Charges are rounded down to whole units, so decoding a small list or map would be free. To prevent that, carry the
  // remainder over to the next charge.
  let unpaidBytes = payForReading(value.byteLength, spend)
  return value.metered((bytes) => {
    unpaidBytes = payForReading(unpaidBytes + bytes * costs.openedWeight, spend)
  })
}

/** Returns the remainder. */
function payForReading(bytes: number, spend: Spend): number {
  if (bytes < costs.bytesReadPerUnit) return bytes
  const units = Math.floor(bytes / costs.bytesReadPerUnit)
  spend(units)
  return bytes - units * costs.bytesReadPerUnit
}

/** The maximum combined size of a protobuf field's tag and length prefix. */
export const FIELD_BYTES = 6
