import type { Expression, ProgramNode } from '../../lang/ast.ts'
import type { Value } from '../../lang/value.ts'
import { arbitraryFrom, type Choices } from './choices.ts'
import { naiveBuiltins } from './naive-builtins.ts'
import type { Kind } from './naive-values.ts'
import { layOut } from './print.ts'
import { SIGNATURES, TEXTS } from './random-call.ts'
import type { RandomCase } from './random-tree.ts'
import { randomValue } from './random-value.ts'
import { render } from './spelling.ts'

const KINDS: readonly Kind[] = ['null', 'bool', 'int', 'float', 'string', 'bytes', 'list', 'map']

/**
 * Adds a parameter with a random value, and returns an expression that refers to the parameter. If `texts` is provided,
 * half of the string values are picked from that list.
 */
type Parameter = (kind: Kind, texts?: readonly string[]) => Expression

/**
 * Generates a program that applies a single operation to random parameters. This covers a far wider range of operands
 * than random programs would compute on their own.
 */
export function randomOperation(choices: Choices): RandomCase {
  const parameters = new Map<string, Value>()
  const parameter: Parameter = (kind, texts) => {
    const name = `p${parameters.size}`
    const isAny = kind === 'null' || choices.chance(3)
    const isReadable = texts !== undefined && kind === 'string' && choices.chance(50)
    parameters.set(name, isReadable ? choices.pick(texts) : randomValue(choices, isAny ? choices.pick(KINDS) : kind, 3))
    return { type: 'parameter', name, at: 0 }
  }
  const value = choices.chance(60) ? call(choices, parameter) : operator(choices, parameter)
  const program: ProgramNode = { type: 'program', body: [{ type: 'return', value, at: 0 }], at: 0 }
  const laidOut = layOut(program, [], null)
  const state = { revision: 0, entries: new Map() }
  return { ...laidOut, text: render(laidOut.tokens, null), state, parameters, nowMs: 0 }
}

export const randomOperations = arbitraryFrom(randomOperation)

/**
 * Generates a call with a valid number of arguments. The argument kinds usually match the function's signature, but are
 * random in 25% of calls.
 */
function call(choices: Choices, parameter: Parameter): Expression {
  const [, name, ...takes] = choices.pick(SIGNATURES)
  if (!choices.chance(25))
    return { type: 'call', name, args: takes.map((kind) => parameter(kind, TEXTS.get(name))), at: 0 }
  const { least, most } = naiveBuiltins.get(name) ?? { least: 0, most: 0 }
  const count = least + choices.below(Math.min(most, least + 2) - least + 1)
  return { type: 'call', name, args: Array.from({ length: count }, () => parameter('null')), at: 0 }
}

function operator(choices: Choices, parameter: Parameter): Expression {
  const kind = choices.pick(KINDS)
  const other =
    (kind === 'int' || kind === 'float') && choices.chance(40) ? choices.pick(['int', 'float'] as const) : kind
  if (choices.chance(15)) {
    const target = parameter(choices.pick(['list', 'map'] as const))
    const step = { type: 'index', index: parameter(choices.pick(['int', 'string'] as const)), at: 0 } as const
    return { type: 'path', target, steps: [step], at: 0 }
  }
  if (choices.chance(10)) {
    const right = parameter(choices.pick(['list', 'map', 'string'] as const))
    return { type: 'comparison', operator: 'in', left: parameter(kind), right, at: 0 }
  }
  const left = parameter(kind)
  const right = parameter(other)
  switch (choices.below(5)) {
    case 0:
      return { type: 'comparison', operator: choices.pick(['==', '!=']), left, right, at: 0 }
    case 1:
      return { type: 'comparison', operator: choices.pick(['<', '<=', '>', '>=']), left, right, at: 0 }
    case 2: {
      const sign = choices.pick(['+', '+', '-'] as const)
      return { type: 'sum', first: left, terms: [{ operator: sign, operand: right, at: 0 }], at: 0 }
    }
    case 3: {
      const sign = choices.pick(['*', '/', '%'] as const)
      return { type: 'product', first: left, terms: [{ operator: sign, operand: right, at: 0 }], at: 0 }
    }
    default:
      return { type: 'logic', operator: choices.pick(['??', '&&', '||']), operands: [left, right], at: 0 }
  }
}
