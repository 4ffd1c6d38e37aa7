import type { Facts } from '../compile/check.ts'
import { abbreviate, formatNames } from '../diagnostics/abbreviate.ts'
import { nearestName } from '../diagnostics/suggestion.ts'
import { exceeded, TokenError } from '../errors.ts'
import { keyProblem, prefixProblem } from '../keys.ts'
import { limits } from '../limits.ts'
import { valueBytes } from '../size.ts'
import { Lazy, type Value } from '../value.ts'
import { compareKeys, isList, isMap, tooDeep } from '../value-operations.ts'

/**
 * Validates a program's parameter values before the program runs, and returns them in canonical form (see
 * `canonicalValue`). Throws a TokenError if a value is invalid, or if a parameter that is used as a key is not a valid
 * key.
 */
export function checkParameters(given: ReadonlyMap<string, Value>, facts: Facts): ReadonlyMap<string, Value> {
  let bytes = 0
  let checked = given
  for (const [name, value] of given) {
    bytes += valueBytes(value, limits.parametersBytesMax - bytes)
    // Check the encoded size first, because `canonicalValue` may make a deep copy. Copying a value that references the
    // same list many times could exhaust memory.
    if (bytes > limits.parametersBytesMax) throw tooLarge(bytes, name)
    const canonical = canonicalValue(value, name, 0)
    if (!Object.is(canonical, value)) checked = new Map(checked).set(name, canonical)
  }
  for (const [name, at] of facts.keyParameters) {
    const problem = keyProblem(checked.get(name) ?? null)
    if (problem !== undefined) throw invalidKey(`${abbreviate(name)} is a key, which ${problem}`, at)
  }
  for (const [name, at] of facts.prefixParameters) {
    const problem = prefixProblem(checked.get(name) ?? null)
    if (problem !== undefined) throw invalidKey(`${abbreviate(name)} is the prefix of a scan, which ${problem}`, at)
  }
  return checked
}

/** Throws a TokenError if a parameter that the program uses is missing, or if an unexpected parameter is given. */
export function checkNames(given: ReadonlyMap<string, Value>, { parameters }: Facts): void {
  for (const [name, at] of parameters) if (!given.has(name)) throw missingParameterError(name, at, given, parameters)
  if (given.size === parameters.size) return
  for (const name of given.keys()) if (!parameters.has(name)) throw unknownParameterError(name, parameters)
}

function missingParameterError(
  name: string,
  at: number,
  given: ReadonlyMap<string, Value>,
  named: ReadonlyMap<string, number>,
): TokenError {
  const others = [...given.keys()].filter((other) => !named.has(other))
  const near = nearestName(name, others)
  const listedNames = near === undefined ? others : [near]
  const verb = listedNames.length === 1 ? 'was' : 'were'
  const advice =
    listedNames.length === 0
      ? ''
      : `; ${formatParameterNames(listedNames)} ${verb} given, which the program does not use`
  return new TokenError('missing_parameter', `the parameter $${abbreviate(name)} is missing${advice}`, at)
}

function unknownParameterError(name: string, parameters: ReadonlyMap<string, number>): TokenError {
  const near = nearestName(name, parameters.keys())
  const known = near === undefined ? [...parameters.keys()] : [near]
  const advice = known.length === 0 ? '; it takes no parameters' : `; it takes ${formatParameterNames(known)}`
  return new TokenError(
    'unknown_parameter',
    // Do not change this wording. Published versions of the client parse it to find the parameter's name.
    `the program names no parameter $${abbreviate(name)}${advice}`,
    undefined,
  ).withParameter(name)
}

function formatParameterNames(names: readonly string[]): string {
  return formatNames(names.map((name) => `$${name}`))
}

/**
 * Returns the value in canonical form: without negative zero, and with sorted maps. A value that is already canonical
 * is not copied. Throws a TokenError if the value is not valid in the language, which can happen when a caller bypasses
 * the TypeScript types.
 */
function canonicalValue(value: Value, name: string, depth: number): Value {
  if (depth > limits.valueNestingMax) throw tooDeep(named(name), undefined)
  if (value === null) return value
  switch (typeof value) {
    case 'boolean':
      return value
    case 'string':
      if (value.isWellFormed()) return value
      throw invalid(`${named(name)} contains half of a surrogate pair, which is not a character`)
    case 'bigint':
      if (BigInt.asIntN(64, value) === value) return value
      throw invalid(`${named(name)} contains an int beyond 64 bits`)
    case 'number':
      // The language has no negative zero.
      if (Number.isFinite(value)) return Object.is(value, -0) ? 0 : value
      throw invalid(`${named(name)} contains a float that is not finite`)
    case 'object':
      if (value instanceof Uint8Array || value instanceof Lazy) return value
      if (isList(value)) return canonicalList(value, name, depth)
      if (isMap(value)) return canonicalMap(value, name, depth)
      break
  }
  throw invalid(`${named(name)} contains a value of an unsupported type`)
}

function canonicalList(list: readonly Value[], name: string, depth: number): readonly Value[] {
  checkElements(list.length, name)
  let changed: Value[] | undefined
  // Loop by index, so that holes in a sparse array are visited and rejected.
  for (let index = 0; index < list.length; index++) {
    const element = list[index] as Value
    const canonical = canonicalValue(element, name, depth + 1)
    if (Object.is(canonical, element)) continue
    changed ??= list.slice()
    changed[index] = canonical
  }
  return changed ?? list
}

function canonicalMap(map: ReadonlyMap<string, Value>, name: string, depth: number): ReadonlyMap<string, Value> {
  checkElements(map.size, name)
  let changed: Map<string, Value> | undefined
  let isOrdered = true
  let last: string | undefined
  for (const [key, item] of map) {
    if (typeof key !== 'string') throw invalid(`${named(name)} contains a map with a key that is not a string`)
    canonicalValue(key, name, depth)
    if (last !== undefined && compareKeys(last, key) > 0) isOrdered = false
    last = key
    const canonical = canonicalValue(item, name, depth + 1)
    if (Object.is(canonical, item)) continue
    changed ??= new Map(map)
    changed.set(key, canonical)
  }
  if (isOrdered) return changed ?? map
  return new Map([...(changed ?? map)].sort(([a], [b]) => compareKeys(a, b)))
}

function checkElements(count: number, name: string): void {
  if (count > limits.elementsMax)
    throw exceeded('elementsMax', `${named(name)} with ${count} elements`, count, undefined)
}

function tooLarge(bytes: number, name: string): TokenError {
  if (bytes === Number.POSITIVE_INFINITY) return tooDeep(named(name), undefined)
  // The real size may be larger than `bytes`, because counting stops at the limit.
  return exceeded('parametersBytesMax', `the size of the parameters, ${bytes} bytes or more,`, bytes, undefined)
}

function named(name: string): string {
  return `the parameter $${abbreviate(name)}`
}

function invalidKey(sentence: string, at: number): TokenError {
  return new TokenError('invalid_key', `the parameter $${sentence}`, at)
}

function invalid(sentence: string): TokenError {
  return new TokenError('invalid_argument', sentence, undefined)
}
