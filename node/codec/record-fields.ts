// Reads single fields and types from canonical bytes. As in `LevelReader`, damaged bytes cause an Error or a wrong value,
// but never an endless loop.
import { FIELD_BYTES } from '../../lang/size.ts'
import {
  type Encoded,
  type EncodedFields,
  RECORD_FIELDS_MAX,
  RECORD_NAME_LENGTH_MAX,
  type TypeName,
  type Value,
} from '../../lang/value.ts'
import { ValuePairTag, ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'
import { decodeKey } from '../../proto/wire/wire-text.ts'
import { contentOf, endOf } from './canonical.ts'

/** An encoded value that decodes its parts, and charges the program for them. */
export interface FieldSource extends Encoded {
  /** Decodes the value in the protobuf field at this offset. */
  decodeAt(offset: number): Value
  charge(bytes: number): void
}

/** Locates the fields of the map in a range of `source`. Returns undefined if the map does not count as a record. */
export function findFields(whole: FieldSource, source: Buffer, start: number, end: number): EncodedFields | undefined {
  const names: string[] = []
  const offsets: number[] = []
  let nameBytes = 0
  for (let pair = contentOf(source, start); pair < end; pair = endOf(source, pair)) {
    const key = contentOf(source, pair)
    const length = source[key + 1] ?? 0
    if (endOf(source, pair) > end) throw new Error('a stored value is malformed')
    if (source[key] !== ValuePairTag.key || length > RECORD_NAME_LENGTH_MAX || names.length === RECORD_FIELDS_MAX)
      return undefined
    names.push(decodeKey(source, key + 2, key + 2 + length))
    offsets.push(key + 2 + length)
    nameBytes += length
  }
  whole.charge(2 * FIELD_BYTES * names.length + nameBytes)
  return new RecordFields(whole, source, start, names, offsets)
}

class RecordFields implements EncodedFields {
  readonly whole: FieldSource
  readonly names: readonly string[]
  readonly #source: Buffer
  readonly #start: number
  /** Where the protobuf field with each value begins. */
  readonly #offsets: readonly number[]
  readonly #values: (Value | undefined)[]

  constructor(whole: FieldSource, source: Buffer, start: number, names: readonly string[], offsets: readonly number[]) {
    this.whole = whole
    this.names = names
    this.#source = source
    this.#start = start
    this.#offsets = offsets
    this.#values = new Array(names.length)
  }

  typeAt(position: number): TypeName {
    return typeAt(this.#source, this.#offsets[position] ?? 0)
  }

  valueAt(position: number): Value {
    const known = this.#values[position]
    if (known !== undefined) return known
    const value = this.whole.decodeAt(this.#offsets[position] ?? 0)
    this.#values[position] = value
    return value
  }

  offsetOf(position: number): number {
    const source = this.#source
    return (
      (position === 0 ? contentOf(source, this.#start) : endOf(source, this.#offsets[position - 1] ?? 0)) - this.#start
    )
  }
}

/** See `Encoded.lengthIfAll`. */
export function lengthIfAll(type: string, source: Buffer, start: number, end: number): number | undefined {
  let length = 0
  for (let item = contentOf(source, start); item < end; item = endOf(source, item), length++)
    if (typeAt(source, item) !== type) return undefined
  return length
}

function typeAt(source: Buffer, offset: number): TypeName {
  const type = TYPES[source[contentOf(source, offset)] ?? 0]
  if (type === undefined) throw new Error('a stored value has no kind')
  return type
}

/** The types by their tags. */
const TYPES: TypeName[] = []
for (const type of ['null', 'bool', 'int', 'float', 'string', 'bytes', 'list', 'map'] as const)
  TYPES[ValueTag[type]] = type
