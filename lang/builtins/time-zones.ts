// A local time is represented by the timestamp that has the same date and time in UTC.
import { abbreviate } from '../diagnostics/abbreviate.ts'
import type { Value } from '../value.ts'
import type { BuiltinCall } from './call.ts'
import { weights } from './weights.ts'

/** Returns the zone's offset from UTC at a timestamp, in ms, and charges the program for the lookup. */
export type Zone = (ms: number) => number

export const DAY_MS = 86_400_000

let isAnyZoneUsed = false

/** Whether this process has run a program with a zone other than UTC, or compiled a module's program that names a zone. */
export const hasUsedTimeZones = (): boolean => isAnyZoneUsed

export function expectTimeZones(): void {
  isAnyZoneUsed = true
}

/** Checks the optional argument `zone`. The default is UTC. */
export function zoneOf(given: Value | undefined, call: BuiltinCall): Zone {
  if (given === undefined) return () => 0
  const name = call.string(given, 'zone')
  const id = idOf(name)
  const { context } = call
  context.zones ??= new Set()
  // Each run pays for loading its zones, so that its cost does not depend on what the node has run before.
  if (!context.zones.has(id)) call.weigh(weights.zone)
  context.zones.add(id)
  const formatter = formatterOf(id)
  if (formatter === undefined) throw call.invalid(describeUnknown(name))
  isAnyZoneUsed ||= id !== 'utc'
  return (ms) => {
    call.weigh(weights.zoneOffset)
    return offsetAt(formatter, ms)
  }
}

/** Returns a zone for use outside a program, or undefined if there is no such zone. */
export function namedZone(name: string): Zone | undefined {
  const formatter = formatterOf(idOf(name))
  return formatter && ((ms) => offsetAt(formatter, ms))
}

function offsetAt(formatter: Intl.DateTimeFormat, ms: number): number {
  const [, sign, hours = 0, minutes = 0, seconds = 0] = OFFSET.exec(formatter.format(ms)) ?? []
  return (sign === '+' ? 1_000 : -1_000) * (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds))
}

/** Explains why `name` is not a time zone. Returns undefined if it is one. */
export function zoneProblem(name: string): string | undefined {
  return formatterOf(idOf(name)) ? undefined : describeUnknown(name)
}

const idOf = (name: string) => (ZONE_NAME.test(name) && !NOT_IANA.test(name) ? name.toLowerCase() : '')

const describeUnknown = (name: string) =>
  `there is no time zone ${JSON.stringify(abbreviate(name))}; use an IANA name such as "Europe/Berlin" or "UTC"`

/**
 * Converts a local time to a timestamp, like Temporal's `compatible` option: a skipped or repeated time uses the offset
 * from before the change. No zone changes its offset twice within two days.
 */
export function fromLocal(localMs: number, zone: Zone): number {
  const before = zone(localMs - DAY_MS)
  const after = zone(localMs + DAY_MS)
  const isAfter = before !== after && zone(localMs - before) !== before && zone(localMs - after) === after
  return localMs - (isAfter ? after : before)
}

/** Returns the first timestamp of a local day. If midnight was skipped, that is the moment of the change. */
export function startOfDay(midnightMs: number, zone: Zone): number {
  let high = fromLocal(midnightMs, zone)
  const offset = zone(high)
  for (let low = midnightMs - offset; low < high; ) {
    const middle = Math.floor((low + high) / 2)
    if (zone(middle) === offset) high = middle
    else low = middle + 1
  }
  return high
}

/** A process's first use of `Intl` takes tens of milliseconds. A node calls this before it has to send heartbeats. */
export function loadTimeZones(): void {
  formatterOf('europe/london')?.format(0)
}

/**
 * Contains only valid names in lower case, so it is bounded by about 600 zones of 30 KiB. Eviction would need more
 * memory, because the garbage collector does not know a formatter's size.
 */
const formatters = new Map<string, Intl.DateTimeFormat>()

function formatterOf(timeZone: string): Intl.DateTimeFormat | undefined {
  try {
    if (!formatters.has(timeZone)) {
      const formatter = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset', year: 'numeric' })
      // Copy the name, because a substring would keep the program's whole string alive.
      formatters.set([...timeZone].join(''), formatter)
    }
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
  }
  return formatters.get(timeZone)
}

/** Excludes offsets such as `+01:00`, which only some versions of Node.js accept. */
const ZONE_NAME = /^[A-Za-z][\w/+-]{0,63}$/
/** ICU adds misleading abbreviations to the IANA names. For example, its `BST` is in Bangladesh. */
const NOT_IANA = /^(?!CET|EET|EST|GMT|HST|MET|MST|UCT|WET)..T$|^SystemV/i
/** Some versions of ICU omit an offset of zero. */
const OFFSET = /GMT(.)(\d\d):(\d\d)(?::(\d\d))?/
