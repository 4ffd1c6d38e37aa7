import { define } from './call.ts'
import { checkIntRange } from './numbers.ts'
import { weights } from './weights.ts'

/** `half` compares the dropped fraction with one half, by its sign. `isOdd` describes the truncated quotient. */
type RoundsAway = (quotient: {
  readonly isNegative: boolean
  readonly isOdd: boolean
  readonly half: bigint
}) => boolean

/** For each rounding mode, whether an inexact quotient is rounded away from zero. */
export const ROUNDINGS: ReadonlyMap<string, RoundsAway> = new Map<string, RoundsAway>([
  ['down', () => false],
  ['up', () => true],
  ['floor', ({ isNegative }) => isNegative],
  ['ceil', ({ isNegative }) => !isNegative],
  ['half_up', ({ half }) => half >= 0n],
  ['half_down', ({ half }) => half > 0n],
  ['half_even', ({ half, isOdd }) => half > 0n || (half === 0n && isOdd)],
])

export const UNKNOWN_ROUNDING = `rounding must be one of ${Array.from(ROUNDINGS.keys(), (name) => `"${name}"`).join(', ')}`

const mulDiv = define(
  'mulDiv(a, b, c, rounding)',
  'int, int, int, string -> int',
  'a * b / c without an intermediate overflow, rounded by a mode such as "half_even"',
  ([a = null, b = null, c = null, rounding = null], call) => {
    const product = call.int(a, 'a') * call.int(b, 'b')
    const divisor = call.int(c, 'c')
    const roundsAway = ROUNDINGS.get(call.string(rounding, 'rounding'))
    if (roundsAway === undefined) throw call.invalid(UNKNOWN_ROUNDING)
    if (divisor === 0n) throw call.divisionByZero('c must not be 0')
    const quotient = product / divisor
    const remainder = magnitude(product % divisor)
    const isNegative = product < 0n !== divisor < 0n
    const half = 2n * remainder - magnitude(divisor)
    const isAway = remainder > 0n && roundsAway({ isNegative, isOdd: quotient % 2n !== 0n, half })
    return checkIntRange(isAway ? quotient + (isNegative ? -1n : 1n) : quotient, call)
  },
)

/** The largest remainder method. A negative amount mirrors the positive one, so that a refund cancels each part. */
const allocate = define(
  'allocate(amount, weights)',
  'int, [int] -> [int]',
  'the amount divided in proportion to the weights, into ints that add up to it',
  ([amount = null, list = null], call) => {
    const whole = call.int(amount, 'amount')
    const given = call.list(list, 'weights')
    call.buildElements(given.length, weights.share + weights.comparison * Math.ceil(Math.log2(given.length + 1)))
    const ratios = given.map((weight) => call.int(weight, 'each weight'))
    const total = ratios.reduce((sum, weight) => sum + weight, 0n)
    if (total === 0n || ratios.some((weight) => weight < 0n))
      throw call.invalid('the weights must not be negative, and at least one must be positive')
    const parts = ratios.map((weight) => ({
      part: (whole * weight) / total,
      remainder: magnitude((whole * weight) % total),
    }))
    const left = magnitude(parts.reduce((rest, { part }) => rest - part, whole))
    // The sort is stable, so the earlier part wins a tie.
    const ranked = parts.toSorted((a, b) => Number(a.remainder < b.remainder) - Number(a.remainder > b.remainder))
    for (const share of ranked.slice(0, Number(left))) share.part += whole < 0n ? -1n : 1n
    return parts.map(({ part }) => part)
  },
)

export const shares = [mulDiv, allocate]

function magnitude(int: bigint): bigint {
  return int < 0n ? -int : int
}
