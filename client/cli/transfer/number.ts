import { shown } from '../../../lang/diagnostics/shown.ts'
import { Float, type Input } from '../../value.ts'

/** No int of 64 bits has more characters. */
const INT_LENGTH_MAX = 20
/** With so many digits a decimal number is always exact as a float. */
const EXACT_DIGITS = 15
/** The most digits that `toPrecision` gives. */
const PRECISION_MAX = 100

/**
 * The value of a number in a file of any format: an int, or a float if it has a point or an exponent. What is too large
 * for both stays text with all its digits. So does one with more digits than a float if `keepsDigits`. `onLoss` receives a
 * clause about a number that is not stored as it is written.
 */
export function readNumber(written: string, onLoss: (what: string) => void, keepsDigits = false): Input {
  if (!/[.eE]/.test(written)) {
    const int = written.length > INT_LENGTH_MAX ? undefined : BigInt(written)
    if (int !== undefined && BigInt.asIntN(64, int) === int) return int
    onLoss(`has ${shown(written)}, which does not fit into 64 bits and is stored as text`)
    return written
  }
  const number = Number(written)
  if (!Number.isFinite(number)) {
    onLoss(`has ${shown(written)}, which is beyond the range of floats and is stored as text`)
    return written
  }
  const isKept = isExact(written, number)
  if (!isKept && keepsDigits) {
    onLoss(`has ${shown(written)}, which has more digits than a float and is stored as text`)
    return written
  }
  if (!isKept) onLoss(`has ${shown(written)}, which is stored as ${number}, the nearest float`)
  return new Float(number)
}

/** Whether the float, rounded to as many digits as are written, has these digits. */
function isExact(written: string, number: number): boolean {
  if (written.length <= EXACT_DIGITS && !/e/i.test(written)) return true
  const { digits, exponent } = placesOf(written)
  if (digits === '') return true
  if (digits.length > PRECISION_MAX) return false
  // In the middle between two decimals, the shortest text of a float may be the lower one, and rounding leads to the upper one.
  return [String(number), number.toPrecision(digits.length)].some((text) => {
    const kept = placesOf(text)
    return kept.digits === digits && kept.exponent === exponent
  })
}

/** The digits without zeros at both ends, and the power of ten of the last one. */
function placesOf(written: string): { readonly digits: string; readonly exponent: number } {
  const [mantissa = '', power = '0'] = written.toLowerCase().replace(/^-/, '').split('e')
  const [whole = '', fraction = ''] = mantissa.split('.')
  const all = `${whole}${fraction}`.replace(/^0+/, '')
  const digits = all.replace(/0+$/, '')
  return { digits, exponent: Number(power) - fraction.length + all.length - digits.length }
}
