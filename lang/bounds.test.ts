import { beforeAll, describe, expect, test } from 'vitest'
import { compile, LanguageError, limits, ProgramCache, parseShape, type Value, valueBytes } from './index.ts'
import { leastCpuMs } from './testing/cpu-time.ts'
import { errorOf } from './testing/errors.ts'
import { measure } from './testing/measure.ts'
import { Memory } from './testing/memory.ts'

/** A program that would run for a very long time or exhaust memory, and the limit that must stop it. */
interface RunawayProgram {
  readonly what: string
  readonly text: string
  readonly limit: string
  readonly parameters?: Readonly<Record<string, Value>>
  readonly store?: () => Memory
}

const many: Value = Array.from({ length: limits.elementsMax }, (_, index) => BigInt(index))
const thirty: Value = Array.from({ length: 30 }, (_, index) => BigInt(index))
const nulls = (count: number): Value => new Array<Value>(count).fill(null)
const numbered = (count: number): readonly string[] => Array.from({ length: count }, (_, index) => `k${10_000 + index}`)
const wideMap = (item: Value): Value => new Map(numbered(40_000).map((key) => [key, item]))
const large = 'x'.repeat(1_000_000)
const half = 'x'.repeat(500_000)
/** Keys of nearly the maximum length that differ only at the end. */
const longKeys = numbered(2_900).map((key) => 'x'.repeat(1_000) + key)

const stores = {
  entries: () => {
    const store = new Memory()
    for (let start = 0; start < 8_000; start += 2_000) {
      store.run('for k in $keys { put k 1; }', { keys: numbered(8_000).slice(start, start + 2_000) })
    }
    return store
  },
  large: () => {
    const store = new Memory()
    for (let index = 0; index < 30; index++) store.run('put $k $v;', { k: `k${index}`, v: `${large}${index}` })
    return store
  },
  wide: () => {
    const store = new Memory()
    for (let index = 0; index < 30; index++) store.run('put $k $v;', { k: `k${index}`, v: nulls(100_000) })
    return store
  },
}

const cost: readonly RunawayProgram[] = [
  { what: 'a loop', text: 'for i in $many { }', limit: 'costMax' },
  { what: 'nested loops', text: 'for i in $many { for j in $many { x = i; } }', limit: 'costMax' },
  { what: 'ints', text: 'for i in $many { x = (i * 9 - 7) / 3 % 1000 + 9000000000000000000; }', limit: 'costMax' },
  { what: 'floats', text: 'for i in $many { x = -(i / 3.0 * 2.5 % 7.0); }', limit: 'costMax' },
  {
    what: 'short-circuit operators',
    text: 'for i in $many { x = false || (null ?? false) || i < 0; }',
    limit: 'costMax',
  },
  { what: 'members', text: 'm = {a: {b: [1, 2]}}; for i in $many { x = m.a["b"][1]; }', limit: 'costMax' },
]

const strings: readonly RunawayProgram[] = [
  { what: 'a string doubled', text: 'x = "ab"; for i in $many { x = x + x; }', limit: 'valueBytesMax' },
  { what: 'a string grown', text: `x = ""; for i in $many { x = x + "${'0123456789'.repeat(4)}"; }`, limit: 'costMax' },
  { what: 'a large string joined', text: 'for i in $many { x = $large + "a"; }', limit: 'costMax' },
  { what: 'short strings joined', text: 'x = "é"; for i in $many { y = x + "a" + x + y; y = ""; }', limit: 'costMax' },
  {
    what: 'large strings compared for equality',
    text: 'a = $large + "b"; b = $large + "b"; for i in $many { x = a == b; }',
    limit: 'costMax',
  },
  {
    what: 'large strings ordered',
    text: 'a = $large + "a"; b = $large + "b"; for i in $many { x = a < b; }',
    limit: 'costMax',
  },
  {
    what: 'strings of high characters ordered',
    text: 'a = $high + "a"; b = $high + "b"; for i in $many { x = a < b; }',
    limit: 'costMax',
    parameters: { high: '\uffff'.repeat(200_000) },
  },
  {
    what: 'strings shorter than one cost unit ordered',
    text: 'a = $short + "a"; b = $short + "b"; for i in $many { x = a < b; }',
    limit: 'costMax',
    parameters: { short: '\uffff'.repeat(250) },
  },
]

