import fc from 'fast-check'
import { Temporal } from 'temporal-polyfill'
import { expect, test } from 'vitest'
import { rounds } from '../../test/support/rounds.ts'
import { compile, compileModule, limits } from '../index.ts'
import { call, faultOf } from '../testing/builtins.ts'
import { measure } from '../testing/measure.ts'
import { explain } from '../tools/explain.ts'

const ZONES = Intl.supportedValuesOf('timeZone')
const zoned = (ms: number, zone: string) => Temporal.Instant.fromEpochMilliseconds(ms).toZonedDateTimeISO(zone)
const msOf = (time: Temporal.ZonedDateTime) => BigInt(time.epochMilliseconds)

/** Compares every function with Temporal. The additions arrive at `local`, which the zone may skip or repeat. */
function compare(local: Temporal.PlainDateTime, zone: string, count: number): void {
  expect(call('time', [`${local}`, zone])).toBe(msOf(local.toZonedDateTime(zone)))
  expect(call('time', [`${local.toPlainDate()}`, zone])).toBe(msOf(local.toPlainDate().toZonedDateTime(zone)))
  const later = local.toZonedDateTime(zone, { disambiguation: 'later' })
  expect(call('date', [msOf(later), zone])).toBe(later.toString({ timeZoneName: 'never', smallestUnit: 'second' }))
  expect(call('weekday', [msOf(later), zone])).toBe(BigInt(later.dayOfWeek))
  for (const [name, unit] of Object.entries({ addDays: 'days', addMonths: 'months' })) {
    for (const start of [later, local.subtract({ [unit]: count }).toZonedDateTime(zone)])
      expect(call(name, [msOf(start), BigInt(count), zone])).toBe(msOf(start.add({ [unit]: count })))
  }
}

test('agrees with Temporal around random clock changes', () => {
  const anyMs = fc.noBias(fc.integer({ min: Date.UTC(1900, 0), max: Date.UTC(2040, 0) }))
  const small = fc.integer({ min: -14, max: 14 })
  fc.assert(
    fc.property(fc.constantFrom(...ZONES), anyMs, small, small, (zone, ms, quarters, count) => {
      const change = zoned(ms, zone).getTimeZoneTransition('next') ?? zoned(ms, zone)
      compare(change.toPlainDateTime().add({ minutes: 15 * quarters }), zone, count)
    }),
    { seed: 1, numRuns: rounds(2_000, 150) },
  )
})

/** Checks that the difference is the last count with which the addition does not pass `to`. */
function checkDifferences(from: bigint, to: bigint, zone: string): void {
  const sign = to < from ? -1n : 1n
  for (const [name, add] of Object.entries({ daysBetween: 'addDays', monthsBetween: 'addMonths' })) {
    const count = call(name, [from, to, zone]) as bigint
    const passes = (units: bigint) => sign * ((call(add, [from, units, zone]) as bigint) - to) > 0n
    const found = [sign * count >= 0n, passes(count), passes(count + sign)]
    expect(found, `${name}(${from}, ${to}, "${zone}") = ${count}`).toEqual([true, false, true])
  }
}

/** Checks times around `ms` against times that are whole days or months away, in both directions. */
function checkDifferencesNear(ms: number, zone: string, count: number, quarters: number): void {
  const near = BigInt(ms + quarters * 900_000)
  for (const add of ['addDays', 'addMonths']) {
    const far = call(add, [near, BigInt(count), zone]) as bigint
    for (const other of [near - 1n, near, near + 1n, BigInt(ms)]) {
      checkDifferences(far, other, zone)
      checkDifferences(other, far, zone)
    }
  }
}

test('differences agree with additions around random clock changes and ends of months', () => {
  const anyMs = fc.noBias(fc.integer({ min: Date.UTC(1900, 0), max: Date.UTC(2040, 0) }))
  const small = fc.integer({ min: -14, max: 14 })
  fc.assert(
    fc.property(fc.constantFrom(...ZONES), anyMs, small, small, (zone, ms, quarters, count) => {
      const start = zoned(ms, zone)
      for (const time of [start.getTimeZoneTransition('next') ?? start, start.with({ day: 31 })])
        checkDifferencesNear(time.epochMilliseconds, zone, count, quarters)
    }),
    { seed: 1, numRuns: rounds(1_000, 40) },
  )
})

