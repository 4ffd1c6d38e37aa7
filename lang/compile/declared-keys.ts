// A declared key is an ordinary string. The frame remembers which strings came from a declaration, so their values are
// checked even if the key has passed through variables, lists or other programs.
import type { CallExpression, DeclaredKey, Expression, Scan, Type } from '../ast.ts'
import { BuiltinCall } from '../builtins/call.ts'
import { checkedPart, key, keyPrefix } from '../builtins/keys.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { TokenError } from '../errors.ts'
import { encodePart, fillParts } from '../key-parts.ts'
import { costs } from '../limits.ts'
import { conform, type Expectation } from '../module/conform.ts'
import type { Frame } from '../runtime/frame.ts'
import type { Value } from '../value.ts'
import type { Compile, Evaluate, Scope } from './evaluate.ts'

/** Compiles a call of a declared key. If the call omits parts, the result is a prefix. */
export function compileKeyCall({ args, at }: CallExpression, declared: DeclaredKey, compile: Compile): Evaluate {
  const { name, parts, parameters, value } = declared
  const compiled = args.map(compile)
  const expectations = parameters.slice(0, args.length).map(
    (part, index): Expectation => ({
      type: part.type,
      subject: `in the key ${name}, the part ${abbreviate(part.name)}`,
      at: args[index]?.at ?? at,
      undeclared: 'keep',
    }),
  )
  const isWhole = args.length === parameters.length
  const { signature } = isWhole ? key : keyPrefix
  // A fixed part is encoded now. A number is the position of an argument.
  const layout = fillParts(parts, [...args.keys()]).map((part) => (typeof part === 'string' ? encodePart(part) : part))
  const cost =
    costs.call +
    layout.reduce(
      (sum: number, part) => sum + (typeof part === 'string' ? Math.ceil(part.length / costs.bytesPerUnit) : 0),
      0,
    )
  return (frame) => {
    const values = compiled.map((arg) => arg(frame))
    frame.step(at, cost)
    // The converted value is not used, because a large int would lose digits as a float.
    let next = 0
    for (const expectation of expectations) conform(values[next++] ?? null, expectation, frame.spend)
    const call = new BuiltinCall(signature, frame, at)
    let text = ''
    for (let index = 0; index < layout.length; index++) {
      const part = layout[index] ?? ''
      if (index > 0) text += '/'
      text += typeof part === 'string' ? part : checkedPart(values[part] ?? null, index, call)
    }
    return isWhole ? remember(call.key(text), value, frame) : layout.length === 0 ? '' : call.key(`${text}/`)
  }
}

/** Checks the values that a scan returns, if its prefix is a declared key. */
export function checkingEntries({ prefix, at }: Scan, scan: Evaluate, { keys }: Scope): Evaluate {
  const type = prefix.type === 'call' ? keys?.get(prefix.name)?.value : undefined
  if (type === undefined) return scan
  return (frame) =>
    (scan(frame) as readonly (readonly [string, Value])[]).map(([name, value]) => [
      name,
      checkedAs(type, remember(name, type, frame), value, frame, at),
    ])
}

/** Whether an access needs `checkedValue`. One that spells out `key(…)` does not, so that it can repair a value. */
export function mayBeDeclared(operand: Expression | undefined, { keys, routines }: Scope): boolean {
  return Boolean(keys?.size) && !(operand?.type === 'call' && operand.name === 'key' && !routines?.has('key'))
}

/** Checks a value that is read from or written to the key `name`, if that key came from a declaration. */
export function checkedValue(name: string, value: Value, frame: Frame, at: number): Value {
  return checkedAs(frame.keyTypes?.get(name), name, value, frame, at)
}

/** Like `checkedValue`, for a caller that knows the declaration. */
export function checkedAs(type: Type | undefined, name: string, value: Value, frame: Frame, at: number): Value {
  if (type === undefined || value === null) return value
  try {
    return conform(value, { type, subject: 'the value', at, undeclared: 'keep' }, frame.spend)
  } catch (error) {
    if (!(error instanceof TokenError) || error.code !== 'type_error') throw error
    throw new TokenError('type_error', `at the key ${JSON.stringify(name)}, ${error.message}`, at)
  }
}

/** Like `checkedValue`, for the result of the built-in function `entry`. */
export function checkedEntry(name: string, entry: Value, frame: Frame, at: number): Value {
  return entry instanceof Map ? entry.set('value', checkedValue(name, entry.get('value'), frame, at)) : entry
}

/** Records that `name` came from a declaration whose values have this type. */
export function remember(name: string, type: Type, frame: Frame): string {
  frame.keyTypes ??= new Map()
  frame.keyTypes.set(name, type)
  return name
}
