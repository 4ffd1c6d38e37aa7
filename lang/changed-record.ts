import { firstIndex } from './runtime/own-keys.ts'
import {
  Encoded,
  type EncodedFields,
  type Fields,
  Lazy,
  mapOfFields,
  RECORD_FIELDS_MAX,
  RECORD_NAME_LENGTH_MAX,
  type Shape,
  type TypeName,
  type Value,
} from './value.ts'
import { typeName } from './value-operations.ts'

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

  get shape(): Shape {
    return this.#shape
  }

  /** A field's position in `base`. It is negative if the program has set the field. */
  originOf(position: number): number {
    return this.#shape.origins?.[position] ?? position
  }

  /** Returns a copy that the caller may change. Undefined unless the value is a record that is still encoded. */
  static copyOf(value: Value): ChangedRecord | undefined {
    if (value instanceof ChangedRecord)
      return value.fields() && new ChangedRecord(value.base, value.#shape, value.#values.slice())
    const base = value instanceof Encoded ? value.fields() : undefined
    return base && new ChangedRecord(base, base.shape, [])
  }

  /**
   * Sets a field in place. Returns false, and changes nothing, if the map would no longer count as a record. Must not be
   * called after `open`, whose map would become stale.
   */
  trySet(name: string, value: Value): boolean {
    if (this.#opened !== undefined) throw new Error('a record was changed after it had been opened')
    const assignment = assign(this.#shape, name, typeName(value))
    if (assignment === undefined) return false
    this.#shape = assignment.after
    this.#values[assignment.index] = value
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

/** An assignment to the field `name`, whose value belongs at `index`. */
interface Assignment {
  readonly after: Shape
  readonly name: string
  readonly type: TypeName
  readonly index: number
}

/** Recent assignments, by the shape before them. */
const ASSIGNED = new Map<Shape, Assignment[]>()
const SLICE_LENGTH_MIN = 13
const SHAPES_MAX = 256
const ASSIGNMENTS_PER_SHAPE_MAX = 8

/** Returns undefined if the map would no longer count as a record. */
function assign(before: Shape, name: string, type: TypeName): Assignment | undefined {
  const known = ASSIGNED.get(before) ?? []
  for (const assignment of known) if (assignment.name === name && assignment.type === type) return assignment
  const { names, types, origins = names.map((_, position) => position) } = before
  const found = names.indexOf(name)
  const isNew = found < 0
  if (isNew && (names.length >= RECORD_FIELDS_MAX || name.length > RECORD_NAME_LENGTH_MAX)) return undefined
  const origin = isNew ? 0 : (origins[found] ?? 0)
  if (origin < 0) {
    // A repeated assignment is not cached, because a loop would create new shapes forever.
    const after = types[found] === type ? before : { names, types: types.with(found, type), origins }
    return { after, name, type, index: ~origin }
  }
  const position = isNew ? firstIndex(names, name) : found
  // Copy the name if it may be a slice, which would keep a much longer string alive.
  const ownName = name.length < SLICE_LENGTH_MIN ? name : [name[0], name.slice(1)].join('')
  const index = origins.reduce((count, each) => count + (each < 0 ? 1 : 0), 0)
  const after = {
    names: isNew ? names.toSpliced(position, 0, ownName) : names,
    types: types.toSpliced(position, isNew ? 0 : 1, type),
    origins: origins.toSpliced(position, isNew ? 0 : 1, ~index),
  }
  const assignment = { after, name: ownName, type, index }
  if (ASSIGNED.size >= SHAPES_MAX) ASSIGNED.clear()
  if (known.length === 0 || known.length === ASSIGNMENTS_PER_SHAPE_MAX) ASSIGNED.set(before, [assignment])
  else known.push(assignment)
  return assignment
}
