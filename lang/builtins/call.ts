import { exceeded, type LanguageErrorCode, TokenError } from '../errors.ts'
import { keyProblem } from '../keys.ts'
import { limits } from '../limits.ts'
import { opened, type Value } from '../value.ts'
import { describeNonInt, equalValues, isList, isMap, spendBytes, typeName } from '../value-operations.ts'
import type { Builtin, CallContext, OwnedPage } from './builtin.ts'
import { collisionWeight, entriesWeight, Meter } from './weights.ts'

/**
 * Represents one call to a built-in function. Provides the execution context, cost accounting, and argument checks with
 * consistent error messages.
 */
export class BuiltinCall {
  readonly context: CallContext
  readonly #signature: string
  readonly #at: number

  constructor(signature: string, context: CallContext, at: number) {
    this.#signature = signature
    this.context = context
    this.#at = at
  }

  /**
   * Charges work against the program's cost limit. One unit of `weight` is roughly the work of processing one byte (see
   * `weights`).
   */
  weigh(weight: number): void {
    spendBytes(weight, this.context.spend)
  }

  /** Returns a meter that adds up many small charges. Use it in loops instead of calling `weigh` for each step. */
  meter(): Meter {
    return new Meter(this.context.spend)
  }

  /**
   * Call this before building a string or bytes value. Throws if the value would be too large. Otherwise charges the
   * program for the value's size.
   */
  build(bytes: number): void {
    this.checkBytes(bytes)
    this.weigh(bytes)
  }

  /** Checks the size limit and charges `weight` per element. Call this before building a list. */
  buildElements(count: number, weight: number): void {
    this.checkCount(count)
    this.weigh(count * weight)
  }

  /**
   * Checks `count` against the size limit, and charges the program for that many entries. Call this before building a
   * map from `source`. Very long keys in `source` cost extra (see `collisionWeight`).
   */
  buildEntries(count: number, source: ReadonlyMap<string, Value>): void {
    this.checkCount(count)
    this.weigh(entriesWeight(count) + collisionWeight(source))
  }

  equal(a: Value, b: Value): boolean {
    return equalValues(a, b, this.context.spend, this.#at, this.context.isStrict)
  }

  /** Emits a warning about a probable mistake. The message must not include any run-time data. */
  note(sentence: string): void {
    this.context.notes?.add(this.#at, sentence)
  }

  log(format: () => string): void {
    this.context.log?.(this.#at, format)
  }

  string(value: Value, parameter: string): string {
    if (typeof value === 'string') return value
    throw this.wrongType(parameter, 'a string', value, '""')
  }

  /** Checks that a map key is a string and returns it. Charges for the key's length, because a lookup compares keys. */
  mapKey(value: Value, parameter: string): string {
    const key = this.string(value, parameter)
    this.weigh(key.length)
    return key
  }

  /** Validates the key and calls `Transaction.entry`. */
  entry(key: Value): Value {
    return this.context.transaction.entry(this.key(key), this.#at)
  }

  /** Validates the key and calls `Transaction.keysOwnedBy`. */
  owned(key: Value, page?: OwnedPage): Value {
    return this.context.transaction.keysOwnedBy(this.key(key), this.#at, page)
  }

  key(value: Value): string {
    const problem = keyProblem(value)
    if (problem === undefined && typeof value === 'string') return value
    throw this.invalidKey(`the key ${problem}`)
  }

  int(value: Value, parameter: string): bigint {
    if (typeof value === 'bigint') return value
    throw this.wrongType(parameter, 'an int', value, '0')
  }

  number(value: Value, parameter: string): bigint | number {
    if (typeof value === 'bigint' || typeof value === 'number') return value
    throw this.wrongType(parameter, 'a number', value, '0')
  }

  list(value: Value, parameter: string): readonly Value[] {
    const list = opened(value)
    if (isList(list)) return list
    throw this.wrongType(parameter, 'a list', value, '[]')
  }

  map(value: Value, parameter: string): ReadonlyMap<string, Value> {
    const map = opened(value)
    if (isMap(map)) return map
    throw this.wrongType(parameter, 'a map', value, '{}')
  }

  /**
   * Builds the error for an argument of the wrong type. `expected` describes the valid types, e.g. `a string or list`.
   * `instead` is a default value to suggest if the argument is null, e.g. the `{}` in `a ?? {}`.
   */
  wrongType(parameter: string, expected: string, value: Value, instead?: string): TokenError {
    const advice = value === null && instead !== undefined ? `; write a ?? ${instead} where a may be absent` : ''
    const found = /\bint\b/.test(expected) ? describeNonInt(value) : typeName(value)
    return this.typeError(`${parameter} must be ${expected}, not ${found}${advice}`)
  }

  typeError(sentence: string): TokenError {
    return this.#fault('type_error', sentence)
  }

  invalid(sentence: string): TokenError {
    return this.#fault('invalid_argument', sentence)
  }

  invalidKey(sentence: string): TokenError {
    return this.#fault('invalid_key', sentence)
  }

  overflow(sentence: string): TokenError {
    return this.#fault('overflow', sentence)
  }

  divisionByZero(sentence: string): TokenError {
    return this.#fault('division_by_zero', sentence)
  }

  checkBytes(bytes: number): void {
    if (bytes <= limits.valueBytesMax) return
    throw exceeded('valueBytesMax', `${this.#signature}: a value of ${bytes} bytes`, bytes, this.#at)
  }

  checkCount(count: number): void {
    if (count <= limits.elementsMax) return
    throw exceeded('elementsMax', `${this.#signature}: a list or map of ${count} elements`, count, this.#at)
  }

  /** Throws if `depth`, the number of lists and maps that enclose a value, exceeds the nesting limit. */
  checkDepth(depth: number): void {
    if (depth <= limits.valueNestingMax) return
    const levels = limits.valueNestingMax + 1
    const what = `${this.#signature}: the nesting of the value, ${levels} levels or more,`
    throw exceeded('valueNestingMax', what, levels, this.#at)
  }

  #fault(code: LanguageErrorCode, sentence: string): TokenError {
    return new TokenError(code, `${this.#signature}: ${sentence}`, this.#at)
  }
}

/**
 * Defines a built-in function. `signature` has the form `name(parameters)`. Optional parameters end with `?`. An
 * ellipsis makes the function variadic, in which case only the first parameter is required.
 *
 * `run` implements the function. `change` is an optional second implementation that avoids a copy by modifying the
 * first argument in place (see `Builtin.change`).
 */
export function define(signature: string, types: string, summary: string, run: Run, change?: Run): Builtin {
  const [name = '', ...parameters] = signature.match(/[^(), ]+/g) ?? []
  const least = parameters.filter((parameter) => !parameter.endsWith('?')).length
  return {
    name,
    signature,
    types,
    summary,
    arity: parameters.includes('...') ? [Math.min(1, least - 1), Number.POSITIVE_INFINITY] : [least, parameters.length],
    call: (args, context, at) => run(args, new BuiltinCall(signature, context, at)),
    ...(change && { change: (args, context, at) => change(args, new BuiltinCall(signature, context, at)) }),
  }
}

type Run = (args: readonly Value[], call: BuiltinCall) => Value
