import type { Field, RecordType, Type } from '../ast.ts'
import { inKeyOrder } from '../builtins/order.ts'
import { collisionWeight, entriesWeight, Meter, weights } from '../builtins/weights.ts'
import { ChangedRecord } from '../changed-record.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { suggestion } from '../diagnostics/suggestion.ts'
import { TokenError } from '../errors.ts'
import { costs } from '../limits.ts'
import { memoize } from '../lru.ts'
import { interned } from '../text.ts'
import { Encoded, type Fields, fieldOf, Lazy, opened, type Shape, type Value } from '../value.ts'
import { compareKeys, describeNonInt, isList, isMap, type Spend, typeName } from '../value-operations.ts'
import { defaultOf } from './defaults.ts'
import { formatDefinition, formatType, isWord } from './signature.ts'
import { variantFor } from './variants.ts'

/** The type that a value is expected to have, with the context needed to report a mismatch. */
export interface Expectation {
  readonly type: Type
  /** How error messages refer to the value, e.g. "the argument cents" for an argument named `cents`. */
  readonly subject: string
  /** The parameter's name, if the value is an argument from the client. */
  readonly parameter?: string
  readonly at: number
  /** What to do with a record's undeclared fields. `drop` applies inside named types, and keeps them elsewhere. */
  readonly undeclared: 'keep' | 'reject' | 'drop'
}

/**
 * Checks a value against its expected type, and throws a TokenError on a mismatch. Returns the value, with ints
 * converted to floats wherever the type expects a float, and with the defaults of the fields that are absent or null.
 */
export function conform(value: Value, expectation: Expectation, spend: Spend): Value {
  const { type } = expectation
  if (type.kind === 'any' || (typeof value !== 'object' && typeName(value) === type.kind)) return value
  spend(costs.step)
  return new TypeCheck(expectation, spend).value(value, type)
}

/** Like `conform`, for the part of a value that the list indexes and map keys in `path` lead to. */
export function conformPart(part: Value, path: readonly Value[], expectation: Expectation, spend: Spend): Value {
  spend(costs.step)
  const steps = path.map((step) => (typeof step === 'string' ? step : typeof step === 'object' ? 0 : Number(step)))
  return new TypeCheck(expectation, spend, steps).value(part, steps.reduce(partType, expectation.type))
}

/** The type of a list's element, a map's value or a record's field. An undeclared field has the type `any`. */
export function partType(declared: Type, step: number | string): Type {
  const type = required(declared)
  if (type.kind === 'record') return planOf(type.fields).byName.get(String(step))?.type ?? ANY
  return 'of' in type ? type.of : ANY
}

/** The number of steps in `path` that lead to a union of records, or Infinity. A change inside a union needs a check of all of it. */
export function depthOfUnion(declared: Type, path: readonly Value[]): number {
  const type = required(declared)
  if (path.length === 0 || type.kind === 'any') return Number.POSITIVE_INFINITY
  return type.kind === 'record' && type.variants ? 0 : 1 + depthOfUnion(partType(type, String(path[0])), path.slice(1))
}

/** Returns `T` for `T?`. */
export function required(type: Type): Type {
  return type.kind === 'optional' ? type.of : type
}

class TypeCheck {
  readonly #expectation: Expectation
  readonly #meter: Meter
  /** The list indexes and map keys that lead from the top-level value to the element being checked. */
  readonly #path: (number | string)[]
  #isInNamedType = false

  constructor(expectation: Expectation, spend: Spend, path: (number | string)[] = []) {
    this.#path = path
    this.#expectation = expectation
    this.#meter = new Meter(spend)
  }

