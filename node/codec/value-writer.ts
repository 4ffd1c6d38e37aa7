import type { BinaryWriter } from '@bufbuild/protobuf/wire'
import { ChangedRecord } from '../../lang/changed-record.ts'
import { Encoded, type Value } from '../../lang/value.ts'
import { ValueListTag, ValueMapTag, ValuePairTag, ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'
import { checkDepth, checkFinite, inKeyOrder } from './values.ts'

// This encoder is written by hand because it runs for every transaction. The generated code needs an object for each
// nested message, and allocating those objects takes longer than the encoding itself. A test checks that the
// hand-written and generated code agree byte for byte.

/**
 * Writes the fields of a `decree.v1.Value`. Map keys are written in code point order.
 *
 * Throws an Error for values that the decoder cannot read back: non-finite floats, ints wider than 64 bits, and values
 * nested deeper than `limits.valueNestingMax`. After an error, the writer contains an incomplete message and must be
 * discarded.
 */
export function writeValue(writer: BinaryWriter, value: Value, depth = 0): void {
  checkDepth(depth)
  if (value === null) {
    writer.uint32(ValueTag.null).bool(true)
    return
  }
  switch (typeof value) {
    case 'string':
      writer.uint32(ValueTag.string).string(value)
      return
    case 'bigint':
      if (BigInt.asIntN(64, value) !== value) throw new Error(`an int beyond 64 bits: ${value}`)
      writer.uint32(ValueTag.int).sint64(value)
      return
    case 'boolean':
      writer.uint32(ValueTag.bool).bool(value)
      return
    case 'number':
      writer.uint32(ValueTag.float).double(checkFinite(value) + 0)
      return
    default:
      return writeObject(writer, value, depth)
  }
}

/** Writes a value as a field with the given tag. `depth` is the number of enclosing lists and maps. */
export function writeValueField(writer: BinaryWriter, tag: number, value: Value, depth = 0): void {
  writer.uint32(tag).fork()
  writeValue(writer, value, depth)
  writer.join()
}

/** Writes a key-value pair. Map entries, result entries and parameters all use this encoding. */
export function writeEntry(writer: BinaryWriter, key: string, value: Value, depth = 0): void {
  if (key !== '') writer.uint32(ValuePairTag.key).string(key)
  writeValueField(writer, ValuePairTag.value, value, depth)
}

function writeObject(writer: BinaryWriter, value: Value & object, depth: number): void {
  if (value instanceof Encoded) {
    if (!value.fitsAt(depth)) checkDepth(Number.POSITIVE_INFINITY)
    writer.raw(value.bytes)
    return
  }
  if (value instanceof Uint8Array) {
    writer.uint32(ValueTag.bytes).bytes(value)
    return
  }
  if (value instanceof ChangedRecord)
    return value.isCopyableAt(depth)
      ? writeChangedRecord(writer, value, depth)
      : writeObject(writer, value.open(), depth)
  if (value instanceof Map) {
    writer.uint32(ValueTag.map).fork()
    for (const [key, item] of inKeyOrder(value)) writePair(writer, key, item, depth)
    writer.join()
    return
  }
  writer.uint32(ValueTag.list).fork()
  for (const item of value as readonly Value[]) writeValueField(writer, ValueListTag.items, item, depth + 1)
  writer.join()
}

function writePair(writer: BinaryWriter, key: string, value: Value, depth: number): void {
  writer.uint32(ValueMapTag.pairs).fork()
  writeEntry(writer, key, value, depth + 1)
  writer.join()
}

/** Copies each run of unchanged fields. */
function writeChangedRecord(writer: BinaryWriter, record: ChangedRecord, depth: number): void {
  const { base, names } = record
  writer.uint32(ValueTag.map).fork()
  for (let position = 0; position < names.length; position++) {
    const first = record.originOf(position)
    if (first < 0) {
      writePair(writer, names[position] ?? '', record.valueAt(position), depth)
      continue
    }
    let end = first + 1
    for (; position + 1 < names.length && record.originOf(position + 1) === end; end++) position++
    writer.raw(base.bytesOf(first, end))
  }
  writer.join()
}
