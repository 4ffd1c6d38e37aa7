import type { Comprehension, For } from '../ast.ts'
import { countRange } from '../builtins/sequences.ts'
import { exceeded, TokenError } from '../errors.ts'
import { costs, limits } from '../limits.ts'
import type { Frame } from '../runtime/frame.ts'
import { opened, type Value } from '../value.ts'
import { isList, isMap, typeName } from '../value-operations.ts'
import type { Compile, Evaluate, EvaluateBool, Scope } from './evaluate.ts'

/** Compiles `[item for names in each if condition]`. The variables use consecutive slots, starting at `firstSlot`. */
export function compileComprehension(
  { item, names, each, at }: Comprehension,
  firstSlot: number,
  condition: EvaluateBool | null,
  compile: Compile,
  scope: Scope,
): Evaluate {
  const items = compileItems({ names, each }, compile, scope)
  const element = compile(item)
  const slots = names.map((_, index) => firstSlot + index)
  const assign = compileLoopNames(slots, each.at)
  return (frame) => {
    frame.step(at)
    const list: Value[] = []
    let index = 0
    for (const value of items(frame)) {
      frame.step(at)
      assign(frame, value, index++)
      if (condition !== null && !condition(frame)) continue
      const length = list.push(element(frame))
      frame.step(at)
      if (length > limits.elementsMax) throw exceeded('elementsMax', `a list of ${length} elements`, length, at)
    }
    return list
  }
}

/** Compiles the expression after `in`. */
export function compileItems(
  { names, each }: Pick<For, 'names' | 'each'>,
  compile: Compile,
  scope: Scope,
): (frame: Frame) => Iterable<Value> {
  const { at } = each
  if (each.type !== 'call' || each.name !== 'range' || scope.routines?.has('range') || scope.keys?.has('range')) {
    const source = compile(each)
    return (frame) => itemsOf(source(frame), names.length, at)
  }
  const args = each.args.map(compile)
  return (frame) => {
    const values = args.map((arg) => arg(frame))
    frame.step(at, costs.call)
    return countRange(values, frame, at)
  }
}

/**
 * Returns the items that a loop iterates over. `names` is the number of loop variables. Values are immutable, so the
 * loop body cannot change the items.
 */
function itemsOf(source: Value, names: number, at: number): Iterable<Value> {
  const value = opened(source)
  if (isList(value)) return value
  if (isMap(value)) return names === 1 ? value.keys() : value
  const advice = value === null ? '; write a ?? [] where a may be absent' : ''
  throw new TokenError('type_error', `for iterates over a list or a map, not ${typeName(value)}${advice}`, at)
}

/** Returns a function that assigns an item to the loop variable, or unpacks it if there are two variables. */
export function compileLoopNames(
  [first = 0, second]: readonly number[],
  at: number,
): (frame: Frame, item: Value, index: number) => void {
  if (second === undefined) {
    return (frame, item) => {
      frame.variables[first] = item
    }
  }
  return (frame, pair, index) => {
    const item = opened(pair)
    if (!isList(item) || item.length !== 2) {
      const found = `element ${index} is ${isList(item) ? `a list of ${item.length}` : typeName(item)}`
      throw new TokenError(
        'type_error',
        `for with two names iterates over a map, or lists of two elements; ${found}`,
        at,
      )
    }
    frame.variables[first] = item[0] ?? null
    frame.variables[second] = item[1] ?? null
  }
}
