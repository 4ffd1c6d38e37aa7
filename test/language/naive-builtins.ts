import { createHash } from 'node:crypto'
import type { Value } from '../../lang/value.ts'
import { roundDecimal } from './naive-decimal.ts'
import { NaiveFault } from './naive-fault.ts'
import { floatText, fromJson, toJson } from './naive-json.ts'
import { joinKey } from './naive-key.ts'
import {
  areEqual,
  codePoints,
  compare,
  compareStrings,
  float,
  int,
  isKey,
  isNumber,
  isPrefix,
  kindOf,
  type List,
  mapOf,
} from './naive-values.ts'

export interface BuiltinContext {
  /** Whether the program is in a module, where stricter language rules apply. */
  readonly isStrict: boolean
  readonly nowMs: number
  readonly uuid: () => string
  readonly entry: (key: string) => Value
  readonly owned: (key: string) => readonly string[]
}

export interface NaiveBuiltin {
  readonly least: number
  readonly most: number
  readonly call: (args: readonly Value[], at: number, world: BuiltinContext) => Value
}

function string(value: Value | undefined, at: number): string {
  if (typeof value !== 'string') throw new NaiveFault('type_error', at)
  return value
}

function list(value: Value | undefined, at: number): List {
  if (value === undefined || kindOf(value) !== 'list') throw new NaiveFault('type_error', at)
  return value as List
}

function map(value: Value | undefined, at: number): ReadonlyMap<string, Value> {
  if (!(value instanceof Map)) throw new NaiveFault('type_error', at)
  return value
}

function position(value: Value | undefined, at: number): number {
  if (typeof value !== 'bigint') throw new NaiveFault('type_error', at)
  return Number(value)
}

function number(value: Value | undefined, at: number): bigint | number {
  if (value === undefined || !isNumber(value)) throw new NaiveFault('type_error', at)
  return value
}

/** Converts an integral number to an int. */
function whole(value: number, at: number): bigint {
  return int(BigInt(value), at)
}

function invalidArgument(at: number): NaiveFault {
  return new NaiveFault('invalid_argument', at)
}

function typeError(at: number): NaiveFault {
  return new NaiveFault('type_error', at)
}

export function textOf(value: Value, at: number): string {
  switch (kindOf(value)) {
    case 'string':
      return value as string
    case 'int':
    case 'bool':
      return `${value}`
    case 'float':
      return floatText(value as number)
    case 'bytes':
      try {
        return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(value as Uint8Array)
      } catch {
        throw invalidArgument(at)
      }
    default:
      throw typeError(at)
  }
}

const DECIMAL = /^-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?$/

function toInt(value: Value, at: number): bigint {
  if (typeof value === 'bigint') return value
  if (typeof value === 'number') return whole(Math.trunc(value), at)
  const text = string(value, at)
  if (/^-?[0-9]+$/.test(text)) return int(BigInt(text), at)
  if (!DECIMAL.test(text)) throw invalidArgument(at)
  return whole(Math.trunc(float(Number(text), at)), at)
}

function toFloat(value: Value, at: number): number {
  if (isNumber(value)) return float(Number(value), at)
  const text = string(value, at)
  if (!DECIMAL.test(text)) throw invalidArgument(at)
  return float(Number(text), at)
}

function rounding(round: (value: number) => number): NaiveBuiltin {
  return {
    least: 1,
    most: 1,
    call: ([x], at) => {
      const value = number(x, at)
      return typeof value === 'bigint' ? value : whole(round(value), at)
    },
  }
}

/** Rounds half away from zero. Values beyond 2^52 are already integral. */
function roundHalfAwayFromZero(value: number): number {
  const size = Math.abs(value)
  const below = Math.floor(size)
  const rounded = size - below >= 0.5 ? below + 1 : below
  return value < 0 ? -rounded : rounded
}

function round([x, digits]: readonly Value[], at: number): Value {
  const value = number(x, at)
  if (digits === undefined) return typeof value === 'bigint' ? value : whole(roundHalfAwayFromZero(value), at)
  const places = position(digits, at)
  if (places < 0 || places > 15) throw invalidArgument(at)
  return typeof value === 'bigint' ? value : float(roundDecimal(value, places), at)
}

export function contains(x: Value, y: Value, at: number, { isStrict }: BuiltinContext): boolean {
  if (typeof x === 'string') return x.includes(string(y, at))
  if (x instanceof Map) return x.has(string(y, at))
  return list(x, at).some((item) => areEqual(item, y, isStrict))
}

function unique(items: List): List {
  return items.filter((item, index) => !items.slice(0, index).some((earlier) => areEqual(earlier, item, true)))
}