  value(value: Value, declared: Type): Value {
    this.#meter.add(weights.visit)
    const type = required(declared)
    this.#isInNamedType ||= (declared.name ?? type.name) !== undefined
    if (type.kind === 'any' || (value === null && declared.kind === 'optional')) return value
    if (type.kind === 'float' && typeof value === 'bigint') return Number(value)
    if (type.kind === 'union' && typeof value === 'string') {
      this.#meter.add(value.length)
      if (valuesOf(type.values).has(value)) return value
      throw this.#error(
        `must be ${abbreviate(formatDefinition(type), TYPE_LENGTH_MAX)}, not ${JSON.stringify(abbreviate(value))}`,
      )
    }
    if (typeName(value) !== (type.kind === 'record' ? 'map' : type.kind)) {
      const found = type.kind === 'int' ? describeNonInt(value) : typeName(value)
      throw this.#error(`must be ${abbreviate(formatType(declared), TYPE_LENGTH_MAX)}, not ${found}`)
    }
    if (type.kind === 'record' && type.variants) return this.value(value, this.#variant(value, type, type.variants.tag))
    if (!(value instanceof Encoded)) return this.#contents(value, type) ?? value
    if (value.checkedType === type && this.#expectation.undeclared === 'keep') return value
    this.#meter.add(weights.jsonMap)
    const copy = this.#contents(value, type)
    if (copy === undefined) value.checkedType = type
    return copy ?? value
  }

  #variant(value: Value, union: RecordType, tag: string): Type {
    const given = fieldOf(value, tag) ?? null
    const variant = variantFor(union, given)
    // Without a variant, the tag does not fit its type, so this throws.
    if (variant === undefined) this.#part(tag, given, partType(union, tag))
    return variant ?? ANY
  }

  #contents(value: Value, type: Type): Value | undefined {
    if (type.kind === 'record') return this.#record(value, type.fields)
    if (type.kind === 'list' && value instanceof Encoded && SCALARS.includes(type.of.kind)) {
      const length = value.lengthIfAll(type.of.kind)
      if (length !== undefined) return void this.#meter.add(length * weights.taken)
    }
    const container = opened(value)
    if (type.kind === 'list' && isList(container)) return this.#list(container, type.of)
    return type.kind === 'map' && isMap(container) ? this.#map(container, type.of) : undefined
  }

  // `#list`, `#map` and `#record` check the elements of a container. They return a copy of the container if an int
  // inside it was converted to a float or a field was added or dropped, and undefined if nothing changed.

  #list(list: readonly Value[], type: Type): Value | undefined {
    let copy: Value[] | undefined
    for (let index = 0; index < list.length; index++) {
      const element = list[index] ?? null
      const checked = this.#part(index, element, type)
      if (checked === element) continue
      copy ??= [...list]
      copy[index] = checked
    }
    return copy
  }

  #map(map: ReadonlyMap<string, Value>, type: Type): Map<string, Value> | undefined {
    this.#meter.add(entriesWeight(map.size))
    let copy: Map<string, Value> | undefined
    for (const [key, item] of map) {
      const checked = this.#part(key, item, type)
      if (checked === item) continue
      if (copy === undefined) this.#meter.add(2 * collisionWeight(map))
      copy ??= new Map(map)
      copy.set(key, checked)
    }
    return copy
  }

  #record(record: Value, declared: readonly Field[]): Value | undefined {
    const plan = planOf(declared)
    const { undeclared } = this.#expectation
    const fields =
      (record instanceof Lazy && record.fields()) || new MapFields(opened(record) as ReadonlyMap<string, Value>)
    const { names } = fields.shape
    const { unsettled, isComplete } = matchFields(plan, fields)
    let dropsFields = false
    let converted: Map<string, Value> | undefined
    this.#meter.add(entriesWeight(names.length))
    for (const { position, field } of unsettled) {
      const name = names[position] ?? ''
      if (field === undefined) {
        if (undeclared === 'reject')
          throw this.#error(
            `has the unknown field ${JSON.stringify(abbreviate(name))}${suggestion(
              name,
              declared.map((each) => each.name),
            )}`,
          )
        dropsFields = undeclared === 'drop' && this.#isInNamedType
        continue
      }
      const value = fields.valueAt(position)
      const checked = this.#part(name, value ?? field.fallback, field.type)
      if (checked !== value) converted = (converted ?? new Map()).set(name, checked)
    }
    this.#meter.add((names.length - unsettled.length) * weights.visit)
    if (!isComplete) {
      const present = new Set(names)
      for (const field of declared) {
        const added = present.has(field.name) ? null : this.#part(field.name, defaultOf(field), field.type)
        if (added !== null) converted = (converted ?? new Map()).set(field.name, added)
      }
    }
    if (converted === undefined && !dropsFields) return undefined
    if (converted !== undefined && fields instanceof MapFields) this.#meter.add(2 * collisionWeight(fields.map))
    const changed = dropsFields ? undefined : ChangedRecord.copyOf(record)
    if (changed?.trySetAll(converted ?? [])) return changed
    const copy = new Map<string, Value>()
    for (const [position, name] of names.entries())
      if (!dropsFields || plan.byName.has(name)) copy.set(name, converted?.get(name) ?? fields.valueAt(position))
    return isComplete ? copy : inKeyOrder(new Map([...copy, ...(converted ?? [])]), this.#meter)
  }

  #part(step: number | string, value: Value, type: Type): Value {
    this.#path.push(step)
    const wasInNamedType = this.#isInNamedType
    const checked = this.value(value, type)
    this.#isInNamedType = wasInNamedType
    this.#path.pop()
    return checked
  }

  #error(problem: string): TokenError {
    const { subject, parameter, at } = this.#expectation
    const message = `${subject}${this.#path.map(formatStep).join('')} ${problem}`
    return new TokenError('type_error', message, at).withParameter(parameter)
  }
}

