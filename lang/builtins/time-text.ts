import { abbreviate } from '../diagnostics/abbreviate.ts'

/** The parts of a text that `time` accepts. */
interface ParsedTime {
  /** The timestamp that has the same date and time in UTC. */
  readonly localMs: number
  readonly hasClock: boolean
  readonly offsetMs: number | undefined
}

const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec']
/** The dates of JavaScript's `toUTCString` and `toString`. */
const ENGLISH_DATE = /^(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)(?:, (\d\d) ([a-z]{3})| ([a-z]{3}) (\d\d)) (\d{4})/i
const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?::(\d\d)(?:\.(\d{1,9}))?)?(.*))?$/i
/** `GMT+01` is excluded, because POSIX reverses its sign. JavaScript and Temporal append the zone's name. */
const OFFSET = /^ ?(?:Z|UTC|GMT|(?:GMT(?=.\d{4}))?([+-])(\d\d)(?::?(\d\d)(?::(\d\d))?)?(?: \(.+\)|\[[\w/+:-]+\])?)$/i
const TEXT_LENGTH_MAX = 128

/** Parses the argument of `time`. Returns a sentence if the text is invalid, or needs a zone and has none. */
export function parseTime(text: string, hasZone: boolean): ParsedTime | string {
  const match = text.length > TEXT_LENGTH_MAX ? null : TIME.exec(withIsoDate(text))
  const [, day, clock, second = '00', fraction = '', suffix = ''] = match ?? []
  const [offset, sign, hours = 0, minutes = 0, seconds = 0] = OFFSET.exec(suffix) ?? []
  if (day === undefined || (clock !== undefined && offset === undefined && (suffix !== '' || !hasZone))) {
    const example = `2026-12-31T23:59:59${hasZone ? '' : 'Z'}`
    return `${JSON.stringify(abbreviate(text))} is not in a format such as "2026-12-31" or "${example}"`
  }
  const exact = `${day}T${clock ?? '00:00'}:${second}.${fraction.slice(0, 3).padEnd(3, '0')}Z`
  const local = new Date(exact)
  // Detect impossible dates by formatting the result again. `Date` silently rolls February 30 over into March.
  if (local.toJSON() !== exact || Number(hours) > 23 || Number(minutes) > 59 || Number(seconds) > 59)
    return `${JSON.stringify(text)} is not a valid time`
  const offsetMs = (sign === '-' ? -1_000 : 1_000) * (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds))
  return { localMs: local.getTime(), hasClock: clock !== undefined, offsetMs: offset ? offsetMs : undefined }
}

function withIsoDate(text: string): string {
  const [date, utcDay, utcMonth = '', month = utcMonth, day = utcDay, year] = ENGLISH_DATE.exec(text) ?? []
  if (date === undefined) return text
  return `${year}-${String(MONTHS.indexOf(month.toLowerCase()) + 1).padStart(2, '0')}-${day}${text.slice(date.length)}`
}
