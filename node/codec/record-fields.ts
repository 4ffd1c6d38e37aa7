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
import { decodeKey } from '../../proto/wire/wire-text.ts'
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
  let nameBytes = 0
  let hash = 0
  for (let pair = contentOf(source, start); pair < end; count++) {
    const key = contentOf(source, pair)
    const length = source[key + 1] ?? 0
    pair = endOf(source, pair)
    if (pair > end) throw new Error('a stored value is malformed')
    if (source[key] !== ValuePairTag.key || length > RECORD_NAME_LENGTH_MAX || count === RECORD_FIELDS_MAX)
      return undefined
    const value = key + 2 + length
    const tag = source[contentOf(source, value)] ?? 0
    OFFSETS[count] = value
    KEYS[count] = key
    nameBytes += length
    hash = (Math.imul(hash, 31) + length + tag + (source[value - 1] ?? 0)) | 0
  }
  const fields = new RecordFields(whole, source, start, layoutOf(source, count, hash), OFFSETS.slice(0, count))
  whole.charge(FIELD_BYTES + 3 * FIELD_BYTES * count + nameBytes)
  return fields
}

/** Where `findFields` has found the protobuf fields with each name and each value. */
const KEYS = Array.from({ length: RECORD_FIELDS_MAX }, () => 0)
const OFFSETS = KEYS.slice()

/** What the records with the same names and types share, instead of decoding it. */
interface Layout {
  /** For each field, the tag of its type, the length of its name, and the bytes of the name. */
  readonly signature: readonly number[]
  names: readonly string[]
  readonly types: readonly TypeName[]
  readonly isFlat: boolean
  uses: number
}

/** The layouts of recent records, by hash. */
const LAYOUTS = Array.from({ length: 256 }, (): Layout | undefined => undefined)
/** Interning does not pay for a map whose keys are data. */
const USES_BEFORE_INTERNING = 8

function layoutOf(source: Buffer, count: number, hash: number): Layout {
  const slot = hash & (LAYOUTS.length - 1)
  const known = LAYOUTS[slot]
  if (known?.names.length === count && hasSignature(source, count, known.signature)) {
    if (++known.uses === USES_BEFORE_INTERNING) known.names = known.names.map(interned)
    return known
  }
  const signature: number[] = []
  const names: string[] = []
  const types: TypeName[] = []
  for (let field = 0; field < count; field++) {
    const key = KEYS[field] ?? 0
    const value = OFFSETS[field] ?? 0
    const tag = source[contentOf(source, value)] ?? 0
    signature.push(tag)
    for (let at = key + 1; at < value; at++) signature.push(source[at] ?? 0)
    names.push(decodeKey(source, key + 2, value))
    types.push(typeOfTag(tag))
  }
  const layout = { signature, names, types, isFlat: !types.includes('list') && !types.includes('map'), uses: 0 }
  LAYOUTS[slot] = layout
  return layout
}

function hasSignature(source: Buffer, count: number, signature: readonly number[]): boolean {
  for (let field = 0, next = 0; field < count; field++) {
    const value = OFFSETS[field] ?? 0
    if (signature[next++] !== source[contentOf(source, value)]) return false
    for (let at = (KEYS[field] ?? 0) + 1; at < value; at++) if (signature[next++] !== source[at]) return false
  }
  return true
}

export class RecordFields implements EncodedFields {
  readonly whole: FieldSource
  readonly names: readonly string[]
  readonly types: readonly TypeName[]
  /** Whether the record contains no list or map. */
  readonly isFlat: boolean
  readonly #source: Buffer
  readonly #start: number
  /** Where the protobuf field with each value begins. */
  readonly #offsets: readonly number[]
  readonly #values: (Value | undefined)[]

  constructor(whole: FieldSource, source: Buffer, start: number, layout: Layout, offsets: readonly number[]) {
    this.whole = whole
    this.names = layout.names
    this.types = layout.types
    this.isFlat = layout.isFlat
    this.#source = source
    this.#start = start
    this.#offsets = offsets
    this.#values = new Array(offsets.length)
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
    if (typeOfTag(source[contentOf(source, item)]) !== type) return undefined
  return length
}

function typeOfTag(tag = 0): TypeName {
  const type = TYPES[tag]
  if (type === undefined) throw new Error('a stored value has no kind')
  return type
}

/** The types by their tags. */
const TYPES: TypeName[] = []
for (const type of ['null', 'bool', 'int', 'float', 'string', 'bytes', 'list', 'map'] as const)
  TYPES[ValueTag[type]] = type
