import { timeText } from '../ui/format.ts'

const UNITS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }
const DURATION = /^(\d{1,9})\s*([smhd])$/
const TIME = /^\d{4}-\d\d-\d\d( \d\d:\d\d(:\d\d)?)?$/

/** Formats an expiry for the input field. Empty means that the key never expires. */
export function expiryText(expiresMs: number | null): string {
  return expiresMs === null ? '' : timeText(expiresMs)
}

/**
 * Parses an expiry such as `30m` or `2027-06-30 12:00`. Returns null (no expiry) for empty text, and undefined if the
 * text is invalid or the time has passed.
 */
export function parseExpiry(text: string, nowMs: number): number | null | undefined {
  const entered = text.trim()
  if (entered === '') return null
  const [, count, unit = ''] = DURATION.exec(entered) ?? []
  const ms = count === undefined ? parseTime(entered) : nowMs + Number(count) * (UNITS[unit] ?? 0)
  return ms > nowMs ? ms : undefined
}

/**
 * Returns the expiry to save with an edited value. `shownMs` is the expiry that the field initially showed. If the user
 * has not edited the field, the key keeps its current expiry, which another client may have renewed. Returns undefined
 * if the text is invalid or the time has passed.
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
