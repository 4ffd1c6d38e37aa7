import { compareKeys, type Value } from '../../../lang/index.ts'
import { opened } from '../../../lang/value.ts'
import { isList as isListValue } from '../../../lang/value-operations.ts'
import { isObject, type Json } from '../json.ts'

/** Converts a JSON value from a history to a Decree value. Integers become ints, and other numbers become floats. */
export function fromJson(json: Json): Value {
  if (typeof json === 'number') return Number.isInteger(json) ? BigInt(json) : json
  if (typeof json !== 'object' || json === null) return json
  if (isList(json)) return json.map(fromJson)
  const special = decodeTaggedValue(json)
  if (special !== undefined) return special
  const pairs = Object.entries(json).sort(([a], [b]) => compareKeys(a, b))
  return new Map(pairs.map(([name, inner]) => [name, fromJson(inner)]))
}

/**
 * Whether a Decree value matches the JSON value recorded in a history. A JSON integer matches both an int and an equal
 * float.
 */
export function matchesJson(given: Value, json: Json | undefined): boolean {
  const value = opened(given)
  if (json === undefined) return false
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return value === json
  if (typeof value === 'bigint' || typeof value === 'number') {
    if (typeof json === 'number') {
      return typeof value === 'number' ? value === json : Number.isInteger(json) && BigInt(json) === value
    }
    return isObject(json) && decodeTaggedValue(json) === value
  }
  if (value instanceof Uint8Array) {
    const special = isObject(json) ? decodeTaggedValue(json) : undefined
    return special instanceof Uint8Array && Buffer.compare(value, special) === 0
  }
  if (value instanceof Map) {
    if (!isObject(json) || Object.keys(json).length !== value.size) return false
    for (const [name, inner] of value) if (!Object.hasOwn(json, name) || !matchesJson(inner, json[name])) return false
    return true
  }
  if (!isListValue(value) || !Array.isArray(json) || json.length !== value.length) return false
  return value.every((inner, index) => matchesJson(inner, json[index]))
}

/** Converts a value to JSON as used in histories. */
export function toJson(given: Value): Json {
  const value = opened(given)
  if (typeof value === 'bigint') {
    return Number.isSafeInteger(Number(value)) ? Number(value) : { $int: String(value) }
  }
  if (value instanceof Uint8Array) return { $bytes: Buffer.from(value).toString('base64') }
  if (value instanceof Map) return Object.fromEntries([...value].map(([name, inner]) => [name, toJson(inner)]))
  return isListValue(value) ? value.map(toJson) : (value as Json)
}

function decodeTaggedValue(json: Readonly<Record<string, Json>>): bigint | number | Uint8Array | undefined {
  const [pair, second] = Object.entries(json)
  if (pair === undefined || second !== undefined) return undefined
  const [name, content] = pair
  if (name === '$int' && typeof content === 'string' && /^-?\d+$/.test(content)) return BigInt(content)
  if (name === '$float' && typeof content === 'number') return content
  if (name === '$bytes' && typeof content === 'string') return Uint8Array.from(Buffer.from(content, 'base64'))
  return undefined
}

function isList(json: Json): json is readonly Json[] {
  return Array.isArray(json)
}
