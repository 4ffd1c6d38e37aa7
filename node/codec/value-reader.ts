import type { Value } from '../../lang/index.ts'
import { type Limit, limits } from '../../lang/limits.ts'
import { FIELD_BYTES } from '../../lang/size.ts'
import { compareKeys } from '../../lang/value-operations.ts'
import { ValueListTag, ValueMapTag, ValuePairTag, ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'
import type { WireReader } from '../../proto/wire/reader.ts'
import { checkFinite } from './values.ts'

type ParameterLimit = Extract<Limit, 'parametersBytesMax' | 'valueNestingMax' | 'elementsMax'>

/** Thrown when a value exceeds one of the language's limits. `asked` is the size or count at which reading stopped. */
export class BeyondLimit extends Error {
  override readonly name = 'BeyondLimit'
  readonly limit: ParameterLimit
  readonly asked: number

  constructor(limit: ParameterLimit, asked: number) {
    super(`${asked} or more is beyond ${limit}`)
    this.limit = limit
    this.asked = asked
  }
}

/**
 * Decodes `decree.v1.Value` messages within the language's limits.
 *
 * A small frame could expand into millions of empty lists. So we check the nesting depth, element count and total size
 * (see `decodedBytes`) as we decode. Within those limits, we accept every encoding that the generated decoder accepts.
 */
export class ValueReader {
  readonly #reader: WireReader
  readonly #bytesMax: number
  #spent = 0

  /** `bytesMax` limits the combined size of all values read. */
  constructor(reader: WireReader, bytesMax: number = limits.parametersBytesMax) {
    this.#reader = reader
    this.#bytesMax = bytesMax
  }

  /** The size budget left for the remaining values, in bytes. */
  get bytesLeft(): number {
    return this.#bytesMax - this.#spent
  }

  /**
   * Reads the value between the reader's position and `end`. Byte strings are copied, and maps are sorted by key.
   * Throws BeyondLimit if a limit is exceeded. Throws an Error if the data is malformed, a value has no kind, a float
   * is not finite, or a map has a duplicate key.
   */
  value(end: number): Value {
    return this.#value(end, 0)
  }

  #value(end: number, depth: number): Value {
    const reader = this.#reader
    let value: Value | undefined
    while (reader.pos < end) {
      const tag = reader.uint32()
      // If several fields of the oneof are present, the last one wins, as the protobuf specification requires.
      switch (tag) {
        case ValueTag.null:
          reader.bool()
          this.spend(2)
          value = null
          break
        case ValueTag.bool:
          this.spend(2)
          value = reader.bool()
          break
        case ValueTag.int:
          this.spend(11)
          value = BigInt(reader.sint64())
          break
        case ValueTag.float:
          this.spend(9)
          // Adding zero turns negative zero into zero.
          value = checkFinite(reader.double()) + 0
          break
        case ValueTag.string:
          value = this.#string(end)
          break
        case ValueTag.bytes:
          value = this.#copy(reader.partEnd(end))
          break
        case ValueTag.list:
          value = this.#list(reader.partEnd(end), depth)
          break
        case ValueTag.map:
          value = this.#map(reader.partEnd(end), depth)
          break
        default:
          reader.skipUnknownField(tag, end)
      }
    }
    reader.expectEnd(end)
    if (value === undefined) throw new Error('a value without a kind')
    return value
  }

  #list(end: number, depth: number): readonly Value[] {
    this.spend(FIELD_BYTES)
    const reader = this.#reader
    if (reader.pos === end) return NO_ITEMS
    checkDepth(depth)
    const items: Value[] = []
    while (reader.pos < end) {
      const tag = reader.uint32()
      if (tag === ValueListTag.items) {
        this.spend(FIELD_BYTES)
        checkElements(items.length)
        items.push(this.#value(reader.partEnd(end), depth + 1))
      } else reader.skipUnknownField(tag, end)
    }
    reader.expectEnd(end)
    return items
  }

  #map(end: number, depth: number): ReadonlyMap<string, Value> {
    this.spend(FIELD_BYTES)
    const reader = this.#reader
    if (reader.pos === end) return NO_PAIRS
    checkDepth(depth)
    const map = new Map<string, Value>()
    let last: string | undefined
    let isOrdered = true
    while (reader.pos < end) {
      const tag = reader.uint32()
      if (tag !== ValueMapTag.pairs) {
        reader.skipUnknownField(tag, end)
        continue
      }
      checkElements(map.size)
      const [key, value] = this.#pair(reader.partEnd(end), depth)
      isOrdered &&= last === undefined || compareKeys(last, key) < 0
      if (!isOrdered && map.has(key)) throw new Error(`a map with the key ${quoted(key)} twice`)
      last = key
      map.set(key, value)
    }
    reader.expectEnd(end)
    return isOrdered ? map : new Map([...map].sort(([a], [b]) => compareKeys(a, b)))
  }

  #pair(end: number, depth: number): readonly [string, Value] {
    const reader = this.#reader
    this.spend(2 * FIELD_BYTES)
    let key = ''
    let value: Value | undefined
    while (reader.pos < end) {
      const tag = reader.uint32()
      if (tag === ValuePairTag.key) key = this.#string(end)
      else if (tag === ValuePairTag.value) value = this.#value(reader.partEnd(end), depth + 1)
      else reader.skipUnknownField(tag, end)
    }
    reader.expectEnd(end)
    if (value === undefined) throw new Error(`a map without a value for the key ${quoted(key)}`)
    return [key, value]
  }

  #string(end: number): string {
    const reader = this.#reader
    const start = reader.pos
    const length = reader.partEnd(end) - reader.pos
    this.spend(FIELD_BYTES + length)
    reader.pos = start
    return reader.string()
  }

  /** Copies the bytes, so that the value does not keep the whole frame in memory. */
  #copy(end: number): Uint8Array {
    const reader = this.#reader
    const start = reader.pos
    this.spend(FIELD_BYTES + end - start)
    reader.pos = end
    return copyOf(reader.source.subarray(start, end))
  }

  /** Deducts `bytes` from the size budget. Throws BeyondLimit if the budget is exceeded. */
  spend(bytes: number): void {
    this.#spent += bytes
    if (this.#spent > this.#bytesMax) throw new BeyondLimit('parametersBytesMax', this.#spent)
  }
}

/** Copies bytes. Small copies use Node's buffer pool, because a separate allocation costs more than the copying. */
export function copyOf(bytes: Uint8Array): Uint8Array {
  const copy = Buffer.from(bytes)
  return new Uint8Array(copy.buffer, copy.byteOffset, copy.length)
}

/** Quotes a name or key for an error message. Long names are truncated. */
export function quoted(name: string): string {
  return JSON.stringify(shortened(name))
}

export function shortened(name: string): string {
  return name.length > SHOWN_UNITS_MAX ? `${name.slice(0, SHOWN_UNITS_MAX).toWellFormed()}…` : name
}

/** Throws if a list or map cannot take another element. `before` is the current number of elements. */
function checkElements(before: number): void {
  if (before >= limits.elementsMax) throw new BeyondLimit('elementsMax', before + 1)
}

/**
 * Throws if the elements of a list or map would exceed the nesting limit. `depth` is the number of containers around
 * that list or map.
 */
function checkDepth(depth: number): void {
  if (depth >= limits.valueNestingMax) throw new BeyondLimit('valueNestingMax', depth + 1)
}

/** The shared empty list and empty map. Sharing is safe because values are immutable. */
export const NO_ITEMS: readonly Value[] = []
export const NO_PAIRS: ReadonlyMap<string, Value> = new Map()

const SHOWN_UNITS_MAX = 100