export function formatStep(step: number | string): string {
  if (typeof step === 'number') return `[${step}]`
  return isWord(step) ? `.${abbreviate(step)}` : `[${JSON.stringify(abbreviate(step))}]`
}

/** Lets one loop check both decoded and encoded records. */
class MapFields implements Fields {
  readonly map: ReadonlyMap<string, Value>
  readonly shape: Shape
  readonly #values: readonly Value[]

  constructor(map: ReadonlyMap<string, Value>) {
    this.map = map
    this.#values = [...map.values()]
    this.shape = { names: [...map.keys()], types: this.#values.map(typeName) }
  }

  valueAt(position: number): Value {
    return this.#values[position] ?? null
  }
}

/** What the check of a record can know in advance. A scalar of the declared kind need not be decoded. */
const planOf = memoize((fields: readonly Field[]) => {
  const sorted = fields
    .toSorted((a, b) => compareKeys(a.name, b.name))
    .map(({ name, type, ...field }, rank) => ({
      name: interned(name),
      rank,
      type,
      fallback: defaultOf(field),
      isRequired: type.kind !== 'optional' && type.kind !== 'any',
      kind: SCALARS.find((kind) => kind === required(type).kind) ?? 'other',
    }))
  return {
    sorted,
    byName: new Map(sorted.map((field) => [field.name, field])),
    requiredCount: sorted.filter(({ isRequired }) => isRequired).length,
    recent: [] as Match[],
  }
})

/** The part of a record's check that depends only on its shape. */
interface Match {
  readonly shape: Shape
  /** The fields whose values must be checked, and the undeclared fields. */
  readonly unsettled: readonly {
    readonly position: number
    readonly field: { type: Type; fallback: Value } | undefined
  }[]
  /** Whether all required fields are present. */
  readonly isComplete: boolean
}

const RECENT_MATCHES_MAX = 8

function matchFields({ sorted, byName, requiredCount, recent }: ReturnType<typeof planOf>, fields: Fields): Match {
  const { shape } = fields
  for (const match of recent) if (match.shape === shape) return match
  const { names, types } = shape
  const unsettled = []
  let missing = requiredCount
  for (let position = 0, next = 0; position < names.length; position++) {
    const name = names[position] ?? ''
    const field = next < sorted.length && sorted[next]?.name === name ? sorted[next] : byName.get(name)
    if (field !== undefined) next = field.rank + 1
    if (field?.isRequired) missing -= 1
    if (field?.kind !== types[position] && field?.kind !== 'any') unsettled.push({ position, field })
  }
  const match = { shape, unsettled, isComplete: missing === 0 }
  if (!(fields instanceof MapFields) && recent.push(match) > RECENT_MATCHES_MAX) recent.shift()
  return match
}

const SCALARS: readonly Type['kind'][] = ['any', 'bool', 'int', 'float', 'string', 'bytes']
const valuesOf = memoize((values: readonly string[]) => new Set(values))

const ANY: Type = { kind: 'any' }
/** The maximum length of a formatted type in an error message. Longer types are truncated. */
const TYPE_LENGTH_MAX = 200
