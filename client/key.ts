import { joinKey, type KeyPart, keyPartProblem } from '../lang/key-parts.ts'
import { keyProblem } from '../lang/keys.ts'
import { DecreeError } from './errors.ts'
import type { Float, Input, Value } from './value.ts'

export { type KeyPart, parseKey } from '../lang/key-parts.ts'

/**
 * Builds a key by joining parts with `/`: `key('order', 'ann', 7)` is `order/ann/00000000000000000007`. `parseKey`
 * splits a key back into its parts. In strings, `/` and `%` are escaped as `%2F` and `%25`.
 *
 * Keys sort by their parts: numbers by value, and strings by code point. A string may sort out of order if it contains
 * `/` or a character that precedes `/` in ASCII, such as a space or `-`.
 *
 * Throws `invalid_key` if a part is neither a string nor a number, or if the key is empty or too long.
 */
export function key(...parts: readonly KeyPart[]): string {
  for (const [index, part] of parts.entries()) {
    const problem = keyPartProblem(part)
    if (problem !== undefined) throw invalid(index, problem)
  }
  const made = joinKey(parts)
  const problem = keyProblem(made)
  if (problem !== undefined) throw new DecreeError('invalid_key', `the key ${problem}`)
  return made
}

/**
 * Builds a key prefix from parts: `keyPrefix('order', 'ann')` is `order/ann/`. The trailing slash keeps the prefix from
 * matching keys such as `order/anna/1`. Throws the same errors as `key`.
 */
export function keyPrefix(...parts: readonly KeyPart[]): string {
  return parts.length === 0 ? '' : key(...parts, '')
}

/** A string from a generated file, used as a prefix. `T` covers all declared keys that can begin with the string. */
export type TypedPrefix<T> = string & { readonly '~prefixed': T }

/** A key from a module's generated file. `T` is the declared type, and the property exists only as a type. */
export type GeneratedKey<T> = TypedPrefix<unknown> & { readonly '~value': T }

/** Any string except a `GeneratedKey`. */
export type OtherKey = string & { readonly '~value'?: never }

/** What can be written to a key of the declared type `T`. Null deletes the key. */
export type Writable<T> = T | WithFloats<T> | null

/**
 * Keeps TypeScript from inferring `T`, as `NoInfer` does since 5.4. An overload with `T = never` and `Explicit<T>` thus
 * applies only if the caller writes the type argument, which overrides a generated key's type.
 */
export type Explicit<T> = [T][T extends unknown ? 0 : never]

/** Like `ChangeOf`, but only the key determines `T`. */
export type DeclaredChange<T, Next = Writable<Explicit<T>>> = (old: T | null) => Next | Promise<Next>

type WithFloats<T> = Value extends T
  ? Input
  : T extends number
    ? T | Float
    : T extends Uint8Array
      ? T
      : { readonly [Name in keyof T]: WithFloats<T[Name]> }

function invalid(index: number, what: string): DecreeError {
  const message = `part ${index + 1} of the key is ${what}; it must be a string, or a number of at most 64 bits`
  return new DecreeError('invalid_key', message)
}
