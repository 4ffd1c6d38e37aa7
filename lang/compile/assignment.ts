import type { Assignment, Expression } from '../ast.ts'
import { BuiltinCall } from '../builtins/call.ts'
import { withPart } from '../builtins/collections.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { TokenError } from '../errors.ts'
import { conform, conformPart, depthOfUnion, type Expectation } from '../module/conform.ts'
import { joinLists } from '../runtime/arithmetic.ts'
import type { Frame } from '../runtime/frame.ts'
import { opened, type Value } from '../value.ts'
import { isList, typeName } from '../value-operations.ts'
import { assignOwned, compileInPlaceCall, isOwned } from './change.ts'
import { elementOf, memberOf } from './containers.ts'
import type { Evaluate, Scope } from './evaluate.ts'
import { compileExpression, slotOf } from './expressions.ts'
import { isInPlaceCall } from './in-place.ts'
import { checkNullConcatenation, OPERATIONS } from './operators.ts'

/**
 * Compiles an assignment. The caller is responsible for charging the fixed cost of executing a statement.
 *
 * If the variable has a declared type, an update checks only the part that it changes. Otherwise, building a list in a
 * loop would take quadratic time.
 */
export function compileAssignment(assignment: Assignment, scope: Scope): (frame: Frame) => void {
  const { name, steps, operator, value, at } = assignment
  const slot = slotOf(name, scope)
  const compile = (part: Expression): Evaluate => compileExpression(part, scope)
  const type = scope.declaration?.variables.get(name)
  const declared: Expectation | undefined = type && { type, subject: abbreviate(name), at, undeclared: 'keep' }
  const checked = (whole: Value, frame: Frame): Value => (declared ? conform(whole, declared, frame.spend) : whole)
  const checkedItems = (items: readonly Value[], path: readonly Value[], first: number, frame: Frame) =>
    declared ? items.map((item, index) => conformPart(item, [...path, first + index], declared, frame.spend)) : items
  const isInPlace =
    !(type && depthOfUnion(type, ['']) === 0) &&
    isInPlaceCall(assignment) &&
    !scope.routines?.has(assignment.value.name) &&
    !scope.keys?.has(assignment.value.name)
  const evaluate = isInPlace ? compileInPlaceCall(assignment, slot, compile, declared) : compile(value)
  if (operator === '=' && steps.length === 0) {
    return (frame) => {
      frame.variables[slot] = isInPlace ? evaluate(frame) : checked(evaluate(frame), frame)
    }
  }
  const apply = operator === '=' ? null : OPERATIONS[operator === '+=' ? '+' : '-']
  const changed = (old: Value, right: Value, frame: Frame): Value => {
    if (apply === null) return right
    frame.step(at)
    const result = apply(old, right, at, frame.spend)
    // Concatenating with null is usually a mistake. Outside modules, we still allow `s += "x"` on an unset variable,
    // because it is a common way to start a string.
    if (old !== null || frame.isStrict) checkNullConcatenation(old, right, result, frame, at)
    return result
  }
  if (steps.length === 0) {
    return (frame) => {
      const right = evaluate(frame)
      const old = frame.variables[slot] ?? null
      const list = opened(old)
      const more = isList(list) ? opened(right) : null
      if (operator !== '+=' || !isList(list) || !isList(more))
        frame.variables[slot] = checked(changed(old, right, frame), frame)
      else {
        frame.step(at)
        const added = checkedItems(more, [], list.length, frame)
        assignOwned(frame, slot, joinLists(list, added, at, frame.spend, isOwned(frame, slot)))
      }
    }
  }
  const keys = steps.map((step): Evaluate => (step.type === 'index' ? compile(step.index) : () => step.name))
  return (frame) => {
    const path = steps.map(({ type, at }, depth) => ({ type, key: keys[depth]?.(frame) ?? null, at }))
    const right = evaluate(frame)
    const holders: Value[] = []
    let old = frame.variables[slot] ?? null
    for (const part of path) {
      frame.step(part.at)
      const holder = typeName(old) === 'map' ? old : opened(old ?? implicitContainer(part))
      if (Array.isArray(holder) && part.key === BigInt(holder.length)) throw indexPastEndError(part)
      holders.push(holder)
      const { key, at } = part
      old =
        part.type === 'member'
          ? memberOf(holder, String(key), at, frame.spend)
          : elementOf(holder, key, at, frame.spend)
    }
    const keyPath = declared ? path.map(({ key }) => key) : []
    const unionDepth = declared ? depthOfUnion(declared.type, keyPath) : 0
    const list = unionDepth > path.length && operator === '+=' ? opened(old) : null
    const more = isList(list) ? opened(right) : null
    const added = isList(list) && isList(more) ? checkedItems(more, keyPath, list.length, frame) : null
    let built = changed(old, added ?? right, frame)
    // A container that is created implicitly may lack required fields, so it belongs to the changed part.
    const changedDepth =
      declared && Math.min(unionDepth, holders.includes(EMPTY_MAP) ? holders.indexOf(EMPTY_MAP) : path.length)
    for (const { key, at } of path.toReversed()) {
      if (declared && added === null && holders.length === changedDepth)
        built = conformPart(built, keyPath.slice(0, changedDepth), declared, frame.spend)
      const holder = holders.pop() ?? null
      const mayChange = holders.length === 0 && isOwned(frame, slot)
      built = withPart(holder, key, built, new BuiltinCall('this assignment', frame, at), mayChange)
    }
    assignOwned(frame, slot, changedDepth === 0 ? checked(built, frame) : built)
  }
}

/** One step in an assignment target such as `x[i].name`. `key` is the evaluated index or the member name. */
interface TargetStep {
  readonly key: Value
  readonly at: number
}

/**
 * Returns an empty map in place of a missing container, so that `x.a.b = 1` works without creating each level first.
 * Throws for an int index, because lists are not created implicitly.
 */
function implicitContainer({ key, at }: TargetStep): Value {
  if (typeof key !== 'bigint') return EMPTY_MAP
  throw new TokenError('type_error', `null has no index ${key}; assign a list first, such as x = []`, at)
}

function indexPastEndError({ key, at }: TargetStep): TokenError {
  return new TokenError('invalid_argument', `the list ends before the index ${key}; to append, write x += [value]`, at)
}

const EMPTY_MAP: Value = new Map()
