import { encodePart, type KeyPart, keyPartProblem } from '../key-parts.ts'
import { limits } from '../limits.ts'
import type { Value } from '../value.ts'
import { typeName } from '../value-operations.ts'
import { type BuiltinCall, define } from './call.ts'
import { weights } from './weights.ts'

export const key = define(
  'key(part, ...)',
  'string|number -> string',
  'a key made of strings and numbers, as in the library',
  build,
)

export const keyPrefix = define(
  'keyPrefix(...)',
  'string|number -> string',
  'the prefix of all keys that continue these parts',
  (parts, call) => (parts.length === 0 ? '' : build([...parts, ''], call)),
)

export const keyFunctions = [key, keyPrefix]

function build(parts: readonly Value[], call: BuiltinCall): string {
  return call.key(parts.map((part, index) => checkedPart(part, index, call)).join('/'))
}

/** Validates and encodes the part at `index`, and charges for it. */
export function checkedPart(part: Value, index: number, call: BuiltinCall): string {
  if (typeof part === 'string' && part.length > limits.keyBytesMax) call.key(part)
  const problem = typeof part === 'bigint' ? undefined : keyPartProblem(part)
  if (problem !== undefined) {
    const found = typeof part === 'number' ? problem : typeName(part)
    throw call.invalidKey(`part ${index + 1} is ${found}; it must be a string, or a number of at most 64 bits`)
  }
  if (typeof part === 'string')
    call.weigh(weights.call + part.length * (/[%/\0]/.test(part) ? weights.call : weights.escaped))
  else call.weigh(typeof part === 'number' ? weights.decimal : weights.call)
  return encodePart(part as KeyPart)
}
