import { msText } from '../../../proto/util/number-text.ts'
import { sizeText } from '../../../proto/util/size.ts'

/** Formats a count, such as `1,235`. Counts below ten have up to one decimal place. Null is shown as `–`. */
export function countText(count: number | null): string {
  if (count === null) return '–'
  return count.toLocaleString('en-US', { maximumFractionDigits: count < 10 ? 1 : 0 })
}

/** Formats a size, such as `1.2 MiB`. Null is shown as `–`. */
export function bytesText(bytes: number | null): string {
  return bytes === null ? '–' : sizeText(bytes)
}

/** Formats a duration, such as `1.9 ms`, `2.4 s`, `5 min` or `3.5 h`. Null is shown as `–`. */
export function durationText(ms: number | null): string {
  if (ms === null) return '–'
  if (ms >= 7_200_000) return `${countText(ms / 3_600_000)} h`
  if (ms >= 120_000) return `${countText(ms / 60_000)} min`
  if (ms >= 1_000) return `${(ms / 1_000).toLocaleString('en-US', { maximumFractionDigits: 1 })} s`
  return msText(ms)
}

/** The time of day, such as `14:05:09`. */
export function clockText(timeMs: number): string {
  return new Date(timeMs).toLocaleTimeString('en-GB')
}

/** Formats a date and time, such as `2027-06-30 14:05:09`. Uses the browser's time zone. */
export function timeText(timeMs: number): string {
  // The Swedish locale formats dates as ISO 8601.
  return `${new Date(timeMs).toLocaleDateString('sv-SE')} ${clockText(timeMs)}`
}
