import { abbreviate } from '../diagnostics/abbreviate.ts'
import type { TokenError } from '../errors.ts'
import { type JsonReadOptions, readJson } from '../json/read.ts'
import { writeJson } from '../json/write.ts'
import type { Value } from '../value.ts'
import { type BuiltinCall, define } from './call.ts'
import { characterCount } from './characters.ts'
import { parseFloatDigits, parseIntDigits } from './number-text.ts'
import { inKeyOrder } from './order.ts'
import { entriesWeight, type Meter } from './weights.ts'

const json = define('json(text)', 'string -> any', 'the value of a JSON text', ([given = null], call) => {
  const text = call.string(given, 'text')
  call.weigh(text.length * 2)
  return readJson(text, new ValueBuilder(text, call))
})

const text = define('text(value)', 'any -> string', 'a value as JSON text', ([value = null], call) =>
  writeJson(value, call),
)

export const jsonText = [json, text]

/** The JSON parser callbacks that build Decree values for `json()`. Errors report a zero-based character offset. */
class ValueBuilder implements JsonReadOptions<bigint | number | ReadonlyMap<string, Value>> {
  readonly allowsHalfPairs = false
  readonly call: BuiltinCall
  readonly meter: Meter
  readonly #text: string

  constructor(text: string, call: BuiltinCall) {
    this.#text = text
    this.call = call
    this.meter = call.meter()
  }

  number(digits: string, isFloat: boolean, at: number): bigint | number {
    const number = isFloat ? parseFloatDigits(digits) : parseIntDigits(digits)
    if (number !== 'overflow') return number
    const type = isFloat ? 'float' : 'a 64-bit int'
    throw this.call.overflow(
      `${this.#describeOffset(at)}, ${JSON.stringify(abbreviate(digits))} is beyond the range of ${type}`,
    )
  }

  map(map: ReadonlyMap<string, Value>, isOrdered: boolean): ReadonlyMap<string, Value> {
    if (isOrdered) return map
    this.meter.add(entriesWeight(map.size))
    return inKeyOrder(map, this.meter)
  }

  fault(sentence: string, at: number): TokenError {
    return this.call.invalid(`${this.#describeOffset(at)}, ${sentence}`)
  }

  #describeOffset(at: number): string {
    return `at offset ${characterCount(this.#text.slice(0, at))}`
  }
}
