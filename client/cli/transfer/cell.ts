import { escapeInvisible, quoted } from '../../../lang/tools/visible.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { DecreeError } from '../../errors.ts'
import { formatValue, parseValue } from '../../json/value.ts'
import type { Input } from '../../value.ts'
import { asString } from '../../wire/parts.ts'
import { hasNullMark } from './null-marks.ts'
import { readNumber } from './number.ts'
import type { OnLoss } from './record.ts'

/**
 * Matches cells whose first character could start a number, bool, null or JSON value. All other cells are plain
 * strings.
 */
const MAY_BE_NON_STRING = /^[-.\d"[{tTfFn]/
const NUMBER = /^(-?)((?:0|[1-9]\d*)?(?:\.\d+)?([eE][-+]?\d+)?)$/
/**
 * Matches numbers in accounting or regional notation, such as `1,234.5`, `(20)`, `20-` and `12,5`. Also matches numbers
 * with a typographic minus sign.
 */
const LOCALIZED_NUMBER = /^(?=.*[,(−]|.*-$)[-−(]?\d+(?:[.,]\d{3})*(?:[.,]\d+)?[-)]?$/
/** Matches numbers with full-width digits or unusual thousands separators, and markers such as `NaN` or `#DIV/0!`. */
const NUMBER_LIKE =
  /^(?:[-\uff0d]?[\uff10-\uff19][\uff10-\uff19\uff0c\uff0e.,]*|-?\d{1,3}(?:['’\xa0\u202f]\d{3})+(?:[.,]\d+)?|-?(?:NaN|nan|[Ii]nf(?:inity)?)|#(?:DIV\/0!|N\/A|NAME\?|NULL!|NUM!|REF!|VALUE!))$/
/** Blanks and quotation marks, and then `=`, `+`, `-`, `@` or a full-width equivalent. */
const FORMULA_START = String.raw`(?:[^\S\t\r\n]|")*[=+\-@\uff1d\uff0b\uff0d\uff20]`
/**
 * Matches text that a spreadsheet may evaluate as a formula. Depending on its locale, a spreadsheet may split the file at
 * another delimiter than ours. It then ignores our quoting, so any delimiter or line break can begin a cell.
 */
const FORMULA = new RegExp(String.raw`^[\t\r\n]|(?:^(?!")|[,;\t\r\n])${FORMULA_START}`)
const DELIMITER_BEFORE_FORMULA = new RegExp(`[,;](?=${FORMULA_START})`, 'g')
const JSON_STRING = /"[^"\\]*(?:\\.[^"\\]*)*"/g

/**
 * Parses a table cell as a number, a bool, null, or a JSON list, map or bytes value. Anything else is a string.
 *
 * - Numeric text stays a string if it has leading zeros or if conversion would lose digits.
 * - `12E+5` and `1.2E5` are numbers, but `12E5` stays a string because it could be a product name.
 * - Surrounding quotation marks are removed only if an export could have added them. For example, exports quote strings
 *   that look like spreadsheet formulas or that would parse as another type.
 *
 * `onLoss` is called for each number that Decree cannot represent exactly (see `readNumber`).
 */
export function parseCell(text: string, onLoss: OnLoss = () => {}): Input {
  if (!MAY_BE_NON_STRING.test(text)) return text
  if (/^(?:true|True|TRUE)$/.test(text)) return true
  if (/^(?:false|False|FALSE)$/.test(text)) return false
  if (text === 'null') return null
  if (/^[[{]/.test(text)) return parseJson(text, onLoss) ?? text
  if (text.startsWith('"'))
    return unquoted(text, (inner) => inner === '' || resemblesNumber(inner) || parseCell(inner) !== inner)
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
  if (text === undefined) return escapeDelimiters(formatValue(value, 'compact'), isUnsafe)
  const isAmbiguous = text === '' || breaksRoundTrip(text) || resemblesNumber(text) || parseCell(text) !== text
  return isAmbiguous || isUnsafe(text) ? escapeDelimiters(quoted(text), isUnsafe) : text
}

/**
 * Formats a string as a table cell that `parseText` can read back.
 *
 * @param isUnsafe Detects text that needs quoting, such as a spreadsheet formula. Ignored for numbers such as `-1`.
 */
export function formatText(text: string, isUnsafe: (text: string) => boolean): string {
  const needsQuotes = breaksRoundTrip(text) || (isUnsafe(text) && typeof parseCell(text) === 'string')
  return needsQuotes || parseText(text) !== text ? escapeDelimiters(quoted(text), isUnsafe) : text
}

/** Escapes the delimiters that precede a formula in the strings of unsafe JSON. JSON already escapes tabs and line breaks. */
function escapeDelimiters(json: string, isUnsafe: (text: string) => boolean): string {
  if (!isUnsafe(json)) return json
  const toEscape = (delimiter: string) => `\\u00${delimiter.charCodeAt(0).toString(16)}`
  return json.replace(JSON_STRING, (text) => text.replace(DELIMITER_BEFORE_FORMULA, toEscape))
}

/** Whether a person would read the text as a number, or as the lack of one. */
export function resemblesNumber(text: string): boolean {
  return numberIn(text) !== '' || LOCALIZED_NUMBER.test(text) || NUMBER_LIKE.test(text)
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
function parseJson(text: string, onLoss: OnLoss = () => {}): Input | undefined {
  const losses: Parameters<OnLoss>[] = []
  let value: Input
  try {
    value = parseValue(text, (written) => readNumber(written, (...loss) => losses.push(loss)))
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof DecreeError) return undefined
    throw error
  }
  for (const loss of losses) onLoss(...loss)
  return value
}

/** Normalizes a number to JSON syntax. Returns an empty string if the text is not a number. */
function numberIn(text: string): string {
  const [, sign = '', number = '', exponent] = NUMBER.exec(text) ?? []
  const isNumber = /^\.?\d/.test(number) && (exponent === undefined || /[-+.]/.test(number))
  // Add the leading zero that JSON requires. Oracle, for example, exports 0.5 as `.5`.
  return isNumber ? `${sign}${number.replace(/^\./, '0.')}` : ''
}
