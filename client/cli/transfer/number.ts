import { abbreviate } from '../../../lang/diagnostics/shown.ts'
import { Float, type Input } from '../../value.ts'

/** Maximum length of a 64-bit int, in characters. */
const INT_LENGTH_MAX = 20
/** A float always preserves this many decimal digits. */
const EXACT_DIGITS = 15
/** The maximum precision that `toPrecision` supports. */
const PRECISION_MAX = 100

/**
 * Parses a number from any file format: as a float if it has a decimal point or an exponent, otherwise as an int. A
 * number that is out of range is kept as text. If `keepsDigits` is set, a number with more digits than a float
 * preserves is also kept as text. If the number is not stored as written, `onLoss` is called with a sentence fragment
 * for the warning.
 */
export function readNumber(written: string, onLoss: (what: string) => void, keepsDigits = false): Input {
  if (!/[.eE]/.test(written)) {
    const int = written.length > INT_LENGTH_MAX ? undefined : BigInt(written)
    if (int !== undefined && BigInt.asIntN(64, int) === int) return int
    onLoss(`has ${abbreviate(written)}, which does not fit into 64 bits and is stored as text`)
    return written
  }
  const number = Number(written)
  if (!Number.isFinite(number)) {
    onLoss(`has ${abbreviate(written)}, which is beyond the range of floats and is stored as text`)
    return written
  }
  const isKept = isExact(written, number)
  if (!isKept && keepsDigits) {
    onLoss(`has ${abbreviate(written)}, which has more digits than a float and is stored as text`)
    return written
  }
  if (!isKept) onLoss(`has ${abbreviate(written)}, which is stored as ${number}, the nearest float`)
  return new Float(number)
}

/** Whether the float `number`, rounded to the precision of the text `written`, has the same digits as that text. */
function isExact(written: string, number: number): boolean {
  if (written.length <= EXACT_DIGITS && !/e/i.test(written)) return true
  const { digits, exponent } = placesOf(written)
  if (digits === '') return true
  if (digits.length > PRECISION_MAX) return false
  // Try both the shortest representation and the rounded one. They can differ if the float lies halfway between two
  // decimals: `String` may pick the lower decimal, while `toPrecision` rounds up.
  return [String(number), number.toPrecision(digits.length)].some((text) => {
    const kept = placesOf(text)
    return kept.digits === digits && kept.exponent === exponent
  })
}

/** Returns the digits without leading or trailing zeros, and the decimal exponent of the last digit. */
function placesOf(written: string): { readonly digits: string; readonly exponent: number } {
  const [mantissa = '', power = '0'] = written.toLowerCase().replace(/^-/, '').split('e')
  const [whole = '', fraction = ''] = mantissa.split('.')
  const all = `${whole}${fraction}`.replace(/^0+/, '')
  const digits = all.replace(/0+$/, '')
  return { digits, exponent: Number(power) - fraction.length + all.length - digits.length }
}
