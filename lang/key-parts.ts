// The encoding of multi-part keys, used by both the client library's `key()` and the language's built-in `key()`.

/** One component of a multi-part key. Integers must fit in 64 bits. */
export type KeyPart = string | number | bigint

/**
 * Encodes the parts and joins them into a key. Each part must have been validated with `keyPartProblem`. The result is
 * not validated, and may be empty or exceed the maximum key length.
 */
export function joinKey(parts: readonly KeyPart[]): string {
  return parts.map(encodePart).join('/')
}

/** Puts `args` in the places of a declared key's parameters. The result ends before the first parameter without one. */
export function fillParts<T>(parts: readonly (string | object)[], args: readonly T[]): (string | T)[] {
  const filled: (string | T)[] = []
  let next = 0
  for (const part of parts) {
    if (typeof part !== 'string' && next === args.length) break
    filled.push(typeof part === 'string' ? part : (args[next++] as T))
  }
  return filled
}

/**
 * Returns the prefix of a declaration's keys that begin with `args`. It ends with a separator, unless it is empty or
 * `args` fill all parameters. In the latter case, it is the whole key.
 */
export function declaredPrefix(parts: readonly (string | object)[], args: readonly KeyPart[] = []): string {
  const filled = fillParts(parts, args)
  return joinKey(filled.length < parts.length ? [...filled, ''] : filled)
}

/**
 * Returns undefined if `part` is a valid key part. Otherwise returns a phrase such as `a string with a lone surrogate`,
 * for use in an error message.
 */
export function keyPartProblem(part: unknown): string | undefined {
  if (typeof part === 'string') return part.isWellFormed() ? undefined : 'a string with a lone surrogate'
  if (typeof part !== 'number' && typeof part !== 'bigint') return part === null ? 'null' : `of the type ${typeof part}`
  if (typeof part === 'number' && !Number.isFinite(part)) return String(part)
  return part >= LOWEST && part < OFFSET ? undefined : `${BigInt(part)}, which does not fit into 64 bits`
}

/**
 * Splits a key created by `key()` back into its parts. Integers outside the safe integer range are returned as
 * `bigint`.
 */
export function parseKey(key: string): KeyPart[] {
  return key.split('/').map(parsePart)
}

/** Like `parseKey`, but returns undefined if `key()` would spell the parts differently. */
export function parseExactKey(key: string): KeyPart[] | undefined {
  const parts: KeyPart[] = []
  for (let start = 0, end = 0; end >= 0; start = end + 1) {
    end = key.indexOf('/', start)
    const int = smallIntAt(key, start, end < 0 ? key.length : end)
    const text = int === undefined ? key.slice(start, end < 0 ? key.length : end) : ''
    const simple = int ?? (isPlain(text) ? text : undefined)
    const part = simple ?? parsePart(text)
    if (simple === undefined && encodePart(part) !== text) return undefined
    parts.push(part)
  }
  return parts
}

/** Parses a part if it is a safe integer that is not negative. */
function smallIntAt(key: string, start: number, end: number): number | undefined {
  if (end - start !== DIGITS) return undefined
  let int = 0
  for (let at = start; at < end; at++) {
    const digit = key.charCodeAt(at) - 0x30
    if (digit < 0 || digit > 9) return undefined
    int = int * 10 + digit
  }
  return Number.isSafeInteger(int) ? int : undefined
}

function parsePart(part: string): KeyPart {
  const [, sign, digits, fraction] = NUMBER.exec(part) ?? []
  if (digits !== undefined) return decodeNumber(BigInt(digits) - (sign === '-' ? OFFSET : 0n), fraction)
  return part.replace(/%(00|25|2D|2F|30)/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 16)))
}

/** Whether a string needs no escaping. */
function isPlain(text: string): boolean {
  return !SPECIAL.test(text) && (text.length < DIGITS || !NUMBER.test(text))
}

/**
 * Matches a number in a key. The encoding makes keys sort in numeric order:
 * - The integer part is zero-padded to 20 digits. It always starts with 0, because an int has at most 19 digits.
 * - A negative number n is written as `-` followed by n + 2^63.
 * - A colon takes the place of the decimal point. Unlike `.`, a colon sorts after the separator `/`, so `key(7.5)`
 *   comes after `key(7, "x")`.
 */
const NUMBER = /^(-?)(0\d{19})(?::(\d+))?$/
const OFFSET = 2n ** 63n
const LOWEST = -OFFSET
const SPECIAL = /[%/\0]/
const DIGITS = 20
/** The padding for each number of digits. */
const ZEROS = Array.from({ length: DIGITS }, (_, digits) => '0'.repeat(DIGITS - digits))

/** Encodes a part that has been validated with `keyPartProblem`. */
export function encodePart(part: KeyPart): string {
  if (typeof part === 'string')
    return isPlain(part) ? part : part.replace(NUMBER.test(part) ? /^./ : /[%/\0]/g, escaped)
  const number = Number(part)
  if (number >= 0 && Number.isSafeInteger(number)) {
    const digits = `${number}`
    return ZEROS[digits.length] + digits
  }
  if (typeof part === 'number' && !Number.isInteger(part)) return encodeFraction(part)
  return encodeNumber(BigInt(part), '')
}

/**
 * Encodes a number that has a fractional part. Takes the digits from `String(value)`, because that is the shortest
 * decimal form that identifies the number.
 */
function encodeFraction(value: number): string {
  const [mantissa = '', exponent = '0'] = String(value).split('e')
  const [whole = '', decimals = ''] = mantissa.split('.')
  const places = decimals.length - Number(exponent)
  const unit = 10n ** BigInt(places)
  const digits = BigInt(whole + decimals)
  const fraction = ((digits % unit) + unit) % unit
  return encodeNumber((digits - fraction) / unit, `:${String(fraction).padStart(places, '0')}`)
}

function encodeNumber(int: bigint, fraction: string): string {
  const digits = String(int < 0n ? int + OFFSET : int).padStart(DIGITS, '0')
  return `${int < 0n ? '-' : ''}${digits}${fraction}`
}

function decodeNumber(int: bigint, fraction: string | undefined): number | bigint {
  if (fraction !== undefined) {
    const places = fraction.length
    return Number(`${int * 10n ** BigInt(places) + BigInt(fraction)}e-${places}`)
  }
  const number = Number(int)
  return Number.isSafeInteger(number) ? number : int
}

function escaped(character: string): string {
  return `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`
}