const containers: readonly RunawayProgram[] = [
  { what: 'scans that find nothing', text: 'for i in slice($many, 0, 5000) { x = scan "zz"; }', limit: 'costMax' },
  { what: 'a list doubled', text: 'x = [1]; for i in $many { x = x + x; }', limit: 'elementsMax' },
  { what: 'a list grown', text: 'x = []; for i in $many { x = x + [i]; }', limit: 'costMax' },
  { what: 'a list grown by append', text: 'x = []; for i in $many { x = append(x, i); }', limit: 'costMax' },
  { what: 'lists kept in a list', text: 'x = []; for i in $many { x = [x, $wide + [i]]; }', limit: 'costMax' },
  { what: 'list literals', text: 'for i in $many { x = [i, i, i, i, i, i, i, i]; }', limit: 'costMax' },
  { what: 'a map grown', text: 'x = {}; for i in $many { x = set(x, str(i), i); }', limit: 'costMax' },
  {
    what: 'map literals',
    text: 'for i in $many { x = {h: i, g: i, f: i, e: i, d: i, c: i, b: i, a: i}; }',
    limit: 'costMax',
  },
  {
    what: 'maps with large keys',
    text: 'a = $large + "a"; b = $large + "b"; for i in $many { x = {(b): i, (a): i}; }',
    limit: 'costMax',
  },
  {
    what: 'looking up long keys',
    text: 'for i in $many { x = $m[$key]; }',
    limit: 'costMax',
    parameters: {
      m: new Map(numbered(60).map((key) => ['x'.repeat(20_000) + key, null])),
      key: `${'x'.repeat(20_000)}k10059`,
    },
  },
  ...['$m[$key]', 'contains($m, $key)', 'sort([$m], $key)'].map((lookup) => ({
    what: `looking up a large key: ${lookup}`,
    text: `for i in $many { x = ${lookup}; }`,
    limit: 'costMax',
    parameters: { m: new Map([[`${half}a`, null]]), key: `${half}a` },
  })),
  { what: 'shared lists put', text: 'x = [1]; for i in $thirty { x = [x, x]; } put "k" x;', limit: 'valueBytesMax' },
  {
    what: 'shared lists returned',
    text: 'x = [1]; for i in $thirty { x = [x, x]; } return x;',
    limit: 'resultBytesMax',
  },
  {
    what: 'shared lists as an abort reason',
    text: 'x = [1]; for i in $thirty { x = [x, x]; } abort x;',
    limit: 'resultBytesMax',
  },
  {
    what: 'shared lists compared',
    text: 'x = [1]; y = [1]; for i in $thirty { x = [x, x]; y = [y, y]; } z = x == y;',
    limit: 'costMax',
  },
  {
    what: 'shared maps compared',
    text: 'x = {}; y = {}; for i in $thirty { x = {a: x, b: x}; y = {a: y, b: y}; } z = x == y;',
    limit: 'costMax',
  },
  { what: 'shared lists as text', text: 'x = [1]; for i in $thirty { x = [x, x]; } z = text(x);', limit: 'costMax' },
  {
    what: 'deep lists compared',
    text: 'x = 1; y = 1; n = 0; for i in $many { x = [x]; y = [y]; n = n + 1; if n == 1500 { z = x == y; } }',
    limit: 'valueNestingMax',
  },
  {
    what: 'a deep map put',
    text: 'x = 1; n = 0; for i in $many { x = {a: x}; n = n + 1; if n == 1500 { put "k" x; } }',
    limit: 'valueNestingMax',
  },
  {
    what: 'a deep list as text',
    text: 'x = 1; n = 0; for i in $many { x = [x]; n = n + 1; if n == 1500 { y = text(x); } }',
    limit: 'valueNestingMax',
  },
  {
    what: 'wide lists compared',
    text: 'for i in $many { x = $a == $b; }',
    limit: 'costMax',
    parameters: { a: nulls(50_000), b: new Array<Value>(50_000).fill('') },
  },
  {
    what: 'wide maps compared',
    text: 'for i in $many { x = $a == $b; }',
    limit: 'costMax',
    parameters: { a: wideMap(null), b: wideMap(''), many: nulls(1_000) },
  },
]

