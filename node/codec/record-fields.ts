// Reads single fields and types from canonical bytes. As in `LevelReader`, damaged bytes cause an Error or a wrong value,
// but never an endless loop.

import { FIELD_BYTES } from '../../lang/size.ts'
import { interned } from '../../lang/text.ts'
import {
  type Encoded,
  type EncodedFields,
  RECORD_FIELDS_MAX,
  RECORD_NAME_LENGTH_MAX,
  type Shape,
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
  const first = contentOf(source, start)
  const key = contentOf(source, first)
  const slot =
    (31 * (31 * (source[key + 1] ?? 0) + (source[key + 2] ?? 0)) + (source[key + 3] ?? 0)) & (GUESSES.length - 1)
  const guess = GUESSES[slot]
  const layout = guess !== undefined && tryLayout(guess, source, first, end) ? guess : layoutOf(source, first, end)
  if (layout === undefined) return undefined
  GUESSES[slot] = layout
  if (++layout.uses === USES_BEFORE_INTERNING) layout.names = layout.names.map(interned)
  const fields = new RecordFields(whole, source, layout, OFFSETS.slice(0, layout.names.length + 1))
  whole.charge(layout.decodedBytes)
  return fields
}

/** Where each pair of the latest record begins, and where the last one ends. */
const OFFSETS = Array.from({ length: RECORD_FIELDS_MAX + 1 }, () => 0)

/** What the records with the same names and types share, instead of decoding it. */
interface Layout extends Shape {
  /** For each field, the protobuf field with its name, and the tag of its type. */
  readonly signature: readonly number[]
  /** Replaced once, by the same names in interned form. */
  names: readonly string[]
  /** Whether the record contains no list or map. */
  readonly isFlat: boolean
  /** The decoded size of a record, excluding its values. */
  readonly decodedBytes: number
  uses: number
}

/** The layouts of recent records, by hash. */
const LAYOUTS = Array.from({ length: 256 }, (): Layout | undefined => undefined)
/** The layouts of recent records, by the start of the first name. A correct guess saves computing the hash. */
const GUESSES = LAYOUTS.slice()
/** Interning does not pay for a map whose keys are data. */
const USES_BEFORE_INTERNING = 8

/** Also sets `OFFSETS`. */
function layoutOf(source: Buffer, first: number, end: number): Layout | undefined {
  let hash = 0
  for (let pair = first, count = 0; pair < end; count++) {
    const key = contentOf(source, pair)
    const length = source[key + 1] ?? 0
    const value = key + 2 + length
    pair = endOf(source, pair)
    if (source[key] !== ValuePairTag.key || length > RECORD_NAME_LENGTH_MAX || count === RECORD_FIELDS_MAX)
      return undefined
    if (pair > end || value >= pair) throw new Error('a stored value is malformed')
    hash = (Math.imul(hash, 31) + length + (source[contentOf(source, value)] ?? 0) + (source[value - 1] ?? 0)) | 0
  }
  const slot = hash & (LAYOUTS.length - 1)
  const known = LAYOUTS[slot]
  if (known !== undefined && tryLayout(known, source, first, end)) return known
  const signature: number[] = []
  const names: string[] = []
  const types: TypeName[] = []
  let decodedBytes = FIELD_BYTES
  for (let pair = first; pair < end; pair = endOf(source, pair)) {
    const key = contentOf(source, pair)
    const value = endOf(source, key)
    const tag = source[contentOf(source, value)] ?? 0
    OFFSETS[names.length] = pair
    for (let at = key; at < value; at++) signature.push(source[at] ?? 0)
    signature.push(tag)
    names.push(decodeKey(source, key + 2, value))
    types.push(typeOfTag(tag))
    decodedBytes += 3 * FIELD_BYTES + value - (key + 2)
  }
  OFFSETS[names.length] = end
  const isFlat = !types.includes('list') && !types.includes('map')
  LAYOUTS[slot] = { signature, names, types, isFlat, decodedBytes, uses: 0 }
  return LAYOUTS[slot]
}

/** Whether the pairs from `first` to `end` have this layout. If so, sets `OFFSETS`. */
function tryLayout({ signature }: Layout, source: Buffer, first: number, end: number): boolean {
  let pair = first
  let count = 0
  for (let next = 0; next < signature.length; ) {
    if (pair >= end) return false
    OFFSETS[count++] = pair
    let at = contentOf(source, pair)
    for (const value = at + 2 + (source[at + 1] ?? 0); at < value; at++)
      if (signature[next++] !== source[at]) return false
    pair = endOf(source, pair)
    if (at >= pair || signature[next++] !== source[contentOf(source, at)]) return false
  }
  OFFSETS[count] = end
  return pair === end
}

export class RecordFields implements EncodedFields {
  readonly whole: FieldSource
  readonly shape: Layout
  readonly #source: Buffer
  readonly #offsets: readonly number[]
  readonly #values: (Value | undefined)[]

  constructor(whole: FieldSource, source: Buffer, layout: Layout, offsets: readonly number[]) {
    this.whole = whole
    this.shape = layout
    this.#source = source
    this.#offsets = offsets
    this.#values = new Array(offsets.length)
  }

  valueAt(position: number): Value {
    const known = this.#values[position]
    if (known !== undefined) return known
    const value = this.whole.decodeAt(endOf(this.#source, contentOf(this.#source, this.offsetOf(position))))
    this.#values[position] = value
    return value
  }

  offsetOf(position: number): number {
    return this.#offsets[position] ?? 0
  }

  bytesOf(from: number, to: number): Uint8Array {
    const start = this.offsetOf(from)
    return new Uint8Array(this.#source.buffer, this.#source.byteOffset + start, this.offsetOf(to) - start)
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
