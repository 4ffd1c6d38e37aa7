import type { Entry } from '../../proto/gen/decree/v1/store.ts'
import { BOOL, BYTES, INT, ITEM, KEY, LIST, MAP, NULL, STRING, VALUE } from '../../proto/value-tags.ts'
import type { WireValue } from '../../proto/wire-value.ts'
import { type Kind, ValueReader } from './reader.ts'
import { decodeKey, decodeString } from './text.ts'
import { writeValue } from './writer.ts'

// Builds encoded values and takes them apart, without decoding the elements of lists and maps. The `as…` functions
// return undefined for an absent value or one of another kind, and throw `protocol_error` for an invalid value. Bytes
// and elements in their results are views of the value.

/** An entry of a map. */
export interface Pair {
  readonly key: string
  readonly value: WireValue
}

export const NULL_VALUE: WireValue = Buffer.from([NULL, 1])

/** Makes a list of encoded values. */
export function listValue(items: readonly WireValue[]): WireValue {
  return writeValue((writer) => {
    const list = writer.open(LIST)
    for (const item of items) writer.field(ITEM, item)
    writer.close(list)
  })
}

/** Makes a map of encoded values, with its keys in the given order. */
export function mapValue(entries: readonly Entry[]): WireValue {
  return writeValue((writer) => {
    const map = writer.open(MAP)
    for (const { key, value } of entries) {
      const pair = writer.open(ITEM)
      if (key !== '') writer.string(KEY, key.toWellFormed())
      if (value !== undefined) writer.field(VALUE, value)
      writer.close(pair)
    }
    writer.close(map)
  })
}

export function isNull(wire: WireValue | undefined): boolean {
  return contentsOf(wire, NULL) !== undefined
}

export function asBool(wire: WireValue | undefined): boolean | undefined {
  return contentsOf(wire, BOOL)?.bool()
}

export function asInt(wire: WireValue | undefined): bigint | undefined {
  const reader = contentsOf(wire, INT)
  return reader && BigInt(reader.int())
}

export function asString(wire: WireValue | undefined): string | undefined {
  const reader = contentsOf(wire, STRING)
  return reader && decodeString(reader.bytes, reader.start, reader.end)
}

export function asBytes(wire: WireValue | undefined): Buffer | undefined {
  return contentsOf(wire, BYTES)?.view()
}

export function asList(wire: WireValue | undefined): WireValue[] | undefined {
  const reader = contentsOf(wire, LIST)
  return reader && mapItems(reader, () => reader.view())
}

export function asPairs(wire: WireValue | undefined): Pair[] | undefined {
  const reader = contentsOf(wire, MAP)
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
  reader.forEachItem(() => items.push(read()))
  return items
}
