import type { Entry } from '../../proto/gen/decree/v1/store.ts'
import { ValueListTag, ValueMapTag, ValuePairTag, ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'
import { decodeKey, decodeString } from '../../proto/wire/wire-text.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { type Kind, ValueReader } from './reader.ts'
import { writeValue } from './writer.ts'

// Helpers that build and unpack encoded values without decoding list or map elements. The `as…` functions return
// undefined if the value is absent or has a different type, and throw `protocol_error` if it is malformed. The byte
// arrays and elements that they return share memory with the input.

/** An entry of a map. */
export interface Pair {
  readonly key: string
  readonly value: WireValue
}

export const NULL_VALUE: WireValue = Buffer.from([ValueTag.null, 1])

/** Builds an encoded list from items that are already encoded. */
export function listValue(items: readonly WireValue[]): WireValue {
  return writeValue((writer) => {
    const list = writer.open(ValueTag.list)
    for (const item of items) writer.field(ValueListTag.items, item)
    writer.close(list)
  })
}

/** Builds an encoded map from values that are already encoded. The keys are written in the given order. */
export function mapValue(entries: readonly Entry[]): WireValue {
  return writeValue((writer) => {
    const map = writer.open(ValueTag.map)
    for (const { key, value } of entries) {
      const pair = writer.open(ValueMapTag.pairs)
      if (key !== '') writer.string(ValuePairTag.key, key.toWellFormed())
      if (value !== undefined) writer.field(ValuePairTag.value, value)
      writer.close(pair)
    }
    writer.close(map)
  })
}

export function isNull(wire: WireValue | undefined): boolean {
  return contentsOf(wire, ValueTag.null) !== undefined
}

export function isMap(wire: WireValue | undefined): boolean {
  return contentsOf(wire, ValueTag.map) !== undefined
}

export function asBool(wire: WireValue | undefined): boolean | undefined {
  return contentsOf(wire, ValueTag.bool)?.bool()
}

export function asInt(wire: WireValue | undefined): bigint | undefined {
  const reader = contentsOf(wire, ValueTag.int)
  return reader && BigInt(reader.int())
}

export function asString(wire: WireValue | undefined): string | undefined {
  const reader = contentsOf(wire, ValueTag.string)
  return reader && decodeString(reader.bytes, reader.start, reader.end)
}

export function asBytes(wire: WireValue | undefined): Buffer | undefined {
  return contentsOf(wire, ValueTag.bytes)?.view()
}

export function asList(wire: WireValue | undefined): WireValue[] | undefined {
  const reader = contentsOf(wire, ValueTag.list)
  return reader && mapItems(reader, () => reader.view())
}

export function asPairs(wire: WireValue | undefined): Pair[] | undefined {
  const reader = contentsOf(wire, ValueTag.map)
  if (reader === undefined) return undefined
  return mapItems(reader, () => {
    reader.pair()
    return { key: decodeKey(reader.bytes, reader.keyStart, reader.keyEnd), value: reader.view() }
  })
}

function contentsOf(wire: WireValue | undefined, kind: Kind): ValueReader | undefined {
  if (wire === undefined) return undefined
  const reader = new ValueReader(wire)
  return reader.kind() === kind ? reader : undefined
}

function mapItems<T>(reader: ValueReader, read: () => T): T[] {
  const items: T[] = []
  const { start, end } = reader
  for (let at = reader.item(start, end); at > 0; at = reader.item(at, end)) items.push(read())
  return items
}
