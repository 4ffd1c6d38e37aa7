import { digitsEnd, exponentEnd } from '../parse/literal-text.ts'

/**
 * Scans the number at offset `start`. Returns its end offset and whether it is a float, or undefined if no number
 * starts there.
 */
export function scanNumber(
  text: string,
  start: number,
): { readonly end: number; readonly isFloat: boolean } | undefined {
  const whole = text.charCodeAt(start) === MINUS ? start + 1 : start
  const wholeEnd = text.charCodeAt(whole) === ZERO ? whole + 1 : digitsEnd(text, whole)
  if (wholeEnd === whole) return undefined
  const fractionEnd = text.charCodeAt(wholeEnd) === POINT ? digitsEnd(text, wholeEnd + 1) : wholeEnd
  const end = exponentEnd(text, fractionEnd > wholeEnd + 1 ? fractionEnd : wholeEnd)
  return { end, isFloat: end > wholeEnd }
}

/**
 * Parses a number with an optional minus sign, or returns undefined if the text is not a number. Unlike a literal in a
 * program, the text may have leading zeros, because numbers in keys are zero-padded.
 */
export function readNumber(text: string): bigint | number | 'overflow' | undefined {
  const digits = stripLeadingZeros(text)
  const scanned = scanNumber(digits, 0)
  if (scanned?.end !== digits.length) return undefined
  return scanned.isFloat ? parseFloatDigits(digits) : parseIntDigits(digits)
}

/** Like `readNumber`, but always returns a float, so it also accepts integers that do not fit in 64 bits. */
export function readFloat(text: string): number | 'overflow' | undefined {
  const digits = stripLeadingZeros(text)
  return scanNumber(digits, 0)?.end === digits.length ? parseFloatDigits(digits) : undefined
}

function stripLeadingZeros(text: string): string {
  return text.replace(/^(-?)0+(?=[0-9])/, '$1')
}

/** Parses an int whose syntax has already been validated. */
export function parseIntDigits(digits: string): bigint | 'overflow' {
  // Parse up to 15 digits with `Number`, which is exact at that length and faster than `BigInt`. Reject very long
  // inputs up front, because parsing them would be slow.
  if (digits.length <= 15) return BigInt(Number(digits))
  if (digits.length > 20) return 'overflow'
  return toInt(BigInt(digits))
}

/** Parses a float whose syntax has already been validated. */
export function parseFloatDigits(digits: string): number | 'overflow' {
  const float = Number(digits)
  // Adding zero turns negative zero into zero.
  return Number.isFinite(float) ? float + 0 : 'overflow'
}

/** Returns the integer unchanged if it fits into a signed 64-bit int, and `'overflow'` otherwise. */
export function toInt(integer: bigint): bigint | 'overflow' {
  return BigInt.asIntN(64, integer) === integer ? integer : 'overflow'
}

/** Formats a float, always with a point or an exponent, so that it does not look like an int. */
export function formatFloat(float: number): string {
  const digits = String(float)
  return /[.e]/.test(digits) ? digits : `${digits}.0`
}

const MINUS = 0x2d
const POINT = 0x2e
const ZERO = 0x30
