import type { Comparison, Expression, Product, Sum } from '../ast.ts'
import { TokenError } from '../errors.ts'
import { add, divide, multiply, negate, type Operation, remainder, subtract } from '../runtime/arithmetic.ts'
import { compareValues } from '../runtime/compare.ts'
import { equalValues, typeName } from '../values.ts'
import type { Compile, Evaluate, EvaluateBool } from './evaluate.ts'

/** The arithmetic operators. */
export const OPERATIONS = {
  '+': add,
  '-': subtract,
  '*': multiply,
  '/': divide,
  '%': remainder,
} as const satisfies Readonly<Record<string, Operation>>

/** `first + term - term …`, evaluated from left to right. */
export function compileChain({ first, terms }: Sum | Product, compile: Compile): Evaluate {
  const start = compile(first)
  // The closures below keep what they name in memory, so they do not name `first`.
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
      frame.nullJoins?.added(left, right, result)
    }
    return result
  }
}

/** What reads something else than a value, so that a string behind `+` most likely belongs to the key. */
const READS: ReadonlySet<Expression['type']> = new Set(['exists', 'version', 'revision', 'expires', 'scan'])

/** `+` behind a read of this type, such as `exists "user/" + id`. */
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

/** `&&` and `||`: evaluates operands until one is `deciding`, which is then the result. */
export function decide(deciding: boolean, operands: readonly EvaluateBool[], at: number): Evaluate {
  return (frame) => {
    for (const operand of operands) {
      frame.step(at)
      if (operand(frame) === deciding) return deciding
    }
    return !deciding
  }
}

/** `??`: returns the first operand that is not null. */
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

export function compare(operator: Comparison['operator'], left: Evaluate, right: Evaluate, at: number): Evaluate {
  if (operator === '==' || operator === '!=') {
    const wanted = operator === '=='
    return (frame) => {
      const a = left(frame)
      const b = right(frame)
      frame.step(at)
      return equalValues(a, b, frame.spend, at) === wanted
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

const ORDERS = {
  '<': (order: number) => order < 0,
  '<=': (order: number) => order <= 0,
  '>': (order: number) => order > 0,
  '>=': (order: number) => order >= 0,
} as const
