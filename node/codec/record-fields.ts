// Reads single fields and types from canonical bytes. As in `LevelReader`, damaged bytes cause an Error or a wrong value,
// but never an endless loop.

import { FIELD_BYTES } from '../../lang/size.ts'
import { interned } from '../../lang/text.ts'
import {
  type Encoded,
  type EncodedFields,
  RECORD_FIELDS_MAX,
  RECORD_NAME_LENGTH_MAX,
  type TypeName,
  type Value,
} from '../../lang/value.ts'
import { ValuePairTag, ValueTag } from '../../proto/gen/decree/v1/value.tags.ts'
import { decodeKey, equalsAscii } from '../../proto/wire/wire-text.ts'
import { contentOf, endOf } from './canonical.ts'

/** An encoded value that decodes its parts, and charges the program for them. */
export interface FieldSource extends Encoded {
  /** Decodes the value in the protobuf field at this offset. */
  decodeAt(offset: number): Value
  charge(bytes: number): void
}

/** Locates the fields of the map in a range of `source`. Returns undefined if the map does not count as a record. */
export function findFields(whole: FieldSource, source: Buffer, start: number, end: number): RecordFields | undefined {
  let count = 0
  let hash = 0
  let nameBytes = 0
  let isFlat = true
  for (let pair = contentOf(source, start); pair < end; count++) {
    const key = contentOf(source, pair)
    const length = source[key + 1] ?? 0
    pair = endOf(source, pair)
    if (pair > end) throw new Error('a stored value is malformed')
    if (source[key] !== ValuePairTag.key || length > RECORD_NAME_LENGTH_MAX || count === RECORD_FIELDS_MAX)
      return undefined
    const value = key + 2 + length
    NAME_STARTS[count] = key + 2
    NAME_ENDS[count] = value
    hash = (Math.imul(hash, 31) + length + (source[value - 1] ?? 0)) | 0
    nameBytes += length
    const tag = source[contentOf(source, value)]
    if (tag === ValueTag.list || tag === ValueTag.map) isFlat = false
  }
  const fields = new RecordFields(whole, source, start, namesOf(source, count, hash), NAME_ENDS.slice(0, count), isFlat)
  whole.charge(2 * FIELD_BYTES * count + nameBytes)
  return fields
}

/** Where `findFields` has found each name. */
const NAME_STARTS = Array.from({ length: RECORD_FIELDS_MAX }, () => 0)
const NAME_ENDS = NAME_STARTS.slice()
/** The names of recent records, by hash. The records of one type share their names instead of decoding them. */
const RECENT = Array.from({ length: 256 }, () => ({ names: [] as readonly string[], uses: 0 }))
/** Interning does not pay for a map whose keys are data. */
const USES_BEFORE_INTERNING = 8

function namesOf(source: Buffer, count: number, hash: number): readonly string[] {
  const recent = RECENT[hash & (RECENT.length - 1)] as (typeof RECENT)[number]
  let isSame = recent.names.length === count
  for (let at = 0; isSame && at < count; at++)
    isSame = equalsAscii(recent.names[at] ?? '', source, NAME_STARTS[at] ?? 0, NAME_ENDS[at] ?? 0)
  recent.uses = isSame ? recent.uses + 1 : 0
  if (!isSame) recent.names = NAME_STARTS.slice(0, count).map((from, at) => decodeKey(source, from, NAME_ENDS[at] ?? 0))
  else if (recent.uses === USES_BEFORE_INTERNING) recent.names = recent.names.map(interned)
  return recent.names
}

export class RecordFields implements EncodedFields {
  readonly whole: FieldSource
  readonly names: readonly string[]
  /** Whether the record contains no list or map. */
  readonly isFlat: boolean
  readonly #source: Buffer
  readonly #start: number
  /** Where the protobuf field with each value begins. */
  readonly #offsets: readonly number[]
  readonly #values: (Value | undefined)[]

  constructor(
    whole: FieldSource,
    source: Buffer,
    start: number,
    names: readonly string[],
    offsets: readonly number[],
    isFlat: boolean,
  ) {
    this.isFlat = isFlat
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
