import type { Field, Type } from '../ast.ts'
import { collisionWeight, entriesWeight, Meter, weights } from '../builtins/weights.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { suggestion } from '../diagnostics/suggestion.ts'
import { TokenError } from '../errors.ts'
import { costs } from '../limits.ts'
import { memoize } from '../lru.ts'
import { Encoded, opened, type Value } from '../value.ts'
import { isList, isMap, type Spend, typeName } from '../values.ts'
import { formatDefinition, formatType, isWord } from './signature.ts'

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
 * converted to floats wherever the type expects a float.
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
  if (type.kind === 'record') return typesOf(type.fields).get(String(step)) ?? ANY
  return 'of' in type ? type.of : ANY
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
      throw this.#error(`must be ${abbreviate(formatType(declared), TYPE_LENGTH_MAX)}, not ${typeName(value)}`)
    }
    if (value instanceof Encoded) this.#meter.add(weights.jsonMap)
    const container = opened(value)
    if (type.kind === 'list' && isList(container)) return this.#list(container, type.of) ?? value
    if (type.kind === 'map' && isMap(container)) return this.#map(container, () => type.of) ?? value
    if (type.kind === 'record' && isMap(container)) return this.#record(container, type.fields) ?? value
    return value
  }

  // `#list`, `#map` and `#record` check the elements of a container. They return a copy of the container if an int
  // inside it was converted to a float or a field was dropped, and undefined if nothing changed.

  #list(list: readonly Value[], type: Type): Value | undefined {
    let copy: Value[] | undefined
    for (const [index, element] of list.entries()) {
      const checked = this.#part(index, element, type)
      if (checked === element) continue
      copy ??= [...list]
      copy[index] = checked
    }
    return copy
  }

  #map(map: ReadonlyMap<string, Value>, typeOf: (key: string) => Type): Map<string, Value> | undefined {
    this.#meter.add(entriesWeight(map.size))
    let copy: Map<string, Value> | undefined
    for (const [key, item] of map) {
      const checked = this.#part(key, item, typeOf(key))
      if (checked === item) continue
      if (copy === undefined) this.#meter.add(2 * collisionWeight(map))
      copy ??= new Map(map)
      copy.set(key, checked)
    }
    return copy
  }

  #record(map: ReadonlyMap<string, Value>, fields: readonly Field[]): Value | undefined {
    const types = typesOf(fields)
    const { undeclared } = this.#expectation
    const copy = this.#map(map, (key) => {
      const type = types.get(key)
      if (type !== undefined || undeclared !== 'reject') return type ?? ANY
      throw this.#error(`has the unknown field ${JSON.stringify(abbreviate(key))}${suggestion(key, types.keys())}`)
    })
    for (const { name, type } of fields) if (!map.has(name)) this.#part(name, null, type)
    if (undeclared !== 'drop' || !this.#isInNamedType) return copy
    const declared = [...(copy ?? map)].filter(([key]) => types.has(key))
    return declared.length === map.size ? copy : new Map(declared)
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

const typesOf = memoize((fields: readonly Field[]) => new Map(fields.map(({ name, type }) => [name, type])))
const valuesOf = memoize((values: readonly string[]) => new Set(values))

const ANY: Type = { kind: 'any' }
/** The maximum length of a formatted type in an error message. Longer types are truncated. */
const TYPE_LENGTH_MAX = 200
