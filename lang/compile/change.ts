import { builtins } from '../builtins/index.ts'
import { costs } from '../limits.ts'
import { conformPart, type Expectation } from '../module/conform.ts'
import type { Frame } from '../runtime/frame.ts'
import { opened, type Value } from '../value.ts'
import { isList } from '../value-operations.ts'
import type { Compile, Evaluate } from './evaluate.ts'
import type { InPlaceCall } from './in-place.ts'

/** Compiles `x = f(x, …)` for the variable in `slot`. The value is updated in place if nothing else references it. */
export function compileInPlaceCall(
  { value: { name, args, at } }: InPlaceCall,
  slot: number,
  compile: Compile,
  declared: Expectation | undefined,
): Evaluate {
  const builtin = builtins.get(name)
  if (builtin?.change === undefined) throw new Error(`${name} has no in-place variant`)
  const { change } = builtin
  const others = args.slice(1).map(compile)
  return (frame) => {
    const values: Value[] = [null]
    for (const other of others) values.push(other(frame))
    // Check ownership only after evaluating the other arguments. They may create a second reference to the value, as in
    // `x = f(x, x)`.
    values[0] = frame.variables[slot] ?? null
    if (declared !== undefined) {
      // The new part is the last argument of both `set(x, k, v)` and `append(x, v)`.
      const part = values.pop() ?? null
      const old = opened(values[0])
      values.push(conformPart(part, [values[1] ?? (isList(old) ? old.length : 0)], declared, frame.spend))
    }
    const mayChange = isOwned(frame, slot)
    frame.step(at, mayChange ? costs.step : costs.call)
    return assignOwned(frame, slot, mayChange ? change(values, frame, at) : builtin.call(values, frame, at))
  }
}

/** Whether the variable holds the only reference to its value. */
export function isOwned(frame: Frame, slot: number): boolean {
  const owned = frame.owned[slot]
  return owned !== undefined && owned === frame.variables[slot]
}

/** Assigns a newly built list or map to the variable, and records that the variable holds the only reference to it. */
export function assignOwned(frame: Frame, slot: number, value: Value): Value {
  frame.variables[slot] = value
  frame.owned[slot] = value
  return value
}

/**
 * Compiles a read that may create a second reference to the variable's value, as in `y = x`. The next update of `x`
 * must then copy the value. Otherwise `y` would change too.
 */
export function compileSharingRead(slot: number): Evaluate {
  return (frame) => {
    frame.owned[slot] = undefined
    return frame.variables[slot] ?? null
  }
}
