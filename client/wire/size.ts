import { ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { ValueReader } from './reader.ts'

/**
 * Estimates a value's size as the server counts it when enforcing limits. The estimate errs on the high side. It
 * includes a fixed overhead per element, so it can be several times the encoded length.
 */
export function countedBytes(wire: WireValue | undefined): number {
  return wire === undefined ? SCALAR_BYTES : count(new ValueReader(wire), 0)
}

function count(reader: ValueReader, depth: number): number {
  const kind = reader.kind(depth)
  if (kind === ValueTag.string || kind === ValueTag.bytes) return HEADER_BYTES + reader.end - reader.start
  if (kind !== ValueTag.list && kind !== ValueTag.map) return SCALAR_BYTES
  let bytes = HEADER_BYTES
  const { start, end } = reader
  for (let at = reader.item(start, end); at > 0; at = reader.item(at, end)) {
    if (kind === ValueTag.map) reader.pair()
    bytes += kind === ValueTag.map ? PAIR_BYTES + reader.keyEnd - reader.keyStart : ITEM_BYTES
    bytes += count(reader, depth + 1)
  }
  return bytes
}

/** Whether any part of the value is nested more than `levels` deep. */
export function isDeeperThan(levels: number, wire: WireValue): boolean {
  return hasPartBelow(levels, new ValueReader(wire), 0)
}

function hasPartBelow(levels: number, reader: ValueReader, depth: number): boolean {
  if (depth > levels) return true
  const kind = reader.kind(depth)
  if (kind !== ValueTag.list && kind !== ValueTag.map) return false
  const { start, end } = reader
  // Each nesting level takes at least four bytes, so skip any list or map that is too short to exceed the depth limit.
  if (end - start < 4 * (levels - depth)) return false
  for (let at = reader.item(start, end); at > 0; at = reader.item(at, end)) {
    if (kind === ValueTag.map) reader.pair()
    if (hasPartBelow(levels, reader, depth + 1)) return true
  }
  return false
}

const SCALAR_BYTES = 12
const HEADER_BYTES = 10
const ITEM_BYTES = 6
const PAIR_BYTES = 18
