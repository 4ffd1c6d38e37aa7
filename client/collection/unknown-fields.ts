import { encodeValue, type Input, isPlain, type Value } from '../value.ts'

/**
 * Preserves fields that the schema does not define, by copying them from the `stored` value into the updated value,
 * `next`. `known` is the part of `stored` that the schema does define.
 *
 * For example, if `stored` is `{ a, b }` and `known` is `{ a }`, we copy only `b`.
 */
export function withUnknownFields(stored: Value | undefined, known: Input | undefined, next: Input): Input {
  if (Array.isArray(stored) && Array.isArray(known) && Array.isArray(next)) return mergeLists(stored, known, next)
  if (!isMap(stored) || !isMap(known) || !isMap(next)) return next
  const storedFields = fieldsOf(stored)
  const knownFields = fieldsOf(known)
  const merged = new Map<string, Input>([...storedFields].filter(([name]) => !knownFields.has(name)))
  for (const [name, value] of fieldsOf(next)) {
    merged.set(name, withUnknownFields(storedFields.get(name), knownFields.get(name), value))
  }
  return Object.fromEntries(merged)
}

/**
 * Preserves the unknown fields of list elements. Elements have no ids, so we must guess which old element each new one
 * came from. We match by value first. If the list has kept its length, we match the rest by position.
 */
function mergeLists(stored: readonly Value[], known: readonly Input[], next: readonly Input[]): Input {
  if (stored.length !== known.length) return next
  const before = known.map(fingerprint)
  const after = next.map(fingerprint)
  const isInPlace = (index: number) => known.length === next.length && before[index] === after[index]
  // To recognize elements that have moved, look up their old indexes by fingerprint. Insert the indexes in reverse, so
  // that `pop` returns duplicates in their original order.
  const unmatched = new Map<string, number[]>()
  for (const [index, print] of [...before.entries()].reverse()) {
    const indexes = unmatched.get(print) ?? []
    unmatched.set(print, indexes)
    if (!isInPlace(index)) indexes.push(index)
  }
  const origins = after.map((print, index) => (isInPlace(index) ? index : unmatched.get(print)?.pop()))
  const matched = new Set(origins)
  return next.map((element, index) => {
    const origin = origins[index] ?? (known.length === next.length && !matched.has(index) ? index : undefined)
    return origin === undefined ? element : withUnknownFields(stored[origin], known[origin], element)
  })
}

/**
 * Returns a string that identifies a value. Two values have the same fingerprint if their stored encodings are equal.
 */
function fingerprint(value: Input): string {
  return Buffer.from(encodeValue(value, '$value')).toString('latin1')
}

function isMap(value: unknown): value is { readonly [name: string]: Input } {
  return typeof value === 'object' && value !== null && isPlain(value)
}

/** Returns a map's fields. Omits undefined fields, as the store does. */
function fieldsOf<T>(map: { readonly [name: string]: T }): ReadonlyMap<string, T> {
  return new Map(Object.entries(map).filter(([, value]) => value !== undefined))
}
