import { readJson } from '../../lang/json/read.ts'
import { shown } from '../../lang/shown.ts'
import type { Entry } from '../../proto/gen/decree/v1/store.ts'
import type { WireValue } from '../../proto/wire-value.ts'
import { invalid } from '../arguments.ts'
import { Float, type Input } from '../value.ts'
import { mapValue } from '../wire/parts.ts'
import { JsonWriter } from './writer.ts'

/** The format of JSON text: `compact` for machines, `spaced` for people. */
export type Setting = 'compact' | 'spaced'

const WRITER = new JsonWriter()

/**
 * Formats a value as one line of JSON, in the form that `writeJson` describes. Invisible characters become escapes. Throws
 * `protocol_error` if the value is malformed, or if its type is missing or unknown.
 */
export function formatValue(value: WireValue | undefined, setting: Setting): string {
  return WRITER.format(value, setting === 'spaced')
}

/** Formats keys and values as a JSON object, in the given order. */
export function formatEntries(entries: readonly Entry[], setting: Setting): string {
  return formatValue(mapValue(entries), setting)
}

/** Gives the value of a number as it is written in JSON. `field` is the name of the closest field around it. */
export type ReadNumber = (digits: string, field: string) => Input

/**
 * Parses JSON text as `formatValue` writes it, see `readJson`. Throws `SyntaxError` for invalid JSON, and `invalid_argument`
 * for a number beyond the range of floats, a duplicate key, and base64 that `formatValue` would not write. `readNumber` may
 * read numbers otherwise.
 */
export function parseValue(text: string, readNumber: ReadNumber = exactNumber): Input {
  // Its errors are known to users, and it is fast.
  JSON.parse(text)
  return readJson<Input>(text, {
    number: (digits, _isFloat, _at, field) => readNumber(digits, field),
    map: (entries) => Object.fromEntries(entries),
    fault: invalid,
    // The error for these tells which value has them.
    allowsHalfPairs: true,
  })
}

function exactNumber(digits: string): Input {
  if (!/[.eE]/.test(digits)) return BigInt(digits)
  const value = Number(digits)
  if (Number.isFinite(value)) return new Float(value)
  throw invalid(`${shown(digits)} is beyond the range of floats, which ends at 1.8e308`)
}
