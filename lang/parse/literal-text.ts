/** Returns the end offset of the float exponent at `start`, or `start` if there is no exponent. */
export function exponentEnd(text: string, start: number): number {
  const unit = text.charCodeAt(start)
  if (unit !== LOWER_E && unit !== UPPER_E) return start
  const sign = text.charCodeAt(start + 1)
  const digits = start + (sign === PLUS || sign === MINUS ? 2 : 1)
  const end = digitsEnd(text, digits)
  return end === digits ? start : end
}

/**
 * Returns the end offset of an escape sequence. `start` is the offset of its backslash. Returns `start` if the sequence
 * is invalid.
 */
export function escapeEnd(text: string, start: number): number {
  // Do not treat a backslash at the very end of the text as an invalid escape. The caller will report that the closing
  // quote is missing.
  if (start + 1 === text.length) return start + 1
  if (ESCAPED.includes(text.charAt(start + 1))) return start + 2
  return UNICODE_ESCAPE.test(text.slice(start, start + 6)) ? start + 6 : start
}

/** The value of a string literal, given the text between its quotes. */
export function unescapeString(content: string): string {
  // The language supports JSON's escape sequences, plus an escaped single quote.
  return content.replace(ESCAPE, (sequence) => (sequence === "\\'" ? "'" : JSON.parse(`"${sequence}"`)))
}

const LOWER_E = 0x65
const UPPER_E = 0x45
const PLUS = 0x2b
const MINUS = 0x2d

const ESCAPED = `"'\\/bfnrt`
const UNICODE_ESCAPE = /^\\u[0-9a-fA-F]{4}$/
/** Matches either `\'` or a series of consecutive JSON escape sequences. */
const ESCAPE = /\\'|(?:\\u....|\\[^'])+/g

/**
 * Whether a UTF-16 code unit is an ASCII digit. Like `isWordStart` and `isWordPart`, this returns false for `NaN`,
 * which `charCodeAt` returns past the end of a string.
 */

export function isDigit(unit: number): boolean {
  return unit >= 0x30 && unit <= 0x39
}

export function isWordStart(unit: number): boolean {
  return (unit >= 0x61 && unit <= 0x7a) || (unit >= 0x41 && unit <= 0x5a) || unit === 0x5f
}

export function isWordPart(unit: number): boolean {
  return isWordStart(unit) || isDigit(unit)
}

/** Returns the offset just past the word that begins at `start`. */
export function wordEnd(text: string, start: number): number {
  let at = start
  while (isWordPart(text.charCodeAt(at))) at += 1
  return at
}

/** Returns the end offset of the run of digits that begins at `start`. */
export function digitsEnd(text: string, start: number): number {
  let at = start
  while (isDigit(text.charCodeAt(at))) at += 1
  return at
}

/** Like `digitsEnd`, but allows one underscore between two digits. */
export function groupedDigitsEnd(text: string, start: number): number {
  let at = digitsEnd(text, start)
  while (text[at] === '_' && isDigit(text.charCodeAt(at + 1))) at = digitsEnd(text, at + 1)
  return at
}
