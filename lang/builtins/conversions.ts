import { isUtf8 } from 'node:buffer'
import type { Value } from '../value.ts'
import { typeName } from '../value-operations.ts'
import { type BuiltinCall, define } from './call.ts'
import { formatFloat } from './number-text.ts'

const str = define(
  'str(x)',
  'string|number|bool|bytes -> string',
  'the text of a string, number, bool or UTF-8 bytes',
  ([x = null], call) => toText(x, call),
)

const type = define('type(x)', 'any -> *', 'the name of the type of x, such as "int"', ([x = null]) => typeName(x))

/** The string conversion used by `str` and by templates. */
export function toText(x: Value, call: BuiltinCall): string {
  switch (typeof x) {
    case 'string':
      return x
    case 'bigint':
    case 'boolean':
      return String(x)
    case 'number':
      return formatFloat(x)
    default:
      return decodeBytes(x, call)
  }
}

const bytes = define('bytes(s)', 'string -> bytes', 's as UTF-8', ([s = null], call) => {
  const text = call.string(s, 's')
  call.weigh(text.length)
  call.build(Buffer.byteLength(text))
  return new TextEncoder().encode(text)
})

export const conversions = [str, bytes, type]

function decodeBytes(x: Value, call: BuiltinCall): string {
  if (!(x instanceof Uint8Array)) {
    const advice = x === null ? 'a ?? "" where a may be absent' : 'text(x) for its JSON text'
    throw call.typeError(`x must be a string, number, bool or bytes, not ${typeName(x)}; write ${advice}`)
  }
  call.build(x.byteLength)
  if (!isUtf8(x)) throw call.invalid('the bytes are not valid UTF-8')
  return Buffer.from(x.buffer, x.byteOffset, x.byteLength).toString('utf8')
}
