import { firstIndex } from './runtime/own-keys.ts'
import {
  Encoded,
  type EncodedFields,
  type Fields,
  Lazy,
  mapOfFields,
  RECORD_FIELDS_MAX,
  RECORD_NAME_LENGTH_MAX,
  type TypeName,
  type Value,
} from './value.ts'
import { typeName } from './values.ts'

/** The origin of a field that the program has set. */
export const CHANGED = -1

/** An encoded record in which a program has set some fields. The bytes of the other fields are copied when it is written. */
export class ChangedRecord extends Lazy implements Fields {
  readonly type = 'map'
  readonly base: EncodedFields
  names: readonly string[]
  readonly types: TypeName[]
  /** Each field's position in `base`, or `CHANGED`. */
  readonly origins: number[]
  /** The values of the changed fields, by position. */
  readonly #values: Value[]
  #opened: ReadonlyMap<string, Value> | undefined = undefined

  private constructor(
    base: EncodedFields,
    { names, types }: Fields,
    origins: readonly number[],
    values: readonly Value[],
  ) {
    super()
    this.base = base
    this.names = names
    this.types = types.slice()
    this.origins = origins.slice(0, names.length)
    this.#values = values.slice(0, names.length)
  }

  /** Returns a copy that the caller may change. Undefined unless the value is a record that is still encoded. */
  static copyOf(value: Value): ChangedRecord | undefined {
    if (value instanceof ChangedRecord)
      return value.fields() && new ChangedRecord(value.base, value, value.origins, value.#values)
    const base = value instanceof Encoded ? value.fields() : undefined
    return base && new ChangedRecord(base, base, POSITIONS, NULLS)
  }

  /** Sets a field in place. Returns false, and changes nothing, if the map would no longer count as a record. */
  trySet(name: string, value: Value): boolean {
    const { names } = this
    let position = names.indexOf(name)
    if (position < 0) {
      if (names.length >= RECORD_FIELDS_MAX || name.length > RECORD_NAME_LENGTH_MAX) return false
      const place = firstIndex(names, name)
      for (position = names.length; position > place; position--) {
        this.types[position] = this.types[position - 1] ?? 'null'
        this.origins[position] = this.origins[position - 1] ?? CHANGED
        this.#values[position] = this.#values[position - 1] ?? null
      }
      this.names = names.toSpliced(position, 0, name)
    }
    this.types[position] = typeName(value)
    this.origins[position] = CHANGED
    this.#values[position] = value
    return true
  }

  /** Like `trySet`. If the result is false, the caller must discard this record. */
  trySetAll(entries: Iterable<readonly [string, Value]>): boolean {
    for (const [name, value] of entries) if (!this.trySet(name, value)) return false
    return true
  }

  valueAt(position: number): Value {
    const origin = this.origins[position] ?? CHANGED
    return origin === CHANGED ? (this.#values[position] ?? null) : this.base.valueAt(origin)
  }

  fields(): this | undefined {
    return this.#opened === undefined ? this : undefined
  }

  open(): ReadonlyMap<string, Value> {
    this.#opened ??= mapOfFields(this)
    return this.#opened
  }

  /** Whether the unchanged fields can be copied into `depth` lists and maps. Otherwise, the record must be opened. */
  isCopyableAt(depth: number): boolean {
    return this.base.whole.fitsAt(depth)
  }
}

const POSITIONS = Array.from({ length: RECORD_FIELDS_MAX }, (_, position) => position)
const NULLS = POSITIONS.map((): Value => null)
