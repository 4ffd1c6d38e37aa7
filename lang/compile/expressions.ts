import type { Call, Expression, Get } from '../ast.ts'
import { builtins } from '../builtins/index.ts'
import { TokenError } from '../errors.ts'
import { checkedKey, keyProblem } from '../keys.ts'
import { costs } from '../limits.ts'
import type { Value } from '../value.ts'
import { typeName } from '../values.ts'
import { share } from './change.ts'
import type { Facts } from './check.ts'
import { compileList, compileMap, compilePath } from './containers.ts'
import type { Evaluate, EvaluateBool, EvaluateKey } from './evaluate.ts'
import { coalesce, compare, compileChain, decide, minus, not } from './operators.ts'
import { compileScan } from './scan.ts'

/** Compiles a checked expression into a closure, which does not depend on the values of literals. */
export function compileExpression(expression: Expression, facts: Facts): Evaluate {
  const { at } = expression
  const compile = (part: Expression): Evaluate => compileExpression(part, facts)
  switch (expression.type) {
    case 'constant': {
      const { value } = expression
      return () => value
    }
    case 'literal': {
      const { slot } = expression
      return (frame) => frame.literals[slot] ?? null
    }
    case 'variable':
      return compileVariable(expression.name, facts, facts.changed.has(expression.name))
    case 'parameter': {
      const { name } = expression
      return (frame) => frame.parameters.get(name) ?? null
    }
    case 'list':
      return compileList(expression, compile)
    case 'map':
      return compileMap(expression, compile)
    case 'get':
    case 'exists':
    case 'version':
    case 'revision':
    case 'expires':
      return compileGet(expression, facts)
    case 'scan':
      return compileScan(expression, compile)
    case 'call':
      return compileCall(expression, facts)
    case 'unary':
      if (expression.operator === '-') return minus(compile(expression.operand), at)
      return not(compileBool(expression.operand, facts, 'the operand of !'), at)
    case 'logic': {
      const { operator, operands } = expression
      if (operator === '??') return coalesce(operands.map(compile), at)
      const conditions = operands.map((operand) => compileBool(operand, facts, `an operand of ${operator}`))
      return decide(operator === '||', conditions, at)
    }
    case 'comparison':
      return compare(expression.operator, compile(expression.left), compile(expression.right), at)
    case 'sum':
    case 'product':
      return compileChain(expression, compile)
    case 'path':
      return compilePath(expression, compileLook(expression.target, facts), compile)
    default:
      return expression satisfies never
  }
}

/** Compiles an expression that must be a bool. `role` is the subject of the error message. */
export function compileBool(expression: Expression, facts: Facts, role: string): EvaluateBool {
  const { at } = expression
  const evaluate = compileExpression(expression, facts)
  return (frame) => {
    const value = evaluate(frame)
    if (typeof value === 'boolean') return value
    throw new TokenError('type_error', `${role} must be a bool, not ${typeName(value)}${adviceOnBool(value, role)}`, at)
  }
}

/** What a condition that is no bool probably asks: whether there is a value. */
function adviceOnBool(value: Value, role: string): string {
  if (role.endsWith('||')) {
    const other = typeof value === 'string' ? '+ to join texts' : 'compare it, as in x != null'
    return `; write ?? for another value in place of null, or ${other}`
  }
  const sign = role.endsWith('!') ? '==' : '!='
  if (typeof value === 'bigint' || typeof value === 'number') return `; compare it, as in n ${sign} 0`
  if (typeName(value) === 'list') return `; compare it, as in len(x) ${sign === '==' ? '==' : '>'} 0`
  const absent = value === null ? ', or x ?? false if it is a bool' : ''
  return `; write x ${sign} null to ask whether it ${sign === '==' ? 'is absent' : 'exists'}${absent}`
}

/** Compiles an expression that is used as a key. */
export function compileKey(key: Expression, facts: Facts): EvaluateKey {
  // Literals are checked in `bind`, and parameters before the program runs.
  if (key.type === 'literal') {
    const { slot } = key
    return (frame) => frame.literals[slot] as string
  }
  if (key.type === 'parameter') {
    const { name } = key
    return (frame) => frame.parameters.get(name) as string
  }
  const { at } = key
  const evaluate = compileExpression(key, facts)
  return (frame) => checkedKey(evaluate(frame), keyProblem, 'a key', at)
}

/** The slot of a variable. */
export function slotOf(name: string, { variables }: Facts): number {
  const slot = variables.get(name)
  if (slot === undefined) throw new Error(`the variable ${name} has no slot, although the checker has seen it`)
  return slot
}

/** Compiles an expression of whose value nothing keeps the whole list or map. */
function compileLook(expression: Expression, facts: Facts): Evaluate {
  return expression.type === 'variable'
    ? compileVariable(expression.name, facts, false)
    : compileExpression(expression, facts)
}

/** `isShared`: something may keep the list or map of a variable that is changed in place. */
function compileVariable(name: string, facts: Facts, isShared: boolean): Evaluate {
  const slot = slotOf(name, facts)
  const read: Evaluate = isShared ? share(slot) : (frame) => frame.variables[slot] ?? null
  if (!facts.deletesRanges) return read
  return (frame) => {
    frame.nullJoins?.read(slot)
    return read(frame)
  }
}

function compileGet({ type, key: expression, at }: Get, facts: Facts): Evaluate {
  const key = compileKey(expression, facts)
  switch (type) {
    case 'get':
      return (frame) => frame.get(key(frame), at)
    case 'exists':
      return (frame) => frame.exists(key(frame), at)
    case 'version':
      return (frame) => frame.version(key(frame), at)
    case 'revision':
      return (frame) => frame.revision(key(frame), at)
    case 'expires':
      return (frame) => frame.expires(key(frame), at)
    default:
      return type satisfies never
  }
}

function compileCall({ name, args, at }: Call, facts: Facts): Evaluate {
  const builtin = builtins.get(name)
  if (builtin === undefined) throw new Error(`there is no function ${name}, although the checker has seen it`)
  const compile = LOOKING.has(name) ? compileLook : compileExpression
  const compiled = args.map((arg) => compile(arg, facts))
  return (frame) => {
    const values = compiled.map((arg) => arg(frame))
    frame.step(at, costs.call)
    return builtin.call(values, frame, at)
  }
}

/** Functions that loops often call with a list or map that they change. Their results contain no argument. */
const LOOKING: ReadonlySet<string> = new Set(['len', 'contains'])
