import { quoted, visible } from '../../../lang/tools/visible.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { DecreeError } from '../../errors.ts'
import { formatValue, parseValue } from '../../json/value.ts'
import type { Input } from '../../value.ts'
import { asString } from '../../wire/parts.ts'
import { hasNullMark } from './null-marks.ts'
import { readNumber } from './number.ts'

/** What the first character of a cell must be for its text to stand for anything but a string. */
const MAY_BE_OTHER = /^[-.\d"[{tTfFn]/
const NUMBER = /^(-?)((?:0|[1-9]\d*)?(?:\.\d+)?([eE][-+]?\d+)?)$/
/** What a spreadsheet may run as a formula: an equals sign and what stands for it, also after blanks or in full width. */
const FORMULA = /^(?:[\t\r\n]|\s*[=+\-@\uff1d\uff0b\uff0d\uff20])/

/**
 * The value that the text of a table's cell stands for: a number, a bool, null, or a list, map or bytes in JSON.
 * Anything else is a string. So is a number with leading zeros, and one that would lose digits, because exports have such
 * strings as they are. `12E5` may be the name of a product, so an exponent needs a sign or a decimal point. Text in
 * quotation marks is a string that would otherwise be read as something else, or that was not safe to write. `onLoss` is
 * as for `readNumber`.
 */
export function parseCell(text: string, onLoss: (what: string) => void = () => {}): Input {
  if (!MAY_BE_OTHER.test(text)) return text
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

/** The text of a cell that is a string in any case, such as a key. */
export function parseText(text: string): string {
  return unquoted(text, (inner) => parseText(inner) !== inner)
}

/** The text of a cell that `parseCell` reads as this value. `isUnsafe` tells which strings need quotation marks as well. */
export function formatCell(value: WireValue | undefined, isUnsafe: (text: string) => boolean): string {
  const text = asString(value)
  if (text === undefined) return formatValue(value, 'compact')
  return text === '' || isChanged(text) || isUnsafe(text) || parseCell(text) !== text ? quoted(text) : text
}

/** The text of a cell that `parseText` reads as this text. A number is safe, because it is no formula. */
export function formatText(text: string, isUnsafe: (text: string) => boolean): string {
  const isOther = isChanged(text) || (isUnsafe(text) && typeof parseCell(text) === 'string')
  return isOther || parseText(text) !== text ? quoted(text) : text
}

export function isFormula(text: string): boolean {
  return FORMULA.test(text)
}

/** Whether text in a table would be read as other text: carriage returns in a file are read as line feeds. */
function isChanged(text: string): boolean {
  return text.includes('\r') || hasNullMark(text)
}

/** The string in quotation marks, if there is a reason for them. Otherwise they belong to the text, as in a title. */
function unquoted(text: string, isOther: (inner: string) => boolean): string {
  const inner = text.startsWith('"') ? parseJson(text) : undefined
  if (typeof inner !== 'string') return text
  return isChanged(inner) || isFormula(inner) || visible(inner) !== inner || isOther(inner) ? inner : text
}

/** Returns undefined if the text is no JSON that can be stored. */
function parseJson(text: string, onLoss: (what: string) => void = () => {}): Input | undefined {
  try {
    return parseValue(text, (written) => readNumber(written, onLoss))
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof DecreeError) return undefined
    throw error
  }
}

/** The number that the text spells, as JSON has it; empty: it is none. */
function numberIn(text: string): string {
  const [, sign = '', number = '', exponent] = NUMBER.exec(text) ?? []
  const isNumber = /^\.?\d/.test(number) && (exponent === undefined || /[-+.]/.test(number))
  // Oracle writes .5 for 0.5.
  return isNumber ? `${sign}${number.replace(/^\./, '0.')}` : ''
}
