import { opened, type Value } from '../value.ts'
import { isList, isMap } from '../value-operations.ts'
import type { CallContext } from './builtin.ts'
import { BuiltinCall, define } from './call.ts'
import { characterCount, unitFromEnd, unitFromStart } from './characters.ts'
import { Search } from './search.ts'
import { weights } from './weights.ts'

const len = define(
  'len(x)',
  'string|bytes|list|map -> int',
  'how many characters, bytes, elements or entries x has',
  ([given = null], call) => {
    const x = opened(given)
    if (typeof x === 'string') {
      call.weigh(x.length)
      return BigInt(characterCount(x))
    }
    if (x instanceof Uint8Array) return BigInt(x.byteLength)
    if (isList(x)) return BigInt(x.length)
    if (isMap(x)) return BigInt(x.size)
    throw call.wrongType('x', 'a string, bytes, list or map', x, '[]')
  },
)

const contains = define(
  'contains(x, y)',
  'string|list|map, any -> *',
  'whether the string x contains y, the list x has an element equal to y, or the map x has the key y',
  ([x = null, y = null], call) => isContained(x, y, call),
)

const slice = define(
  'slice(x, from, to?)',
  'string|bytes|list, int -> *',
  'the part of a string, bytes or list between two indexes, excluding the second; negative indexes count from the end',
  ([given = null, from = null, to], call) => {
    const x = opened(given)
    const isSequence = typeof x === 'string' || x instanceof Uint8Array || isList(x)
    if (!isSequence) throw call.wrongType('x', 'a string, bytes or list', x, '[]')
    const first = call.int(from, 'from')
    const end = to === undefined ? undefined : call.int(to, 'to')
    if (typeof x === 'string') return sliceString(x, first, end, call)
    const start = offsetOf(first, x.length)
    const stop = end === undefined ? x.length : offsetOf(end, x.length)
    const length = Math.max(stop - start, 0)
    if (isList(x)) {
      call.buildElements(length, weights.element)
      return x.slice(start, stop)
    }
    // Copy the bytes, because a view would keep the whole buffer in memory.
    call.build(length)
    const part = new Uint8Array(length)
    part.set(x.subarray(start, start + length))
    return part
  },
)

const range = define(
  'range(from?, to)',
  'int -> [int]',
  'the ints from a start, which defaults to 0, up to but excluding an end',
  (args, call) => {
    const { from, length } = chargeRange(args, call)
    return Array.from({ length }, (_, index) => from + BigInt(index))
  },
)

function chargeRange([first = null, second]: readonly Value[], call: BuiltinCall) {
  const [from, to] =
    second === undefined ? [0n, call.int(first, 'to')] : [call.int(first, 'from'), call.int(second, 'to')]
  const length = to > from ? Number(to - from) : 0
  call.buildElements(length, weights.piece)
  return { from, to, length }
}

/** Like `range`, at the same price and with the same errors, but for a loop, which needs no list. */
export function countRange(args: readonly Value[], context: CallContext, at: number): Iterable<bigint> {
  const { from, to } = chargeRange(args, new BuiltinCall(range.signature, context, at))
  return count(from, to)
}

function* count(from: bigint, to: bigint): Iterable<bigint> {
  for (let value = from; value < to; value += 1n) yield value
}

export const sequences = [len, contains, slice, range]

/** Implements `contains(x, y)` and `y in x`. */
export function isContained(given: Value, y: Value, call: BuiltinCall): boolean {
  const x = opened(given)
  if (typeof x === 'string') return containsText(x, call.string(y, 'y'), call)
  if (isList(x)) return containsElement(x, y, call)
  if (isMap(x)) return x.has(call.mapKey(y, 'y'))
  throw call.wrongType('x', 'a string, list or map', x, '[]')
}

function containsText(text: string, pattern: string, call: BuiltinCall): boolean {
  if (pattern === '') return true
  if (pattern.length > text.length) return false
  call.weigh((text.length + pattern.length) * weights.searched)
  return Search.of(text, pattern).next(0) !== -1
}

function containsElement(list: readonly Value[], value: Value, call: BuiltinCall): boolean {
  const meter = call.meter()
  for (const element of list) {
    meter.add(weights.visit)
    if (call.equal(element, value)) return true
  }
  return false
}

/**
 * Slices a string by code point index. Each index is located by scanning from the start of the string, or from the end
 * if the index is negative.
 */
function sliceString(text: string, from: bigint, to: bigint | undefined, call: BuiltinCall): string {
  const start = unitOf(text, from, call)
  const stop = to === undefined ? text.length : unitOf(text, to, call)
  if (stop <= start) return ''
  call.build(stop - start)
  return text.slice(start, stop)
}

function unitOf(text: string, index: bigint, call: BuiltinCall): number {
  const count = distance(index, text.length)
  // Charge for the worst case of two UTF-16 code units per character.
  call.weigh(Math.min(count * 2, text.length))
  return index < 0n ? unitFromEnd(text, count) : unitFromStart(text, count)
}

function offsetOf(index: bigint, length: number): number {
  const count = distance(index, length)
  return index < 0n ? length - count : count
}

/** Returns the absolute value of `index`, capped at `length`. */
function distance(index: bigint, length: number): number {
  const count = index < 0n ? -index : index
  return count < BigInt(length) ? Number(count) : length
}
