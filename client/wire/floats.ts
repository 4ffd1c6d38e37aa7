import { ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'
import { decodeKey } from '../../proto/wire/wire-text.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { ValueReader } from './reader.ts'

/**
 * The positions of the floats in a value: true if the value is itself a float, undefined if it contains none, and
 * otherwise a map of the list indexes or map keys that lead to floats.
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
