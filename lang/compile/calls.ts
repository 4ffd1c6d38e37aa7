import type { CallExpression, Declaration } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { TokenError } from '../errors.ts'
import { costs } from '../limits.ts'
import { conform, type Expectation } from '../module/conform.ts'
import { defaultOf } from '../module/defaults.ts'
import type { Frame } from '../runtime/frame.ts'
import type { Value } from '../value.ts'
import type { Compile, Evaluate, Routine } from './evaluate.ts'

/** Thrown by `abort` to unwind expressions, and calls between a module's programs. The abort value is in `frame.value`. */
export const ABORTED = new Error('the program has aborted')

/** Compiles a call to another program in the same module. */
export function compileRoutineCall({ args, at }: CallExpression, routine: Routine, compile: Compile): Evaluate {
  const { name, parameters } = routine.declaration
  const compiled = args.map(compile)
  const defaults = parameters.map(defaultOf)
  const count = Math.max(args.length, defaults.findLastIndex((value) => value !== null) + 1)
  const expectations = parameters.slice(0, count).map(
    (parameter, index): Expectation => ({
      type: parameter.type,
      subject: `in the call of ${name}, the argument ${abbreviate(parameter.name)}`,
      at: args[index]?.at ?? at,
      undeclared: 'keep',
    }),
  )
  const cost = costs.call + Math.floor(routine.slots / costs.variablesPerUnit)
  return (frame) => {
    const values = compiled.map((arg) => arg(frame))
    frame.step(at, cost)
    const checked = expectations.map((expectation, index) =>
      checkArgument(values[index] ?? defaults[index] ?? null, expectation, frame),
    )
    try {
      return frame.profiler ? frame.profiler.call(routine, frame, checked) : routine.run(frame, checked)
    } catch (error) {
      if (error instanceof TokenError) error.calls.unshift({ name, at })
      throw error
    }
  }
}

/**
 * Checks an argument's type.
 *
 * A loop may pass the same large list or map on every iteration. So each call site remembers the last object that it
 * checked. This is safe because an object is never modified in place once it has been passed as an argument.
 */
function checkArgument(value: Value, expectation: Expectation, frame: Frame): Value {
  if (typeof value !== 'object' || value === null) return conform(value, expectation, frame.spend)
  frame.checkedArguments ??= new Map()
  const last = frame.checkedArguments.get(expectation)
  if (last?.value === value) return last.checked
  const checked = conform(value, expectation, frame.spend)
  frame.checkedArguments.set(expectation, { value, checked })
  return checked
}

/**
 * Wraps a return expression in a check of the declared result type, if any. Errors point to the token `at`.
 * The client must not receive the undeclared fields of a named type.
 */
export function compileResult(value: Evaluate, { result, isExported }: Declaration, at: number): Evaluate {
  if (result === null) return value
  const expectation: Expectation = { type: result, subject: 'the result', at, undeclared: isExported ? 'drop' : 'keep' }
  return (frame) => conform(value(frame), expectation, frame.spend)
}
