import { createHash } from 'node:crypto'
import { opened, type Value } from '../value.ts'
import { isList, isMap } from '../value-operations.ts'
import { type BuiltinCall, define } from './call.ts'
import { weights } from './weights.ts'

const sha256 = define(
  'sha256(x)',
  'string|bytes -> string',
  'the SHA-256 hash of a string or bytes, in hexadecimal',
  ([x = null], call) => {
    if (typeof x === 'string' || x instanceof Uint8Array) return digest(x, call)
    throw call.wrongType('x', 'a string or bytes', x)
  },
)

const unique = define('unique(list)', 'list -> *', 'the list without repeated elements', ([list = null], call) => {
  const seen = new Set<string>()
  return call.list(list, 'list').filter((element) => {
    const { size } = seen
    return seen.add(fingerprint(element, 0, call)).size > size
  })
})

export const hashing = [sha256, unique]

function digest(data: string | Uint8Array, call: BuiltinCall): string {
  call.weigh(weights.hash + Buffer.byteLength(data))
  return createHash('sha256').update(data).digest('hex')
}

/**
 * Returns a fingerprint of the value: a string that two values share only if they are equal. A long fingerprint is
 * replaced by its digest, because V8 hashes long strings by length alone, which would make lookups slow.
 */
function fingerprint(value: Value, depth: number, call: BuiltinCall): string {
  call.checkDepth(depth)
  const text = serialize(value, depth, call)
  call.weigh(2 * weights.call + text.length)
  return text.length > FINGERPRINT_LENGTH_MAX ? `#${digest(text, call)}` : text
}

function serialize(given: Value, depth: number, call: BuiltinCall): string {
  const value = opened(given)
  const inner = (part: Value): string => fingerprint(part, depth + 1, call)
  if (typeof value === 'string') return `"${value.length}:${value}`
  if (value instanceof Uint8Array) return `b${digest(value, call)}`
  if (isList(value)) return `[${value.map(inner)}]`
  if (isMap(value)) return `{${Array.from(value, (entry) => entry.map(inner))}}`
  const equalsInt = typeof value === 'number' && Number.isInteger(value) && Math.abs(value) <= 2 ** 63
  return String(equalsInt ? BigInt(value) : value)
}

const FINGERPRINT_LENGTH_MAX = 1_024
