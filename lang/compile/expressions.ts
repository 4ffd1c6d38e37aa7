import type { CallExpression, Comparison, Expression, Get, Scan, Variable } from '../ast.ts'
import { builtins } from '../builtins/index.ts'
import { expectTimeZones } from '../builtins/time-zones.ts'
import { hasZone } from '../builtins/weights.ts'
import { TokenError } from '../errors.ts'
import { calledIndex } from '../indexes/definition.ts'
import { checkedKey, keyProblem } from '../keys.ts'
import { costs } from '../limits.ts'
import type { Value } from '../value.ts'
import { typeName } from '../value-operations.ts'
import { ABORTED, compileRoutineCall } from './calls.ts'
import { compileSharingRead } from './change.ts'
import { compileList, compileMap, compilePath } from './containers.ts'
import { checkedEntry, checkedValue, checkingEntries, compileKeyCall, mayBeDeclared } from './declared-keys.ts'
import type { Evaluate, EvaluateBool, EvaluateKey, Scope } from './evaluate.ts'
import { compileIndexRange, compileLookUp, compileTotal } from './index-reads.ts'
import { compileComprehension } from './loops.ts'
import { choose, coalesce, compare, compileChain, minus, not, shortCircuit } from './operators.ts'
import { compileKeyRange, compileSelection } from './page.ts'
import { compileScan } from './scan.ts'
import { compileTemplate } from './template.ts'

/** Compiles a checked expression into a closure that evaluates it. */
export function compileExpression(expression: Expression, scope: Scope): Evaluate {
  const { at } = expression
  const compile = (part: Expression): Evaluate => compileExpression(part, scope)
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
      return compileVariable(expression, scope, scope.changed.has(expression.name))
    case 'parameter': {
      const { name } = expression
      return (frame) => frame.parameters.get(name) ?? null
    }
    case 'template':
      return compileTemplate(expression, compile)
    case 'comprehension': {
      const condition = expression.condition && compileBool(expression.condition, scope, 'the condition of if')
      return compileComprehension(expression, localSlot(at, scope), condition, compile, scope)
    }
    case 'conditional': {
      const choices = expression.choices.map(({ condition, value, at }) => ({
        condition: compileBool(condition, scope, 'the condition before ?'),
        value: compile(value),
        at,
      }))
      return choose(choices, compile(expression.otherwise))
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
      return compileGet(expression, scope)
    case 'scan':
      return compileScanOrPage(expression, scope)
    case 'call': {
      const key = scope.keys?.get(expression.name)
      if (key !== undefined) return compileKeyCall(expression, key, compile)
      const routine = scope.routines?.get(expression.name)
      return routine === undefined ? compileCall(expression, scope) : compileRoutineCall(expression, routine, compile)
    }
    case 'unary':
      if (expression.operator === '-') return minus(compile(expression.operand), at)
      return not(compileBool(expression.operand, scope, 'the operand of !'), at)
    case 'logic': {
      const { operator, operands } = expression
      if (operator === '??') return coalesce(operands.map(compile), at)
      const conditions = operands.map((operand) => compileBool(operand, scope, `an operand of ${operator}`))
      return shortCircuit(operator === '||', conditions, at)
    }
    case 'abort': {
      const value = compile(expression.value)
      return (frame) => {
        frame.step(at)
        frame.nullJoins?.begin()
        frame.end(value(frame), true, at)
        throw ABORTED
      }
    }
    case 'comparison':
      return compileComparison(expression, scope)
    case 'sum':
    case 'product':
      return compileChain(expression, compile)
    case 'path': {
      const { target, steps } = expression
      const index = calledIndex(target, scope)
      if (index !== undefined && target.type === 'call' && steps[0]?.type === 'member')
        return compileTotal(steps[0].name, target, index, compile)
      return compilePath(expression, compileBorrowed(target, scope), compile)
    }
    default:
      return expression satisfies never
  }
}

/** Compiles an expression that must evaluate to a bool. `role` names the expression in the error message. */
export function compileBool(expression: Expression, scope: Scope, role: string): EvaluateBool {
  const { at } = expression
  const evaluate = compileExpression(expression, scope)
  return (frame) => {
    const value = evaluate(frame)
    if (typeof value === 'boolean') return value
    throw new TokenError('type_error', `${role} must be a bool, not ${typeName(value)}${adviceOnBool(value, role)}`, at)
  }
}

/** Suggests a fix for a condition that is not a bool, e.g. writing `x != null` instead of `x`. */
function adviceOnBool(value: Value, role: string): string {
  if (role.endsWith('||')) {
    const other = typeof value === 'string' ? '+ to join strings' : 'compare it, as in x != null'
    return `; write ?? to replace null with a default, or ${other}`
  }
  const sign = role.endsWith('!') ? '==' : '!='
  if (typeof value === 'bigint' || typeof value === 'number') return `; compare it, as in n ${sign} 0`
  if (typeName(value) === 'list') return `; compare it, as in len(x) ${sign === '==' ? '==' : '>'} 0`
  const absent = value === null ? ', or x ?? false if it is a bool' : ''
  return `; write x ${sign} null to test whether it ${sign === '==' ? 'is absent' : 'exists'}${absent}`
}

