import type { Value } from '../../lang/value.ts'
import { decimalDigits } from './naive-decimal.ts'
import { NaiveFault } from './naive-fault.ts'
import { isKey, isNumber } from './naive-values.ts'

/** Implements the built-in function `key`. */
export function joinKey(parts: readonly Value[], at: number): string {
  const key = parts.map((part) => (typeof part === 'string' ? stringPart(part) : numberPart(part, at))).join('/')
  if (!isKey(key)) throw new NaiveFault('invalid_key', at)
  return key
}

/** The inverse of `joinKey`, for strings and ints. */
export function splitKey(key: string): readonly Value[] {
  return key.split('/').map((part) => {
    if (!/^-?0[0-9]{19}$/.test(part)) return decodeURIComponent(part)
    return part.startsWith('-') ? BigInt(part.slice(1)) - 2n ** 63n : BigInt(part)
  })
}

function stringPart(part: string): string {
  const looksLikeNumber = /^-?0[0-9]{19}(:[0-9]+)?$/.test(part)
  if (looksLikeNumber) return (part.startsWith('-') ? '%2D' : '%30') + part.slice(1)
  return part.replaceAll('%', '%25').replaceAll('/', '%2F').replaceAll('\0', '%00')
}

/**
 * Encodes a number as its floor followed by its fractional part. A negative floor is written as a minus sign followed
 * by the digits of `floor + 2 ** 63`.
 */
function numberPart(part: Value, at: number): string {
  if (!isNumber(part) || part < -(2n ** 63n) || part >= 2n ** 63n) throw new NaiveFault('invalid_key', at)
  const floor = typeof part === 'bigint' ? part : BigInt(Math.floor(part))
  const whole = floor < 0n ? `-${padded(floor + 2n ** 63n, 20)}` : padded(floor, 20)
  const [, fraction] = decimalDigits(Number(part))
  if (fraction === '') return whole
  const rest = part < 0 ? 10n ** BigInt(fraction.length) - BigInt(fraction) : BigInt(fraction)
  return `${whole}:${padded(rest, fraction.length)}`
}

function padded(value: bigint, length: number): string {
  return String(value).padStart(length, '0')
}