test.each([
  ['go back across midnight', '2006-10-29T02:31Z', 'America/St_Johns'],
  ['go forward across midnight', '1919-03-31T04:30Z', 'America/Toronto'],
  ['skip a day', '2011-12-30T10:00Z', 'Pacific/Apia'],
  ['repeat a day', '1892-07-04T11:26:56Z', 'Pacific/Apia'],
])('differences agree with additions when the clocks %s', (_, change, zone) => {
  for (const count of [-2, -1, 0, 1, 2])
    for (const quarters of [-5, -1, -1 / 15, 0, 1, 3]) checkDifferencesNear(Date.parse(change), zone, count, quarters)
})

test('differences cover the years 0 to 9999, and no more', () => {
  const first = -62167219200000n
  const last = 253402300799999n
  expect(call('monthsBetween', [first, last])).toBe(119_999n)
  expect(call('daysBetween', [last, first, 'Etc/GMT-9'])).toBe(-3_652_424n)
  expect(faultOf('daysBetween', [first, last + 1n]).code).toBe('invalid_argument')
  expect(faultOf('weekday', [first - 1n]).code).toBe('invalid_argument')
})

test.each([
  ['a repeated hour', '2026-10-25T02:30', 'Europe/Berlin'],
  ['a skipped day', '2011-12-30T12:00', 'Pacific/Apia'],
  ['a skipped midnight', '2018-11-04T00:00', 'America/Sao_Paulo'],
  ['a gap that begins before midnight', '1919-03-31T00:15', 'America/Toronto'],
  ['a change by half an hour', '2026-10-04T02:15', 'Australia/Lord_Howe'],
  ['an offset with seconds', '1970-01-31T00:00', 'Africa/Monrovia'],
  ['a leap year with two digits', '0096-01-31T23:59:59.999', 'UTC'],
])('agrees with Temporal on %s', (_, local, zone) => {
  for (const count of [-2, 0, 1, 13]) compare(Temporal.PlainDateTime.from(local), zone, count)
})

test('an offset in the text takes precedence over the zone', () => {
  expect(call('time', ['1970-01-01T01:00:00+01:00', 'Asia/Tokyo'])).toBe(0n)
})

test('rejects anything but an IANA name', () => {
  for (const zone of ['', 'Berlin', '+01:00', 'bst', 'SystemV/AST4', 'UTC\0', 'Asia/To\u212ayo', 'a'.repeat(1e6)]) {
    const fault = { code: 'invalid_argument', message: expect.stringMatching(/there is no time zone .{2,200}$/) }
    expect(faultOf('addDays', [0n, 0n, zone])).toMatchObject(fault)
  }
  expect(faultOf('date', [0n, null]).code).toBe('type_error')
  for (const zone of [...ZONES, 'utc', 'CET', 'Etc/GMT+5']) expect(call('date', [0n, zone])).toMatch(/^19/)
})

test('rejects results outside the years 0 to 9999', () => {
  for (const name of ['addDays', 'addMonths']) {
    for (const count of [3_000_000n, -3_000_000n, 2n ** 63n - 1n])
      expect(faultOf(name, [0n, count, 'Asia/Tokyo']).message).toContain('the result is not in the years')
  }
  expect(faultOf('date', [253402300799999n, 'Asia/Tokyo']).message).toContain('the local time is not in the years')
})

function run(text: string) {
  const view = { revision: 0, get: () => undefined, scan: () => [] }
  const { value, cost } = measure(compile(text), view, new Map())
  return { value, cost }
}

test('each run pays once for each zone, whether or not the zone is cached', () => {
  const costWith = (second: string) => run(`return [date(0, "Japan"), date(0, "${second}")];`).cost
  const first = costWith('Japan')
  expect(['Japan', 'JAPAN', 'Iceland', 'Iceland'].map((zone) => costWith(zone) - first)).toEqual([0, 0, 400, 400])
})

