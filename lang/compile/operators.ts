import type { Comparison, Expression, Product, Sum } from '../ast.ts'
import { BuiltinCall } from '../builtins/call.ts'
import { isContained } from '../builtins/sequences.ts'
import { TokenError } from '../errors.ts'
import { add, divide, multiply, negate, type Operation, remainder, subtract } from '../runtime/arithmetic.ts'
import { compareValues } from '../runtime/compare.ts'
import type { Frame } from '../runtime/frame.ts'
import type { Value } from '../value.ts'
import { equalValues, typeName } from '../value-operations.ts'
import type { Compile, Evaluate, EvaluateBool } from './evaluate.ts'

/** The arithmetic operators. */
export const OPERATIONS = {
  '+': add,
  '-': subtract,
  '*': multiply,
  '/': divide,
  '%': remainder,
} as const satisfies Readonly<Record<string, Operation>>

/** Compiles a chain such as `first + term - term …`, which is evaluated from left to right. */
export function compileChain({ first, terms }: Sum | Product, compile: Compile): Evaluate {
  const start = compile(first)
  // Extract `type` here, so that the closures below do not keep the syntax node `first` in memory.
  const { type } = first
  const compiled = terms.map(({ operator, operand, at }, index) => {
    const joins = index === 0 && operator === '+' && READS.has(type)
    const apply: Operation = joins ? addToRead(type) : OPERATIONS[operator]
    return { apply, operand: compile(operand), at }
  })
  return (frame) => {
    let result = start(frame)
    for (const { apply, operand, at } of compiled) {
      const right = operand(frame)
      frame.step(at)
      const left = result
      result = apply(left, right, at, frame.spend)
      checkNullConcatenation(left, right, result, frame, at)
    }
    return result
  }
}

/**
 * Detects accidental concatenation with null, such as `"user/" + id` where `id` is null.
 *
 * In a module, the concatenation itself is an error. Elsewhere, using the result as a key causes a warning, and using
 * it as the prefix of a `delete scan` causes an error.
 */
export function checkNullConcatenation(left: Value, right: Value, sum: Value, frame: Frame, at: number): void {
  if (typeof sum !== 'string' && !(sum instanceof Uint8Array)) return
  if (frame.isStrict && (left === null || right === null)) {
    const sentence = `cannot add ${typeName(left)} and ${typeName(right)}; use ?? to give a default for null`
    throw new TokenError('type_error', sentence, at)
  }
  frame.nullJoins?.recordAddition(left, right, sum)
  frame.notes.recordAddition(left, right, sum)
}

/**
 * Read operators that bind more tightly than `+`. It is a common mistake to write `exists "user/" + id` instead of
 * `exists ("user/" + id)`.
 */
const READS: ReadonlySet<Expression['type']> = new Set(['exists', 'version', 'revision', 'expires', 'scan'])

/**
 * Returns a `+` operation with a more helpful type error, for mistakes such as writing `exists "user/" + id` instead of
 * `exists ("user/" + id)`. `type` is the name of the read operator, e.g. `exists`.
 */
function addToRead(type: string): Operation {
  return (left, right, at, spend) => {
    if (left === null || typeof right !== 'string') return add(left, right, at, spend)
    const advice = typeName(left) === 'list' ? '' : ', or str(x) to join'
    const sentence = `cannot add ${typeName(left)} and string; write ${type} (a + b) for a computed key${advice}`
    throw new TokenError('type_error', sentence, at)
  }
}

export function not(operand: EvaluateBool, at: number): Evaluate {
  return (frame) => {
    frame.step(at)
    return !operand(frame)
  }
}

export function minus(operand: Evaluate, at: number): Evaluate {
  return (frame) => {
    const value = operand(frame)
    frame.step(at)
    return negate(value, at)
  }
}

/** Implements `&&` and `||`. `deciding` is the value that stops the evaluation: false for `&&`, true for `||`. */
export function shortCircuit(deciding: boolean, operands: readonly EvaluateBool[], at: number): Evaluate {
  return (frame) => {
    for (const operand of operands) {
      frame.step(at)
      if (operand(frame) === deciding) return deciding
    }
    return !deciding
  }
}

/** Implements `??`, which returns the first operand that is not null. */
export function coalesce(operands: readonly Evaluate[], at: number): Evaluate {
  return (frame) => {
    for (const operand of operands) {
      frame.step(at)
      const value = operand(frame)
      if (value !== null) return value
    }
    return null
  }
}

/**
 * Implements a chain of conditionals, such as `a ? b : c ? d : otherwise`. The first true condition selects the result.
 */
export function choose(
  choices: readonly { readonly condition: EvaluateBool; readonly value: Evaluate; readonly at: number }[],
  otherwise: Evaluate,
): Evaluate {
  return (frame) => {
    for (const { condition, value, at } of choices) {
      frame.step(at)
      if (condition(frame)) return value(frame)
    }
    return otherwise(frame)
  }
}

/**
 * Compiles a comparison.
 *
 * Set `comparesInput` if an operand may come from a parameter. The comparison then warns if one operand is an empty
 * string and the other is null. Outside modules, these values compare equal, so an empty parameter could accidentally
 * match the null returned for a missing key.
 */
export function compare(
  { operator, at }: Comparison,
  left: Evaluate,
  right: Evaluate,
  comparesInput: boolean,
): Evaluate {
  if (operator === 'in') {
    return (frame) => {
      const element = left(frame)
      const container = right(frame)
      frame.step(at)
      return isContained(container, element, new BuiltinCall('y in x', frame, at))
    }
  }
  if (operator === '==' || operator === '!=') {
    const wanted = operator === '=='
    return (frame) => {
      const a = left(frame)
      const b = right(frame)
      frame.step(at)
      if (comparesInput && (a === null || b === null) && (a ?? b) === '') frame.notes.add(at, NULL_EQUALS_EMPTY)
      return equalValues(a, b, frame.spend, at, frame.isStrict) === wanted
    }
  }
  const holds = ORDERS[operator]
  return (frame) => {
    const a = left(frame)
    const b = right(frame)
    frame.step(at)
    return holds(compareValues(a, b, at, frame.spend))
  }
}

const NULL_EQUALS_EMPTY =
  'null was compared with "", which counts as equal; tell them apart with exists or type(x), or use a module'

const ORDERS = {
  '<': (order: number) => order < 0,
  '<=': (order: number) => order <= 0,
  '>': (order: number) => order > 0,
  '>=': (order: number) => order >= 0,
} as const
