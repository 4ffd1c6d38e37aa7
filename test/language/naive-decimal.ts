/**
 * Splits a number into its integer digits and its fractional digits. Uses the shortest decimal representation, and
 * ignores the sign.
 */
export function decimalDigits(value: number): readonly [whole: string, fraction: string] {
  const [mantissa = '', exponent] = Math.abs(value).toExponential().split('e')
  const digits = mantissa.replace('.', '')
  const point = Number(exponent) + 1
  if (point <= 0) return ['0', '0'.repeat(-point) + digits]
  return [digits.slice(0, point).padEnd(point, '0'), digits.slice(point)]
}

/** Rounds the decimal representation, using the first dropped digit to decide the direction. */
export function roundDecimal(value: number, places: number): number {
  const [whole, fraction] = decimalDigits(value)
  const kept = BigInt(whole + fraction.slice(0, places).padEnd(places, '0'))
  const carry = (fraction[places] ?? '0') >= '5' ? 1n : 0n
  return Math.sign(value) * Number(`${kept + carry}e-${places}`)
}