const keys: readonly RunawayProgram[] = [
  { what: 'gets', text: 'for k in $keys { x = get k; }', limit: 'costMax' },
  { what: 'gets of a literal key', text: `for i in $thirty { ${'get "a";'.repeat(200)} }`, limit: 'costMax' },
  { what: 'versions', text: 'for k in $keys { x = [exists k, version k, revision k]; }', limit: 'costMax' },
  { what: 'puts', text: 'for k in $keys { put k 1; }', limit: 'costMax' },
  {
    what: 'puts and deletes of one key',
    text: 'for k in $keys { put "a" 1; delete "a"; put "a" 2; }',
    limit: 'costMax',
  },
  { what: 'deletes', text: 'for k in $keys { delete k; }', limit: 'costMax' },
  {
    what: 'puts of a wide list',
    text: 'for i in $many { put "k" $wide; }',
    limit: 'costMax',
    parameters: { wide: nulls(99_000) },
  },
  {
    what: 'puts of a wide map',
    text: 'for i in $many { put "k" $wide; }',
    limit: 'costMax',
    parameters: { wide: wideMap(null) },
  },
  {
    what: 'puts of a list of 250 bytes',
    text: 'for i in $many { put "k" $list; }',
    limit: 'costMax',
    parameters: { list: nulls(30) },
  },
  {
    what: 'gets of large values',
    text: 'for i in $many { x = [x, get ("k" + str(i))]; }',
    limit: 'costMax',
    store: stores.large,
  },
  {
    what: 'gets of wide values',
    text: 'for i in $many { x = [x, get ("k" + str(i))]; }',
    limit: 'costMax',
    store: stores.wide,
  },
  {
    what: 'puts over large values',
    text: 'for i in $many { put ("k" + str(i)) 1; }',
    limit: 'costMax',
    store: stores.large,
  },
  { what: 'a scan of large values', text: 'x = scan "";', limit: 'costMax', store: stores.large },
  {
    what: 'scans of everything',
    text: 'for i in $many { x = [x, scan "" limit 4000]; }',
    limit: 'costMax',
    store: stores.entries,
  },
  {
    what: 'scans of one entry',
    text: 'for i in $many { x = scan "" limit 1; }',
    limit: 'costMax',
    store: stores.entries,
  },
  { what: 'puts and scans in turn', text: 'for k in $keys { put k 1; x = scan "k3" limit 1; }', limit: 'costMax' },
  {
    what: 'some puts and a scan in turn',
    text: 'n = 0; for k in $keys { put k 1; n = n + 1; if n % 20 == 0 { x = scan "z" limit 1; } }',
    limit: 'costMax',
  },
  {
    what: 'puts of long keys in reverse, and a scan',
    text: 'for k in $long { put k 1; } for i in $thirty { x = scan ""; }',
    limit: 'costMax',
    parameters: { long: longKeys.toReversed() },
  },
]

/**
 * The time allowed for a runaway program to hit a limit, as a multiple of the time that a plain arithmetic loop takes.
 */
const SLOWDOWN_MAX = 25

describe('a limit stops a runaway program, in a time comparable to that of plain arithmetic', () => {
  const given: Readonly<Record<string, Value>> = { many, thirty, large, wide: nulls(30_000), keys: numbered(30_000) }
  let boundMs = 0

  /** Returns a function that runs the program and checks which limit stops it. */
  function runner({ text, limit, parameters, store }: Omit<RunawayProgram, 'what'>): () => void {
    const view = store?.() ?? new Memory()
    const program = compile(text)
    const all = new Map(Object.entries({ ...given, ...parameters }).filter(([name]) => program.parameters.has(name)))
    return () => expect(limitOf(() => program.run(view, all))).toBe(limit)
  }

  beforeAll(() => {
    boundMs = SLOWDOWN_MAX * leastCpuMs(runner({ text: 'for i in $many { x = i * 3 + 1; }', limit: 'costMax' }))
  })

  test.each([...cost, ...strings, ...containers, ...keys])('$what', (runaway) => {
    expect(leastCpuMs(runner(runaway), boundMs)).toBeLessThan(boundMs)
  })
})

