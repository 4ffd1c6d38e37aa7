import { ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'
import { decodeKey } from '../../proto/wire/wire-text.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { ValueReader } from './reader.ts'

/**
 * Describes where a value contains floats:
 * - `true`: the value itself is a float.
 * - `undefined`: the value contains no floats.
 * - A `ReadonlyMap`: the value is a container. The map describes each element that contains floats, by index or key.
 */
export type Floats = true | undefined | ReadonlyMap<number | string, Floats>

/** Finds the floats in a value. Throws `protocol_error` if the value is invalid. */
export function findFloats(wire: WireValue): Floats {
  return find(new ValueReader(wire), 0)
}

function find(reader: ValueReader, depth: number): Floats {
  const kind = reader.kind(depth)
  if (kind === ValueTag.float) return true
  if (kind !== ValueTag.list && kind !== ValueTag.map) return undefined
  let found: Map<number | string, Floats> | undefined
  const { start, end } = reader
  for (let at = reader.item(start, end), index = 0; at > 0; at = reader.item(at, end), index++) {
    if (kind === ValueTag.map) reader.pair()
    const { keyStart, keyEnd } = reader
    const floats = find(reader, depth + 1)
    if (floats === undefined) continue
    found ??= new Map()
    found.set(kind === ValueTag.map ? decodeKey(reader.bytes, keyStart, keyEnd) : index, floats)
  }
  return found
}