test('100 renewals in 100 zones leave half of the budget for the records', () => {
  const { cost } = run(`return [addMonths(0, 1, zone) for zone in ${JSON.stringify(ZONES.slice(0, 100))}];`)
  expect(cost).toBeLessThan(limits.costMax / 2)
})

test.each([
  'time("2011-12-30", "Pacific/Apia")',
  'daysBetween(0, 1325239200000, "Pacific/Apia")',
  'monthsBetween(0, 1325239200000, "Pacific/Apia")',
  'weekday(0, "Pacific/Apia")',
])("explain's estimate includes the real cost of %s", (expression) => {
  const text = `return ${expression};`
  const { least, most } = explain(text).cost
  expect(run(text).cost).toBeGreaterThanOrEqual(least)
  expect(run(text).cost).toBeLessThanOrEqual(most ?? Number.POSITIVE_INFINITY)
})

test.each([
  ['time(date(0))', '', 0n],
  ['time(date(0, "UTC"))', '', 0n],
  ['time(date(0), "UTC")', '', 0n],
  ['addDays(0, 1)', '', 86_400_000n],
  ['addMonths(0, 0)', '', 0n],
  ['addMonths(1, 2)', 'program addMonths(a: int, b: int): int { return a + b; }', 3n],
  ['date(1, 2)', 'program date(a: int, b: int): int { return a + b; }', 3n],
  ['weekday(1) == "Mon" ? 1 : 2', 'program weekday(n: int): string { return n == 1 ? "Mon" : "?"; }', 1n],
  ['daysBetween(1, 2, "x")', 'program daysBetween(a: int, b: int, c: string): int { return a + b + len(c); }', 4n],
  ['get monthsBetween(1) ?? 4', 'key monthsBetween("a", id: int): int;', 4n],
  ['g("k")', 'program g(weekday: string): int { put weekday(1) - 1; return 5; }', 5n],
  ['get addDays(1) ?? 4', 'key addDays("a", id: int): int;', 4n],
  ['g("k")', 'program g(addDays: string): int { put addDays(1) - 1; return 5; }', 5n],
])('a module that returns %s and declares "%s" is valid', (expression, more, value) => {
  const text = `module m; ${more} export program f(): int { return ${expression}; }`
  expect(compileModule(text)).toMatchObject({ notes: [], findings: [] })
  expect(run(text).value).toBe(value)
})

test('the type checker reports swapped arguments', () => {
  expect(compileModule('module m; export program f(): int { return addDays(0, "UTC", 1); }').errors.length).toBe(2)
})

const moduleReturning = (expression: string, more = '') =>
  compileModule(`module m; export program f(n: int, zone: string?) { return ${expression}; } ${more}`)

test.each([
  ['addDays(n, 30d)', 'not a duration'],
  ['addDays(n, 1 + n * 1d)', 'not a duration'],
  ['addMonths(n, -1m)', 'not a duration'],
  ['addDays(n, 30, "Europe/Berlim")', 'no time zone'],
  ['weekday(n, "Berlin")', 'no time zone'],
  ['daysBetween(n, n, "Berlin")', 'no time zone'],
  ['monthsBetween(n, n, "Berlin")', 'no time zone'],
  ['date(n, zone ?? "PST")', 'no time zone'],
  ['time("2026-02-30")', 'not a valid time'],
  ['time("2026-02-03 10:00")', 'not in a format'],
])('the checker reports %s', (expression, sentence) => {
  for (const comment of ['', '// decree-ignore(never-equal)']) {
    const { findings, errors } = moduleReturning(expression, comment)
    expect(findings).toMatchObject([{ rule: 'calendar-argument', message: expect.stringContaining(sentence) }])
    expect(errors).toEqual(findings)
  }
})

test.each([
  ['addDays(n + 1d, (now() - n) / 1d + 1, "asia/tokyo")', ''],
  ['time("2026-02-03 10:00", zone ?? "UTC")', ''],
  ['time("soon")', 'program time(text: string) { return text; }'],
  ['date(n, "Europe/Newtown")', '// decree-ignore(calendar-argument)'],
])('the checker accepts %s %s', (expression, more) => {
  expect(moduleReturning(expression, more).findings).toEqual([])
})
