import { FLOAT, LIST, MAP } from '../../proto/value-tags.ts'
import type { WireValue } from '../../proto/wire-value.ts'
import { ValueReader } from './reader.ts'
import { decodeKey } from './text.ts'

/**
 * Where a value has floats. True: the value is a float. Undefined: it contains none. A map has the indexes of a list, or
 * the keys of a map, that lead to floats.
 */
export type Floats = true | undefined | ReadonlyMap<number | string, Floats>

/** Finds the floats in a value. Throws `protocol_error` if the value is invalid. */
export function findFloats(wire: WireValue): Floats {
  return find(new ValueReader(wire), 0)
}

function find(reader: ValueReader, depth: number): Floats {
  const kind = reader.kind(depth)
  if (kind === FLOAT) return true
  if (kind !== LIST && kind !== MAP) return undefined
  let found: Map<number | string, Floats> | undefined
  reader.forEachItem((index) => {
    if (kind === MAP) reader.pair()
    const { keyStart, keyEnd } = reader
    const floats = find(reader, depth + 1)
    if (floats === undefined) return
    found ??= new Map()
    found.set(kind === MAP ? decodeKey(reader.bytes, keyStart, keyEnd) : index, floats)
  })
  return found
}
