import { escapeInvisible, quoted } from '../../../lang/tools/visible.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { DecreeError } from '../../errors.ts'
import { formatValue, parseValue } from '../../json/value.ts'
import type { Input } from '../../value.ts'
import { asString } from '../../wire/parts.ts'
import { hasNullMark } from './null-marks.ts'
import { readNumber } from './number.ts'

/**
 * Matches cells whose first character could start a number, bool, null or JSON value. All other cells are plain
 * strings.
 */
const MAY_BE_NON_STRING = /^[-.\d"[{tTfFn]/
const NUMBER = /^(-?)((?:0|[1-9]\d*)?(?:\.\d+)?([eE][-+]?\d+)?)$/
/**
 * Matches text that a spreadsheet may evaluate as a formula: text that starts with a tab or line break, or whose first
 * non-blank character is `=`, `+`, `-`, `@` or a full-width equivalent.
 */
const FORMULA = /^(?:[\t\r\n]|\s*[=+\-@\uff1d\uff0b\uff0d\uff20])/

/**
 * Parses a table cell as a number, a bool, null, or a JSON list, map or bytes value. Anything else is a string.
 *
 * - Numeric text stays a string if it has leading zeros or if conversion would lose digits. Exports rely on this rule
 *   and write such strings unquoted.
 * - `12E+5` and `1.2E5` are numbers, but `12E5` stays a string because it could be a product name.
 * - Surrounding quotation marks are removed only if an export could have added them. For example, exports quote strings
 *   that look like spreadsheet formulas or that would parse as another type.
 *
 * `onLoss` receives a warning for each number that Decree cannot represent exactly (see `readNumber`).
 */
export function parseCell(text: string, onLoss: (what: string) => void = () => {}): Input {
  if (!MAY_BE_NON_STRING.test(text)) return text
  if (/^(?:true|True|TRUE)$/.test(text)) return true
  if (/^(?:false|False|FALSE)$/.test(text)) return false
  if (text === 'null') return null
  if (/^[[{]/.test(text)) return parseJson(text, onLoss) ?? text
  if (text.startsWith('"'))
    return unquoted(text, (inner) => inner === '' || numberIn(inner) !== '' || parseCell(inner) !== inner)
  const number = numberIn(text)
  const value = number === '' ? text : readNumber(number, onLoss, true)
  return typeof value === 'string' ? text : value
}

/** Parses a cell from a column that holds only strings, such as the key column. */
export function parseText(text: string): string {
  return unquoted(text, (inner) => parseText(inner) !== inner)
}

/**
 * Formats a value as a table cell that `parseCell` can read back. A string is quoted if it would otherwise change on
 * import. For example, the string `12` would become a number. A string is also quoted if `isUnsafe` returns true.
 */
export function formatCell(value: WireValue | undefined, isUnsafe: (text: string) => boolean): string {
  const text = asString(value)
  if (text === undefined) return formatValue(value, 'compact')
  return text === '' || breaksRoundTrip(text) || isUnsafe(text) || parseCell(text) !== text ? quoted(text) : text
}

/**
 * Formats a string as a table cell that `parseText` can read back.
 *
 * @param isUnsafe Detects text that needs quoting, such as a spreadsheet formula. Ignored for numbers such as `-1`.
 */
export function formatText(text: string, isUnsafe: (text: string) => boolean): string {
  const needsQuotes = breaksRoundTrip(text) || (isUnsafe(text) && typeof parseCell(text) === 'string')
  return needsQuotes || parseText(text) !== text ? quoted(text) : text
}

export function isFormula(text: string): boolean {
  return FORMULA.test(text)
}

/**
 * Whether the text must be escaped to survive a table export and re-import. For example, an import would turn a raw
 * carriage return into a line feed.
 */
function breaksRoundTrip(text: string): boolean {
  return text.includes('\r') || hasNullMark(text)
}

/**
 * Removes the quotes that an export adds around unsafe or ambiguous strings, so `"=1+1"` becomes `=1+1`. Quotes around
 * an ordinary string, as in `"a title"`, are kept as part of the text.
 */
function unquoted(text: string, isAmbiguous: (inner: string) => boolean): string {
  const inner = text.startsWith('"') ? parseJson(text) : undefined
  if (typeof inner !== 'string') return text
  return breaksRoundTrip(inner) || isFormula(inner) || escapeInvisible(inner) !== inner || isAmbiguous(inner)
    ? inner
    : text
}

/** Parses a JSON value. Returns undefined if the text is not valid JSON, or if Decree cannot store the value. */
function parseJson(text: string, onLoss: (what: string) => void = () => {}): Input | undefined {
  try {
    return parseValue(text, (written) => readNumber(written, onLoss))
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof DecreeError) return undefined
    throw error
  }
}

/** Normalizes a number to JSON syntax. Returns an empty string if the text is not a number. */
function numberIn(text: string): string {
  const [, sign = '', number = '', exponent] = NUMBER.exec(text) ?? []
  const isNumber = /^\.?\d/.test(number) && (exponent === undefined || /[-+.]/.test(number))
  // Add the leading zero that JSON requires. Oracle, for example, exports 0.5 as `.5`.
  return isNumber ? `${sign}${number.replace(/^\./, '0.')}` : ''
}
