import { timeText } from '../ui/format.ts'

const UNITS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }
const DURATION = /^(\d{1,9})\s*([smhd])$/
const TIME = /^\d{4}-\d\d-\d\d( \d\d:\d\d(:\d\d)?)?$/

/** Formats an expiry time for the input field. Returns an empty string for a key that never expires. */
export function expiryText(expiresMs: number | null): string {
  return expiresMs === null ? '' : timeText(expiresMs)
}

/**
 * Converts text such as `30m` or `2027-06-30 12:00` to an expiry time in ms since 1970. Returns null (no expiry) for
 * empty text. Returns undefined if the text is invalid, or if the expiry time is not in the future.
 */
export function parseExpiry(text: string, nowMs: number): number | null | undefined {
  const entered = text.trim()
  if (entered === '') return null
  const [, count, unit = ''] = DURATION.exec(entered) ?? []
  const ms = count === undefined ? parseTime(entered) : nowMs + Number(count) * (UNITS[unit] ?? 0)
  return ms > nowMs ? ms : undefined
}

/**
 * Returns the expiry time to save with an edited value, or undefined if that time is invalid or has passed.
 *
 * While the user is editing, another client may change the key's expiry from `shownMs` to `currentMs`. We keep that
 * change unless the user has edited the expiry field (`text`).
 */
export function expiryToSave(
  text: string,
  shownMs: number | null,
  currentMs: number | null,
  nowMs: number,
): number | null | undefined {
  if (text !== expiryText(shownMs)) return parseExpiry(text, nowMs)
  return currentMs === null || currentMs > nowMs ? currentMs : undefined
}

function parseTime(text: string): number {
  // Append midnight to a bare date, so that the browser parses it as local time rather than UTC.
  return TIME.test(text) ? Date.parse(text.includes(' ') ? text.replace(' ', 'T') : `${text}T00:00`) : Number.NaN
}
