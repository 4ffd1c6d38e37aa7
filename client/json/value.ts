import { abbreviate } from '../../lang/diagnostics/abbreviate.ts'
import { type JsonReadOptions, readJson } from '../../lang/json/read.ts'
import type { Entry } from '../../proto/gen/decree/v1/store.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { invalid } from '../arguments.ts'
import { Float, type Input } from '../value.ts'
import { EncodedValue } from '../wire/encoded-value.ts'
import { mapValue } from '../wire/parts.ts'
import { encodeJson } from './encoder.ts'
import { JsonWriter } from './writer.ts'

/** The format of JSON text: `compact` for machines, `spaced` for people. */
export type JsonStyle = 'compact' | 'spaced'

const WRITER = new JsonWriter()

/**
 * Formats a value as one line of JSON, in the same format as `writeJson`. Invisible characters are escaped. Throws
 * `protocol_error` if the value is malformed, or if its type is missing or unknown.
 */
export function formatValue(value: WireValue | undefined, setting: JsonStyle): string {
  return WRITER.format(value, setting === 'spaced')
}

/** Formats keys and values as a JSON object, in the given order. */
export function formatEntries(entries: readonly Entry[], setting: JsonStyle): string {
  return formatValue(mapValue(entries), setting)
}

/** Converts a JSON number literal to a value. `field` is the name of the nearest enclosing field. */
export type ReadNumber = (digits: string, field: string) => Input

/**
 * Parses JSON text in the format that `formatValue` writes; see `readJson`. `readNumber` overrides how numbers are
 * parsed.
 *
 * Throws `SyntaxError` for invalid JSON. Throws `invalid_argument` for a number beyond the range of floats, a duplicate
 * key, or non-canonical base64.
 */
export function parseValue(text: string, readNumber: ReadNumber = exactNumber): Input {
  // Check the syntax with `JSON.parse`, which is fast and has familiar error messages.
  JSON.parse(text)
  return readJson(text, readingOf(readNumber))
}

/** The result of `parseEncoding`: a value that may already be partly or fully encoded. */
export type Parsed = Input | EncodedValue

/**
 * A faster version of `parseValue`, for values that will only be passed to `encodeValue`. Lists and objects at nesting
 * depth `valueDepth` are converted straight to the wire format. The top-level value has depth 0.
 *
 * Throws `invalid_argument` if the text is nested deeper than `nestingMax`. This limit does not apply inside the
 * converted lists and objects.
 */
export function parseEncoding(text: string, valueDepth: number, nestingMax = Number.POSITIVE_INFINITY): Parsed {
  const reading: JsonReadOptions<Parsed> = readingOf(exactNumber)
  reading.container = (scanner, depth) => {
    if (depth >= nestingMax) throw invalid(`the text is nested deeper than ${nestingMax} lists and objects`)
    const wire = depth === valueDepth ? encodeJson(scanner) : undefined
    return wire && new EncodedValue(wire)
  }
  try {
    return readJson(text, reading) as Parsed
  } catch (error) {
    // If the text is not valid JSON, let `JSON.parse` throw the error, because users are familiar with its messages.
    JSON.parse(text)
    throw error
  }
}

function readingOf(readNumber: ReadNumber): JsonReadOptions<Input> {
  return {
    number: (digits, _isFloat, _at, field) => readNumber(digits, field),
    map: objectOf,
    fault: invalid,
    // Accept lone surrogates here. A later check rejects them with a better error, which names the offending value.
    allowsHalfPairs: true,
  }
}

function exactNumber(digits: string): Input {
  const value = Number(digits)
  if (!/[.eE]/.test(digits)) {
    // JavaScript and Go write floats below 1e21 without an exponent. Any other int beyond 64 bits is rejected later.
    const isFloat = Math.abs(value) >= 2 ** 63 && String(value) === digits
    if (!isFloat) return BigInt(digits)
  }
  if (Number.isFinite(value)) return new Float(value)
  throw invalid(`${abbreviate(digits)} is beyond the range of floats, whose maximum is 1.8e308`)
}

/** Like `Object.fromEntries`, which takes several times as long. */
function objectOf<T>(entries: ReadonlyMap<string, T>): Record<string, T> {
  const object: Record<string, T> = {}
  for (const [name, value] of entries) {
    // Assigning to an inherited name, such as `__proto__`, might not create a property.
    if (name in object) return Object.fromEntries(entries)
    object[name] = value
  }
  return object
}
