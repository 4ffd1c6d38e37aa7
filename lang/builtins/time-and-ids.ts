import { type BuiltinCall, define } from './call.ts'
import { parseTime } from './time-text.ts'
import { DAY_MS, fromLocal, startOfDay, zoneOf } from './time-zones.ts'
import { weights } from './weights.ts'

/**
 * Returns the time at which the program started running, according to the leader's clock. Repeated `now()` calls in one
 * run therefore return the same value.
 */
const now = define('now()', '-> int', 'milliseconds since 1970, the same throughout a transaction', (_, { context }) =>
  BigInt(Math.trunc(context.nowMs)),
)

/**
 * Formats a time as in `2026-12-31T23:59:59Z`, or with the zone's offset in place of `Z`. Fractional seconds are omitted.
 * Results in UTC therefore sort chronologically.
 */
const date = define(
  'date(ms, zone?)',
  'int, string -> string',
  'the date and time of a time in milliseconds, in UTC or a time zone',
  ([given = null, zoneName], call) => {
    const ms = call.int(given, 'ms')
    call.weigh(weights.date)
    const offsetMs = zoneOf(zoneName, call)(checkYear(ms, call))
    const local = new Date(checkYear(Number(ms) + offsetMs, call, 'the local time'))
    const suffix = zoneName === undefined ? 'Z' : formatOffset(offsetMs)
    return local.toISOString().slice(0, 'YYYY-MM-DDThh:mm:ss'.length) + suffix
  },
)

/** Rounds to minutes as Temporal does, because RFC 3339 has no seconds in an offset. */
function formatOffset(offsetMs: number): string {
  const minutes = Math.round(Math.abs(offsetMs) / 60_000)
  const pad = (part: number) => String(Math.floor(part)).padStart(2, '0')
  return `${offsetMs < 0 && minutes > 0 ? '-' : '+'}${pad(minutes / 60)}:${pad(minutes % 60)}`
}

const time = define(
  'time(text, zone?)',
  'string, string -> int',
  'the milliseconds since 1970 of a date, or of a date and time with Z, an offset or a time zone',
  ([given = null, zoneName], call) => {
    const text = call.string(given, 'text')
    call.weigh(weights.date)
    const zone = zoneOf(zoneName, call)
    const parsed = parseTime(text, zoneName !== undefined)
    if (typeof parsed === 'string') throw call.invalid(parsed)
    const { localMs, hasClock, offsetMs } = parsed
    if (offsetMs !== undefined) return BigInt(localMs - offsetMs)
    return BigInt(hasClock ? fromLocal(localMs, zone) : startOfDay(localMs, zone))
  },
)

/** A unit of the calendar. Both functions take local times. */
interface Unit {
  readonly name: 'days' | 'months'
  add(localMs: number, count: number): number
  /** Numbers the days or months consecutively. */
  indexOf(localMs: number): number
}

const DAYS: Unit = {
  name: 'days',
  add: (localMs, days) => localMs + days * DAY_MS,
  indexOf: (localMs) => Math.floor(localMs / DAY_MS),
}

const MONTHS: Unit = {
  name: 'months',
  add(localMs, months) {
    const local = new Date(localMs)
    const day = local.getUTCDate()
    // Day 0 is the last day of the previous month.
    local.setUTCMonth(local.getUTCMonth() + months + 1, 0)
    return local.setUTCDate(Math.min(day, local.getUTCDate()))
  },
  indexOf(localMs) {
    const local = new Date(localMs)
    return 12 * local.getUTCFullYear() + local.getUTCMonth()
  },
}

/** Defines a function that changes the local date and keeps the time of day, like Temporal's `ZonedDateTime.add`. */
function defineAddition(name: string, unit: Unit) {
  return define(
    `${name}(ms, ${unit.name}, zone?)`,
    'int, int, string -> int',
    `the same time of day, some calendar ${unit.name} later, in UTC or a time zone`,
    ([given = null, amount = null, zoneName], call) => {
      const ms = checkYear(call.int(given, 'ms'), call)
      const count = Number(call.int(amount, unit.name))
      call.weigh(weights.date)
      const zone = zoneOf(zoneName, call)
      // Converting a repeated local time back would move it to its first occurrence.
      if (count === 0) return given
      const localMs = checkYear(unit.add(ms + zone(ms), count), call, 'the result')
      return BigInt(checkYear(fromLocal(localMs, zone), call, 'the result'))
    },
  )
}

/** Defines the inverse of an addition: the most units that can be added to `from` without passing `to`. */
function defineDifference(unit: Unit) {
  return define(
    `${unit.name}Between(from, to, zone?)`,
    'int, int, string -> int',
    `the number of whole calendar ${unit.name} from one time to another, in UTC or a time zone`,
    ([first = null, second = null, zoneName], call) => {
      const from = checkYear(call.int(first, 'from'), call)
      const to = checkYear(call.int(second, 'to'), call)
      call.weigh(weights.date)
      const zone = zoneOf(zoneName, call)
      const sign = Math.sign(to - from)
      const localMs = from + zone(from)
      // Start one unit too far, because a clock change can cross midnight.
      let count = unit.indexOf(to + zone(to)) - unit.indexOf(localMs) + sign
      while (sign * count > 0 && sign * (fromLocal(unit.add(localMs, count), zone) - to) > 0) count -= sign
      return BigInt(count)
    },
  )
}

const weekday = define(
  'weekday(ms, zone?)',
  'int, string -> int',
  'the day of the week, from 1 for Monday to 7 for Sunday, in UTC or a time zone',
  ([given = null, zoneName], call) => {
    const ms = checkYear(call.int(given, 'ms'), call)
    call.weigh(weights.date)
    return BigInt(new Date(ms + zoneOf(zoneName, call)(ms)).getUTCDay() || 7)
  },
)

const arithmetic = [
  defineAddition('addDays', DAYS),
  defineAddition('addMonths', MONTHS),
  defineDifference(DAYS),
  defineDifference(MONTHS),
]

function checkYear(ms: bigint | number, call: BuiltinCall, subject?: string): number {
  if (ms >= FIRST_MS && ms <= LAST_MS) return Number(ms)
  throw call.invalid(`${subject ?? ms} is not in the years 0 to 9999`)
}

const uuid = define('uuid()', '-> string', 'a new random identifier, as text', (_, { context }) => context.uuid())

const caller = define(
  'caller()',
  '-> string|null',
  "the name of the request's access token, or null",
  (_, { context }) => context.caller ?? null,
)

export const timeAndIds = [now, date, time, weekday, ...arithmetic, uuid, caller]

const FIRST_MS = Date.parse('0000-01-01T00:00:00Z')
const LAST_MS = Date.parse('9999-12-31T23:59:59.999Z')
