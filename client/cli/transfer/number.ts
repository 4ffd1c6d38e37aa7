import { abbreviate } from '../../../lang/diagnostics/abbreviate.ts'
import { Float, type Input } from '../../value.ts'
import type { OnLoss } from './record.ts'

/** Maximum length of a 64-bit int, in characters. */
const INT_LENGTH_MAX = 20
/** A float always preserves this many decimal digits. */
const EXACT_DIGITS = 15
/** The maximum precision that `toPrecision` supports. */
const PRECISION_MAX = 100

/**
 * Parses a number from an import file. The result is a float if the text has a decimal point or an exponent, and an int
 * otherwise.
 *
 * If the number cannot be stored exactly, `onLoss` is called. An out-of-range number is returned
 * as a string. A float with too many digits is rounded, or returned as a string if `keepsDigits` is set.
 */
export function readNumber(written: string, onLoss: OnLoss, keepsDigits = false): Input {
  if (!/[.eE]/.test(written)) {
    const int = written.length > INT_LENGTH_MAX ? undefined : BigInt(written)
    if (int !== undefined && BigInt.asIntN(64, int) === int) return int
    onLoss(`has ${abbreviate(written)}, which does not fit into 64 bits and becomes text`, 'text')
    return written
  }
  const number = Number(written)
  if (!Number.isFinite(number)) {
    onLoss(`has ${abbreviate(written)}, which is beyond the range of floats and becomes text`, 'text')
    return written
  }
  const isKept = isExact(written, number)
  if (!isKept && keepsDigits) {
    onLoss(`has ${abbreviate(written)}, which has more digits than a float and becomes text`, 'text')
    return written
  }
  if (!isKept) onLoss(`has ${abbreviate(written)}, which becomes ${number}, the nearest float`, 'rounding')
  return new Float(number)
}

/** Whether `number`, the float parsed from `written`, can be printed again with the same significant digits. */
function isExact(written: string, number: number): boolean {
  if (written.length <= EXACT_DIGITS && !/e/i.test(written)) return true
  const { digits, exponent } = splitDecimal(written)
  if (digits === '') return true
  if (digits.length > PRECISION_MAX) return false
  // A float can have two equally accurate decimal representations. For example, `String` prints 2^50 + 0.25 as
  // "…624.2", but `toPrecision(17)` prints "…624.3". Accept either.
  return [String(number), number.toPrecision(digits.length)].some((text) => {
    const kept = splitDecimal(text)
    return kept.digits === digits && kept.exponent === exponent
  })
}

/** Returns the digits without leading or trailing zeros, and the decimal exponent of the last digit. */
function splitDecimal(written: string): { readonly digits: string; readonly exponent: number } {
  const [mantissa = '', power = '0'] = written.toLowerCase().replace(/^-/, '').split('e')
  const [whole = '', fraction = ''] = mantissa.split('.')
  const all = `${whole}${fraction}`.replace(/^0+/, '')
  const digits = all.replace(/0+$/, '')
  return { digits, exponent: Number(power) - fraction.length + all.length - digits.length }
}
