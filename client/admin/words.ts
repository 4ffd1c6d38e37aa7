import { getSystemErrorMap } from 'node:util'
import { formatCount } from '../../proto/util/number-text.ts'

const LIST = new Intl.ListFormat('en', { type: 'conjunction' })

/** Formats a list as `a, b, and c`. */
export function listText(words: readonly string[]): string {
  return LIST.format(words)
}

/** The units for `durationText`, largest first. */
const UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
  ['second', 1_000],
] as const

/**
 * Formats a duration in whole units, rounding down. Switches to a larger unit only when the count in that unit would be
 * at least 2: `119 minutes`, but `2 hours`.
 */
export function durationText(ms: number): string {
  const [unit, size] = UNITS.find(([, each]) => ms >= 2 * each) ?? ['second', 1_000]
  return new Intl.NumberFormat('en', { style: 'unit', unit, unitDisplay: 'long' }).format(Math.floor(ms / size))
}

/** Formats a count with its noun, such as `1,234 slots` or `1 slot`. */
export function countText(count: number, noun: string, nouns = `${noun}s`): string {
  return `${formatCount(count)} ${count === 1 ? noun : nouns}`
}

/** Formats a number of entries, such as `1,234 entries` or `1 entry`. */
export function entriesText(count: number): string {
  return countText(count, 'entry', 'entries')
}

/** Turns a clause into a sentence. */
export function sentence(clause: string): string {
  return `${clause.charAt(0).toUpperCase()}${clause.slice(1)}.`
}

/** Formats a timestamp in ISO 8601 without milliseconds, such as `2026-12-20T10:11:12Z`. */
export function formatIsoSeconds(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+/, '')
}

/** Returns the operating system's description of an error, such as `no space left on device`. */
export function systemReason(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  const { errno } = error as NodeJS.ErrnoException
  return (errno === undefined ? undefined : getSystemErrorMap().get(errno)?.[1]) ?? error.message
}