describe('parse time is bounded for any input', () => {
  const { programTokensMax } = limits
  const prepare = (text: string) => new ProgramCache(0).prepare(text)

  test.each([
    ['statements', 'a=1;', 4, ''],
    ['a list', '1,', 2, 'a=['],
    ['invalid syntax', ')', 1, ''],
    ['strings', '""', 1, ''],
  ])('rejects a program with too many tokens before parsing it: %s', (_, unit, tokens, before) => {
    const inBefore = before === '' ? 0 : 3
    const most = before + unit.repeat(Math.floor((programTokensMax - inBefore) / tokens))
    expect(limitOf(() => prepare(most))).not.toBe('programTokensMax')
    const error = errorOf(() => prepare(`${most}/* no token */ ${unit.repeat(2)}`))
    expect(error).toMatchObject({
      code: 'limit_exceeded',
      limit: { name: 'programTokensMax', bound: programTokensMax, asked: programTokensMax + 1 },
    })
    // The error is at the first token beyond the limit.
    expect(error.position?.column).toBeGreaterThan(most.length)
  })

  test('maximum nesting takes at most five times as long as a flat list with the same token count', () => {
    const depth = limits.nestingMax - 1
    // Use one long statement. Repeating a short statement would measure almost nothing, because identical statements
    // are parsed only once.
    const parser = (item: string, count: number) => {
      const job = prepare(`x = [${`${item},`.repeat(count)}];`)
      if (!('shape' in job)) throw new Error('it was parsed immediately')
      return () => expect(parseShape(job).type).toBe('tree')
    }
    const boundMs = 5 * leastCpuMs(parser('1', 8 * (depth + 1)))
    const nested = parser(`${'('.repeat(depth)}1${')'.repeat(depth)}`, 8)
    expect(leastCpuMs(nested, boundMs)).toBeLessThan(boundMs)
  })
})

describe('the limits', () => {
  test('allow a scan of the maximum number of entries', () => {
    expect(stores.entries().run('return len(scan "" limit 4000);').value).toBe(BigInt(limits.scanEntriesMax))
  })

  test.each([
    ['filtered', 'rows = []; for k, v in scan "" { if v.points >= 0 && v.city != "Rome" { rows += [[k, v]]; } }'],
    ['grouped', 'cities = {}; for k, v in scan "" { cities[v.city] = (cities[v.city] ?? 0) + v.points; }'],
    ['sorted', 'top = slice(reverse(sort(scan "", "points")), 0, 10);'],
    [
      'summed',
      'points = []; for k, v in scan "" { points = append(points, v.points); } x = [sum(points), avg(points)];',
    ],
  ])('allow 4,000 entries to be %s', (_, text) => {
    const store = new Memory()
    const players = numbered(limits.scanEntriesMax).map((key, index): Value => {
      const member = { city: `City ${index % 50}`, email: `${key}@example.org`, name: key, points: BigInt(index % 997) }
      return [key, new Map(Object.entries(member))]
    })
    const put = (from: number, to: number) =>
      store.run('for k, v in $players { put k v; }', { players: players.slice(from, to) })
    put(0, 2_000)
    put(2_000, 4_000)
    const { cost } = measure(compile(text), store, new Map())
    // The program must stay at least 10% below the cost limit.
    expect(cost).toBeLessThan(0.9 * limits.costMax)
  })

  test('allow writing thousands of rows in one transaction', () => {
    const rows = numbered(3_900).map((key): Value => [key, 'a row of some bytes'])
    expect(new Memory().run('for k, v in $rows { put k v; }', { rows }).writes.size).toBe(3_900)
  })

  test('allow reading or replacing one maximum-size value, but not two', () => {
    const store = new Memory()
    const largest = 'x'.repeat(limits.valueBytesMax - valueBytes(''))
    expect(limitOf(() => store.run('put "a" $v;', { v: `${largest}x` }))).toBe('valueBytesMax')
    for (const key of ['a', 'b']) store.run('put $key $largest;', { key, largest })
    const { reads, writes } = store.run('get "a"; put "a" $largest;', { largest })
    expect([reads.size, writes.size]).toEqual([1, 1])
    expect(limitOf(() => store.run('get "a"; get "b";'))).toBe('resultBytesMax')
    expect(limitOf(() => store.run('put "a" $largest; put "b" $largest;', { largest }))).toBe('patchBytesMax')
  })

  test('allow reading or replacing three values of 1 MB', () => {
    const store = stores.large()
    expect(store.run('get "k1"; get "k2"; get "k3";').reads.size).toBe(3)
    const { writes } = store.run('put "k1" $large; put "k2" $large; put "k3" $large;', { large })
    expect(writes.size).toBe(3)
  })
})

function limitOf(act: () => unknown): string {
  try {
    act()
  } catch (error) {
    if (error instanceof LanguageError) return error.limit?.name ?? error.message
    throw error
  }
  return 'none'
}