function sha256(x: Value, at: number): string {
  const data = x instanceof Uint8Array ? x : string(x, at)
  return createHash('sha256').update(data).digest('hex')
}

function extreme(sign: 1 | -1): NaiveBuiltin {
  return {
    least: 1,
    most: Number.POSITIVE_INFINITY,
    call: (args, at) => {
      const items = args.length === 1 ? list(args[0], at) : args
      let found = items[0]
      if (found === undefined) throw invalidArgument(at)
      compare(found, found, at)
      for (const item of items) if (compare(item, found, at) * sign > 0) found = item
      return found
    },
  }
}

/** Sums a list. The running total is an arbitrary-precision integer until the first float is reached. */
function sum(items: List, at: number): Value {
  let total: bigint | number = 0n
  for (const item of items) {
    const next = item === null ? 0n : number(item, at)
    total = typeof total === 'bigint' && typeof next === 'bigint' ? total + next : Number(total) + Number(next)
  }
  return typeof total === 'bigint' ? int(total, at) : float(total, at)
}

function ofString(change: (text: string) => string): NaiveBuiltin {
  return { least: 1, most: 1, call: ([x], at) => change(string(x, at)) }
}

/** Splits at non-overlapping occurrences of `part`, from left to right. `split` and `replace` both follow this rule. */
function splitAt(text: string, part: string): string[] {
  const found: string[] = []
  let rest = text
  for (let next = rest.indexOf(part); next !== -1; next = rest.indexOf(part)) {
    found.push(rest.slice(0, next))
    rest = rest.slice(next + part.length)
  }
  return [...found, rest]
}

function slice(x: Value, from: number, to: number | undefined, at: number): Value {
  // `Array.prototype.slice` already has the required semantics. It excludes the end index, clamps out-of-range indexes,
  // and counts negative indexes from the end.
  switch (kindOf(x)) {
    case 'string':
      return String.fromCodePoint(...codePoints(x as string).slice(from, to))
    case 'bytes':
      return Uint8Array.from([...(x as Uint8Array)].slice(from, to))
    case 'list':
      return (x as List).slice(from, to)
    default:
      throw typeError(at)
  }
}

function checkedIndex(items: List, index: Value | undefined, at: number): number {
  const found = position(index, at)
  if (found < 0 || found >= items.length) throw invalidArgument(at)
  return found
}

/** Sorts the items by the key that the callback returns. Throws if a key is null. */
function sort(items: List, at: number, by: (item: Value) => Value = (item) => item): List {
  const sorted: Value[] = []
  for (const item of items) {
    compare(by(item), by(items[0] as Value), at)
    let place = sorted.length
    while (place > 0 && compare(by(sorted[place - 1] as Value), by(item), at) > 0) place -= 1
    sorted.splice(place, 0, item)
  }
  return sorted
}

/** Returns the sort key of a list element. */
function sortKeyOf(item: Value, key: Value, at: number): Value {
  if (typeof key === 'bigint') return list(item, at)[checkedIndex(list(item, at), key, at)] as Value
  const isPair = kindOf(item) === 'list' && (item as List).length === 2
  return map(isPair ? (item as List)[1] : item, at).get(string(key, at)) ?? null
}

function sortBy(items: List, key: Value, at: number): Value {
  if (typeof key !== 'bigint') string(key, at)
  const isThere = items.map((item) => sortKeyOf(item, key, at) !== null)
  const absent = items.filter((_, place) => !isThere[place])
  const present = items.filter((_, place) => isThere[place])
  return [...absent, ...sort(present, at, (item) => sortKeyOf(item, key, at))]
}

/** Returns the number of days from January 1 of year 0 to the given date, in the Gregorian calendar. */
function daysBefore(year: number, month: number, day: number): number {
  let days = day - 1
  for (let past = 0; past < year; past += 1) days += isLeap(past) ? 366 : 365
  for (let past = 1; past < month; past += 1) days += monthDays(year, past)
  return days
}

function isLeap(year: number): boolean {
  return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0)
}

function monthDays(year: number, month: number): number {
  if (month === 2) return isLeap(year) ? 29 : 28
  return [4, 6, 9, 11].includes(month) ? 30 : 31
}

const DAY_MS = 86_400_000

