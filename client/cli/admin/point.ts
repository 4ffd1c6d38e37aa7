import { quoted } from '../../../lang/tools/visible.ts'
import { BackupTime } from '../../admin/backup/selection.ts'
import { UsageError } from '../usage.ts'

const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec']
/** Hours ahead of UTC. Abbreviations with several common meanings, such as CST and IST, are left out. */
const ZONES = new Map(
  Object.entries({
    z: 0,
    utc: 0,
    gmt: 0,
    cet: 1,
    cest: 2,
    eet: 2,
    eest: 3,
    jst: 9,
    est: -5,
    edt: -4,
    pst: -8,
    pdt: -7,
  }),
)

const CLOCK = String.raw`(?<hour>\d\d?):(?<minute>\d\d)(:(?<second>\d\d)([.,](?<fraction>\d+))?)?( (?<half>[ap]m))?`
const ZONE = String.raw` ?((?<zone>[a-z]{1,4})|(utc|gmt)?(?<sign>[+-])(?<hours>[01]\d|2[0-3])(:?(?<minutes>[0-5]\d))?( [a-z]+| \(.*\))?)`
const YEAR = String.raw`(?<year>\d{4})`
const MONTH = '(?<month>[a-z]{3})'
const DAY = String.raw`(?<day>\d\d?)`
const FORMS = [
  // ISO 8601, the logs, PostgreSQL and systemd.
  String.raw`${YEAR}-(?<month>\d\d)-${DAY}[t ]${CLOCK}${ZONE}`,
  // The names of backup files.
  String.raw`(.*decree-)?${YEAR}(?<month>\d\d)(?<day>\d\d)t(?<hour>\d\d)(?<minute>\d\d)(?<second>\d\d)${ZONE}(\.gz.*)?`,
  // `date` in English locales, `date -R`, JavaScript and Git.
  `${MONTH} ${DAY} ${CLOCK}${ZONE} ${YEAR}`,
  `${DAY} ${MONTH} ${CLOCK}${ZONE} ${YEAR}`,
  `${DAY} ${MONTH} ${YEAR} ${CLOCK}${ZONE}`,
  `${MONTH} ${DAY} ${YEAR} ${CLOCK}${ZONE}`,
  `${MONTH} ${DAY} ${CLOCK} ${YEAR}${ZONE}`,
].map((form) => `^([a-z]{3},? )?${form}$`)

/** Parses a revision or a time. A time needs a zone, because a wrong guess would select a state that is hours away. */
export function parsePoint(text: string, option: string): Date | number {
  if (/^\d{1,15}$/.test(text)) return Number(text)
  const time = parseTime(
    text
      .trim()
      .toLowerCase()
      .replace(/\s+/g, ' ')
      .replace(/^["[]|["\]]$/g, ''),
  )
  if (time !== undefined) return /\d{8}T\d{6}Z/i.test(text) && /decree-|\.gz/i.test(text) ? new BackupTime(time) : time
  throw new UsageError(
    `${option} takes a revision, or a time with a zone such as 2026-12-28T14:02:59Z or "2026-12-28 15:02:59 +0100", not ${quoted(text)}.`,
  )
}

function parseTime(text: string): Date | undefined {
  if (/^@\d{10}(\d{3})?$/.test(text)) return new Date(Number(text.slice(1).padEnd(13, '0')))
  const parts = FORMS.map((form) => text.match(form)?.groups).find(Boolean) ?? {}
  const { year, month = '', day, hour, minute, second = 0, fraction = '', half, zone, sign, hours, minutes = 0 } = parts
  const offset = zone === undefined ? Number(`${sign}1`) * (Number(hours) + Number(minutes) / 60) : ZONES.get(zone)
  const pad = (part: unknown) => String(part).padStart(2, '0')
  const hour24 = half === undefined ? hour : (Number(hour) % 12) + (half === 'pm' ? 12 : 0)
  const clock = `${pad(hour24)}:${minute}:${pad(second)}.${fraction.padEnd(3, '0').slice(0, 3)}`
  const local = `${year}-${pad(MONTHS.indexOf(month) + 1 || month)}-${pad(day)}T${clock}Z`
  // `Date` accepts days such as February 30.
  if (offset === undefined || new Date(local).toJSON() !== local || (half && Number(hour) > 12)) return undefined
  return new Date(Date.parse(local) - Math.round(offset * 3_600_000))
}