/** Compiles an expression that is used as a key. */
export function compileKey(key: Expression, scope: Scope): EvaluateKey {
  // Literal and parameter keys are validated before the program runs, so only computed keys need a check here.
  if (key.type === 'literal') {
    const { slot } = key
    return (frame) => frame.literals[slot] as string
  }
  if (key.type === 'parameter') {
    const { name } = key
    return (frame) => frame.parameters.get(name) as string
  }
  const { at } = key
  const evaluate = compileExpression(key, scope)
  return (frame) => frame.notes.usedAsKey(checkedKey(evaluate(frame), keyProblem, 'a key', at), at)
}

/** Returns the variable's index in `frame.variables`. */
export function slotOf(name: string, { variables }: Scope): number {
  const slot = variables.get(name)
  if (slot === undefined) throw new Error(`the checker assigned no slot to the variable ${name}`)
  return slot
}

/** Returns the index in `frame.variables` of the comprehension variable at token `at`. */
function localSlot(at: number, { variables, locals }: Scope): number {
  const index = locals.get(at)
  if (index === undefined) throw new Error(`the checker assigned no slot to the variable at token ${at}`)
  return variables.size + index
}

function compileComparison(comparison: Comparison, scope: Scope): Evaluate {
  const { left, right } = comparison
  // Determine whether an operand may come from a parameter. If so, `compare` warns when null is compared with an empty
  // string. For example, `get "code" == $code` can be true by accident if the key is missing and `$code` is empty.
  const isComputed = ({ type }: Expression) => type !== 'literal' && type !== 'constant'
  const hasParameter = left.type === 'parameter' || right.type === 'parameter'
  const comparesInput = hasParameter || (scope.parameters.size > 0 && isComputed(left) && isComputed(right))
  return compare(comparison, compileBorrowed(left, scope), compileBorrowed(right, scope), comparesInput)
}

/**
 * Compiles an expression whose value is inspected but not stored, such as `x` in `x == y`. The value is not marked as
 * shared, so `x` can still be updated in place.
 */
function compileBorrowed(expression: Expression, scope: Scope): Evaluate {
  return expression.type === 'variable'
    ? compileVariable(expression, scope, false)
    : compileExpression(expression, scope)
}

/**
 * Compiles a variable read.
 *
 * After `y = x`, both variables refer to the same value, so updating `x` in place would also change `y`. Set `isShared`
 * where that could happen. The next update of `x` then works on a copy.
 */
function compileVariable({ name, at }: Variable, scope: Scope, isShared: boolean): Evaluate {
  const slot = scope.locals.has(at) ? localSlot(at, scope) : slotOf(name, scope)
  const read: Evaluate = isShared ? compileSharingRead(slot) : (frame) => frame.variables[slot] ?? null
  if (!scope.deletesRanges) return read
  return (frame) => {
    frame.nullJoins?.recordRead(slot)
    return read(frame)
  }
}

function compileScanOrPage(scan: Scan, scope: Scope): Evaluate {
  const compile = (part: Expression): Evaluate => compileExpression(part, scope)
  const index = calledIndex(scan.prefix, scope)
  if (index !== undefined) return compileSelection(scan, compileIndexRange(scan, index, compile, scope), compile, scope)
  if (scan.isPage || scan.yields) return compileSelection(scan, compileKeyRange(scan, compile), compile, scope)
  return checkingEntries(scan, compileScan(scan, compile), scope)
}

function compileGet({ type, key: expression, at }: Get, scope: Scope): Evaluate {
  const index = calledIndex(expression, scope)
  if (index !== undefined && expression.type === 'call')
    return compileLookUp(type, expression, index, (part) => compileExpression(part, scope))
  const key = compileKey(expression, scope)
  switch (type) {
    case 'get':
      if (!mayBeDeclared(expression, scope)) return (frame) => frame.transaction.get(key(frame), at)
      return (frame) => {
        const name = key(frame)
        return checkedValue(name, frame.transaction.get(name, at), frame, at)
      }
    case 'exists':
      return (frame) => frame.transaction.exists(key(frame), at)
    case 'version':
      return (frame) => frame.transaction.version(key(frame), at)
    case 'revision':
      return (frame) => frame.transaction.revision(key(frame), at)
    case 'expires':
      return (frame) => frame.transaction.expires(key(frame), at)
    default:
      return type satisfies never
  }
}

function compileCall({ name, args, at }: CallExpression, scope: Scope): Evaluate {
  const builtin = builtins.get(name)
  if (builtin === undefined) throw new Error(`the checker accepted the unknown function ${name}`)
  // Nodes compile a module when it is deployed, so they can warn about their rules before its first call.
  if (scope.indexes !== undefined && hasZone(name, args.length)) expectTimeZones()
  const compile = INSPECTING_FUNCTIONS.has(name) ? compileBorrowed : compileExpression
  const compiled = args.map((arg) => compile(arg, scope))
  const isChecked = name === 'entry' && mayBeDeclared(args[0], scope)
  const mayBecomeBound = name === 'key' && Boolean(scope.indexes?.size)
  return (frame) => {
    const values = compiled.map((arg) => arg(frame))
    frame.step(at, costs.call)
    const result = builtin.call(values, frame, at)
    if (mayBecomeBound) frame.keyParts = (frame.keyParts ?? new Map()).set(result, values)
    return isChecked ? checkedEntry(values[0] as string, result, frame, at) : result
  }
}

/**
 * Built-in functions that keep no reference to their arguments. A variable that is passed to one of these functions can
 * still be updated in place, without copying its value.
 */
const INSPECTING_FUNCTIONS: ReadonlySet<string> = new Set(['len', 'contains', 'log'])