function time(text: string, at: number): bigint {
  const [, date = '', clock = 'T00:00:00', fraction = '', zone = 'Z'] =
    /^(\d{4}-\d{2}-\d{2})(?:([T ]\d{2}:\d{2}:\d{2})(\.\d{1,9})?(Z|[+-]\d{2}:\d{2}))?$/.exec(text) ?? []
  const [year = 0, month = 0, day = 0] = date.split('-').map(Number)
  const [hour = 0, minute = 0, second = 0] = clock.slice(1).split(':').map(Number)
  const [hours = 0, minutes = 0] = zone === 'Z' ? [] : zone.slice(1).split(':').map(Number)
  if (month < 1 || month > 12 || day < 1 || day > monthDays(year, month)) throw invalidArgument(at)
  if (Math.max(hour, hours) > 23 || Math.max(minute, second, minutes) > 59) throw invalidArgument(at)
  const days = daysBefore(year, month, day) - daysBefore(1970, 1, 1)
  const offset = (hours * 60 + minutes) * (zone.startsWith('-') ? -1 : 1)
  const ms = Number(fraction.slice(1, 4).padEnd(3, '0'))
  return BigInt(days * DAY_MS + ((hour * 60 + minute - offset) * 60 + second) * 1_000 + ms)
}

function date(value: Value | undefined, at: number): string {
  if (typeof value !== 'bigint') throw typeError(at)
  let days = Math.floor(Number(value) / DAY_MS) + daysBefore(1970, 1, 1)
  if (days < 0 || days >= daysBefore(10_000, 1, 1)) throw invalidArgument(at)
  let year = 0
  let month = 1
  for (; days >= (isLeap(year) ? 366 : 365); year += 1) days -= isLeap(year) ? 366 : 365
  for (; days >= monthDays(year, month); month += 1) days -= monthDays(year, month)
  const seconds = Math.floor((((Number(value) % DAY_MS) + DAY_MS) % DAY_MS) / 1_000)
  const two = (part: number): string => String(Math.floor(part)).padStart(2, '0')
  const clock = [seconds / 3_600, (seconds / 60) % 60, seconds % 60].map(two).join(':')
  return `${String(year).padStart(4, '0')}-${two(month)}-${two(days + 1)}T${clock}Z`
}

function range(args: readonly Value[], at: number): Value {
  const numbers = args.map((arg) => {
    if (typeof arg !== 'bigint') throw new NaiveFault('type_error', at)
    return arg
  })
  const [from = 0n, to = 0n] = numbers.length === 1 ? [0n, ...numbers] : numbers
  const found: bigint[] = []
  if (to - from > 100_000n) throw new NaiveFault('limit_exceeded', at)
  for (let next = from; next < to; next += 1n) found.push(next)
  return found
}

function avg(items: List, at: number): Value {
  if (items.length === 0) throw invalidArgument(at)
  const total = items
    .map((item) => number(item, at))
    .reduce((a, b) => {
      return typeof a === 'bigint' && typeof b === 'bigint' ? a + b : Number(a) + Number(b)
    })
  return float(Number(total), at) / items.length
}

function one(call: (x: Value, at: number) => Value): NaiveBuiltin {
  return { least: 1, most: 1, call: ([x], at) => call(x as Value, at) }
}

/** A function with an optional time zone. Random programs contain no valid zone; time-zones.test.ts covers those. */
function inUtc(type: string, call: (x: Value, at: number) => Value): NaiveBuiltin {
  return {
    least: 1,
    most: 2,
    call: ([x, zone], at) => {
      if (zone === undefined) return call(x as Value, at)
      throw typeof x === type && typeof zone === 'string' ? invalidArgument(at) : typeError(at)
    },
  }
}

function two(call: (x: Value, y: Value, at: number, world: BuiltinContext) => Value): NaiveBuiltin {
  return { least: 2, most: 2, call: ([x, y], at, world) => call(x as Value, y as Value, at, world) }
}

