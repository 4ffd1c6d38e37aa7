import { abbreviate } from '../diagnostics/abbreviate.ts'
import { define } from './call.ts'
import { weights } from './weights.ts'

/**
 * Returns the time at which the program started running, according to the leader's clock. Repeated `now()` calls in one
 * run therefore return the same value.
 */
const now = define('now()', '-> int', 'milliseconds since 1970, the same throughout a transaction', (_, { context }) =>
  BigInt(Math.trunc(context.nowMs)),
)

/**
 * Formats a time as in `2026-12-31T23:59:59Z`. Fractional seconds are omitted. All results have the same length, so
 * they sort chronologically.
 */
const date = define(
  'date(ms)',
  'int -> string',
  'the UTC date and time of a time in milliseconds',
  ([given = null], call) => {
    const ms = call.int(given, 'ms')
    call.weigh(weights.date)
    if (ms < FIRST_MS || ms > LAST_MS) throw call.invalid(`${ms} is not in the years 0 to 9999`)
    return `${new Date(Number(ms)).toISOString().slice(0, 'YYYY-MM-DDThh:mm:ss'.length)}Z`
  },
)

const time = define(
  'time(text)',
  'string -> int',
  'the milliseconds since 1970 of a date, or of a date and time with Z or an offset',
  ([given = null], call) => {
    const text = call.string(given, 'text')
    call.weigh(weights.date)
    const [, day, clock = '00:00:00', fraction = '', sign = '+', hours = '0', minutes = '0'] = TIME.exec(text) ?? []
    if (day === undefined) {
      throw call.invalid(
        `${JSON.stringify(abbreviate(text))} is not in a format such as "2026-12-31" or "2026-12-31T23:59:59Z"`,
      )
    }
    const exact = `${day}T${clock}.${fraction.slice(0, 3).padEnd(3, '0')}Z`
    const ms = Date.parse(exact)
    // Detect impossible dates by formatting the result again. `Date.parse` silently rolls February 30 over into March.
    const isPossible = !Number.isNaN(ms) && new Date(ms).toISOString() === exact
    if (!isPossible || Number(hours) > 23 || Number(minutes) > 59) {
      throw call.invalid(`${JSON.stringify(text)} is not a valid time`)
    }
    const offsetMs = (Number(hours) * 60 + Number(minutes)) * 60_000
    return BigInt(sign === '-' ? ms + offsetMs : ms - offsetMs)
  },
)

const uuid = define('uuid()', '-> string', 'a new random identifier, as text', (_, { context }) => context.uuid())

const caller = define(
  'caller()',
  '-> string|null',
  "the name of the request's access token, or null",
  (_, { context }) => context.caller ?? null,
)

export const timeAndIds = [now, date, time, uuid, caller]

/** An RFC 3339 timestamp, or just its date. */
const TIME = /^(\d{4}-\d\d-\d\d)(?:T(\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(?:Z|([+-])(\d\d):(\d\d)))?$/

const FIRST_MS = BigInt(Date.parse('0000-01-01T00:00:00Z'))
const LAST_MS = BigInt(Date.parse('9999-12-31T23:59:59.999Z'))
