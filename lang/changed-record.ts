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

/** What the records with the same fields and the same assignments share. */
interface Shape extends Pick<Fields, 'names' | 'types'> {
  /** Each field's position in the encoded record. For a changed field, `~origin` is the index of its value. */
  readonly origins: readonly number[]
}

/** An encoded record in which a program has set some fields. The bytes of the other fields are copied when it is written. */
export class ChangedRecord extends Lazy implements Fields {
  readonly type = 'map'
  readonly base: EncodedFields
  #shape: Shape
  readonly #values: Value[]
  #opened: ReadonlyMap<string, Value> | undefined = undefined

  private constructor(base: EncodedFields, shape: Shape, values: Value[]) {
    super()
    this.base = base
    this.#shape = shape
    this.#values = values
  }

  get names(): readonly string[] {
    return this.#shape.names
  }

  get types(): readonly TypeName[] {
    return this.#shape.types
  }

  /** A field's position in `base`. It is negative if the program has set the field. */
  originOf(position: number): number {
    return this.#shape.origins[position] ?? -1
  }

  /** Returns a copy that the caller may change. Undefined unless the value is a record that is still encoded. */
  static copyOf(value: Value): ChangedRecord | undefined {
    if (value instanceof ChangedRecord)
      return value.fields() && new ChangedRecord(value.base, value.#shape, value.#values.slice())
    const base = value instanceof Encoded ? value.fields() : undefined
    return base && new ChangedRecord(base, { names: base.names, types: base.types, origins: POSITIONS }, [])
  }

  /** Sets a field in place. Returns false, and changes nothing, if the map would no longer count as a record. */
  trySet(name: string, value: Value): boolean {
    const shape = assign(this.#shape, name, typeName(value), this.#values.length)
    if (shape === undefined) return false
    this.#shape = shape
    this.#values[shape.index] = value
    return true
  }

  /** Like `trySet`. If the result is false, the caller must discard this record. */
  trySetAll(entries: Iterable<readonly [string, Value]>): boolean {
    for (const [name, value] of entries) if (!this.trySet(name, value)) return false
    return true
  }

  valueAt(position: number): Value {
    const origin = this.originOf(position)
    return origin < 0 ? (this.#values[~origin] ?? null) : this.base.valueAt(origin)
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

/** The shape after an assignment to the field `name`, whose value belongs at `index`. */
interface Assigned extends Shape {
  readonly name: string
  readonly type: TypeName
  readonly index: number
}

/** Recent assignments, by the `types` of the shape before them. */
const ASSIGNED = new Map<Shape['types'], Assigned[]>()
const SLICE_LENGTH_MIN = 13
const SHAPES_MAX = 256
const ASSIGNMENTS_PER_SHAPE_MAX = 8

/** `index` is the first unused index for a value. Returns undefined if the map would no longer count as a record. */
function assign({ names, types, origins }: Shape, name: string, type: TypeName, index: number): Assigned | undefined {
  const known = ASSIGNED.get(types) ?? []
  for (const shape of known) if (shape.name === name && shape.type === type) return shape
  const found = names.indexOf(name)
  const isNew = found < 0
  if (isNew && (names.length >= RECORD_FIELDS_MAX || name.length > RECORD_NAME_LENGTH_MAX)) return undefined
  const origin = isNew ? 0 : (origins[found] ?? 0)
  if (origin < 0) {
    // A repeated assignment is not cached, because a loop would create new shapes forever.
    const changed = types[found] === type ? types : types.with(found, type)
    return { names, types: changed, origins, name, type, index: ~origin }
  }
  const position = isNew ? firstIndex(names, name) : found
  // Copy the name if it may be a slice, which would keep a much longer string alive.
  const ownName = name.length < SLICE_LENGTH_MIN ? name : [name[0], name.slice(1)].join('')
  const shape = {
    names: isNew ? names.toSpliced(position, 0, ownName) : names,
    types: types.toSpliced(position, isNew ? 0 : 1, type),
    origins: origins.toSpliced(position, isNew ? 0 : 1, ~index),
    name: ownName,
    type,
    index,
  }
  if (ASSIGNED.size >= SHAPES_MAX) ASSIGNED.clear()
  if (known.length === 0 || known.length === ASSIGNMENTS_PER_SHAPE_MAX) ASSIGNED.set(types, [shape])
  else known.push(shape)
  return shape
}