/** The built-in functions, as listed in language.md. */
export const naiveBuiltins: ReadonlyMap<string, NaiveBuiltin> = new Map<string, NaiveBuiltin>([
  [
    'len',
    one((x, at) => {
      if (typeof x === 'string') return BigInt(codePoints(x).length)
      if (x instanceof Uint8Array) return BigInt(x.length)
      if (x instanceof Map) return BigInt(x.size)
      return BigInt(list(x, at).length)
    }),
  ],
  ['str', one(textOf)],
  ['int', one(toInt)],
  ['float', one(toFloat)],
  ['bytes', one((x, at) => Uint8Array.from(Buffer.from(string(x, at), 'utf8')))],
  ['floor', rounding(Math.floor)],
  ['ceil', rounding(Math.ceil)],
  ['round', { least: 1, most: 2, call: round }],
  [
    'abs',
    one((x, at) => {
      const value = number(x, at)
      return typeof value === 'bigint' ? int(value < 0n ? -value : value, at) : Math.abs(value)
    }),
  ],
  ['min', extreme(-1)],
  ['max', extreme(1)],
  ['sum', one((x, at) => sum(list(x, at), at))],
  ['upper', ofString((text) => text.toUpperCase())],
  ['lower', ofString((text) => text.toLowerCase())],
  ['trim', ofString((text) => text.trim())],
  [
    'split',
    two((s, sep, at) => {
      const text = string(s, at)
      const part = string(sep, at)
      return part === '' ? [...text] : splitAt(text, part)
    }),
  ],
  [
    'join',
    two((items, sep, at) => {
      const texts = list(items, at).map((item) => string(item, at))
      return texts.join(string(sep, at))
    }),
  ],
  ['contains', two(contains)],
  ['starts', two((x, y, at) => string(x, at).startsWith(string(y, at)))],
  ['ends', two((x, y, at) => string(x, at).endsWith(string(y, at)))],
  [
    'slice',
    {
      least: 2,
      most: 3,
      call: ([x, from, to], at) => {
        return slice(x as Value, position(from, at), to === undefined ? undefined : position(to, at), at)
      },
    },
  ],
  [
    'replace',
    {
      least: 3,
      most: 3,
      call: ([s, a, b], at) => {
        const text = string(s, at)
        const part = string(a, at)
        const other = string(b, at)
        if (part === '') throw invalidArgument(at)
        return splitAt(text, part).join(other)
      },
    },
  ],
  ['keys', one((x, at) => [...map(x, at).keys()])],
  ['values', one((x, at) => [...map(x, at).values()])],
  ['append', two((x, y, at) => [...list(x, at), y])],
  [
    'set',
    {
      least: 3,
      most: 3,
      call: ([x, key, value], at) => {
        if (x instanceof Map) return mapOf([...x, [string(key, at), value as Value]])
        const items = list(x, at)
        const index = checkedIndex(items, key, at)
        return items.map((item, place) => (place === index ? (value as Value) : item))
      },
    },
  ],
  [
    'unset',
    two((x, key, at) => {
      const gone = string(key, at)
      return mapOf([...map(x, at)].filter(([each]) => each !== gone))
    }),
  ],
  ['remove', two((x, y, at, { isStrict }) => list(x, at).filter((item) => !areEqual(item, y, isStrict)))],
  ['unique', one((x, at) => unique(list(x, at)))],
  ['type', one(kindOf)],
  ['sha256', one(sha256)],
  ['key', { least: 1, most: Number.POSITIVE_INFINITY, call: joinKey }],
  [
    'keyPrefix',
    {
      least: 0,
      most: Number.POSITIVE_INFINITY,
      call: (parts, at) => (parts.length === 0 ? '' : joinKey([...parts, ''], at)),
    },
  ],
  ['merge', two((x, y, at) => mapOf([...map(x, at), ...map(y, at)]))],
  ['first', one((x, at) => list(x, at).at(0) ?? null)],
  ['reverse', one((x, at) => [...list(x, at)].reverse())],
  ['range', { least: 1, most: 2, call: range }],
  ['avg', one((x, at) => avg(list(x, at), at))],
  ['date', inUtc('bigint', date)],
  ['time', inUtc('string', (x, at) => time(string(x, at), at))],
  [
    'sort',
    {
      least: 1,
      most: 2,
      call: ([x, key], at) => (key === undefined ? sort(list(x, at), at) : sortBy(list(x, at), key, at)),
    },
  ],
  ['json', one((x, at) => fromJson(string(x, at), at))],
  ['text', one((x) => toJson(x))],
  ['now', { least: 0, most: 0, call: (_, __, { nowMs }) => BigInt(nowMs) }],
  [
    'entry',
    {
      least: 1,
      most: 1,
      call: ([key = null], at, { entry }) => {
        if (!isKey(key)) throw new NaiveFault('invalid_key', at)
        return entry(key)
      },
    },
  ],
  [
    'owned',
    {
      least: 1,
      most: 3,
      call: ([key = null, after = null, limit = null], at, { owned }) => {
        const count = limit === null ? Number.POSITIVE_INFINITY : position(limit, at)
        const bound = after ?? ''
        if (count < 0 || !isPrefix(bound)) throw new NaiveFault('invalid_argument', at)
        if (!isKey(key)) throw new NaiveFault('invalid_key', at)
        return owned(key)
          .filter((each) => compareStrings(each, bound) > 0)
          .slice(0, count)
      },
    },
  ],
  ['caller', { least: 0, most: 0, call: () => null }],
  ['uuid', { least: 0, most: 0, call: (_, __, { uuid }) => uuid() }],
])
