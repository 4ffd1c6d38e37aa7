import { compile, ProgramCache, type ProgramView, type Value, type ViewEntry } from '../lang/index.ts'
import { scan } from '../lang/parse/scan.ts'
import { machineLine } from '../test/harness/page.ts'
import { type Spread, spreadOf } from '../test/harness/statistics.ts'

/** A benchmark case: one way to load and run a program. */
interface Case {
  readonly name: string
  /** Performs the operation once. `n` is different for each call. */
  perform(n: number): unknown
}

/** The CPU time per call in µs, as the median and range across all rounds. */
interface Figure extends Spread {
  readonly name: string
}

const KEYS = 10_000
const ROUNDS = 7
const ROUND_MS = 250
const CACHE_BYTES = 32 * 1024 * 1024

/**
 * Implements `npm run bench -- lang`, which measures the language's overhead by running a three-statement program on
 * one core. It reports CPU time instead of elapsed time, so that other processes barely affect the result.
 */
export function benchLanguage(): string {
  const view = new Entries()
  const cache = new ProgramCache(CACHE_BYTES)
  const text = 'x = get $key; if x != $old { abort "changed"; } put $key $new;'
  const parameters = (n: number): ReadonlyMap<string, Value> =>
    new Map([
      ['key', keyOf(n)],
      ['old', OLD_VALUE],
      ['new', `value ${n}`],
    ])
  const known = cache.compile(text)
  const parsed: Case = {
    name: 'cold: scan, parse (Ohm), compile',
    perform: (n) => compile(programWithLiterals(n)),
  }
  const hit: Case = {
    name: 'shape hit + run (new literals in each text)',
    perform: (n) => cache.compile(programWithLiterals(n)).run(view, NO_PARAMETERS),
  }
  const cases: readonly Case[] = [
    parsed,
    { name: 'scan', perform: (n) => scan(programWithLiterals(n)) },
    { name: 'shape hit (new literals in each text)', perform: (n) => cache.compile(programWithLiterals(n)) },
    { name: 'text hit', perform: () => cache.compile(text) },
    { name: 'run', perform: (n) => known.run(view, parameters(n)) },
    hit,
    { name: 'text hit + run (parameters)', perform: (n) => cache.compile(text).run(view, parameters(n)) },
  ]
  const figures = cases.map(measure)
  const [parse, together] = [parsed, hit].map(({ name }) => figures.find((figure) => figure.name === name))
  const ratio = (parse?.median ?? 0) / (together?.median ?? 1)
  return [
    machineLine(),
    'one program of three statements, CPU time per operation, median of rounds (min to max)',
    '',
    ...figures.map(formatFigure),
    '',
    `Shape hit + run is ${Math.round(ratio)} times as fast as a cold start.`,
  ].join('\n')
}

/** Returns the benchmark program with literals in place of parameters. The text differs for each `n`. */
function programWithLiterals(n: number): string {
  const key = keyOf(n)
  return `x = get "${key}"; if x != "${OLD_VALUE}" { abort "changed"; } put "${key}" "value ${n}";`
}

function measure({ name, perform }: Case): Figure {
  let n = 0
  const rounds: number[] = []
  for (let round = 0; round <= ROUNDS; round++) {
    const from = n
    const before = process.cpuUsage()
    const endMs = performance.now() + ROUND_MS
    while (performance.now() < endMs) for (const batchEnd = n + BATCH; n < batchEnd; n++) perform(n)
    const { user, system } = process.cpuUsage(before)
    // The first round is a warm-up.
    if (round > 0) rounds.push((user + system) / (n - from))
  }
  return { name, ...(spreadOf(rounds) ?? { median: 0, least: 0, most: 0 }) }
}

function formatFigure({ name, median, least, most }: Figure): string {
  const shown = (us: number): string => us.toFixed(us < 10 ? 2 : 0)
  const rate = Math.round(1_000_000 / median).toLocaleString('en-US')
  const spread = `(${shown(least)} to ${shown(most)})`
  return `${name.padEnd(46)}${shown(median).padStart(8)} µs ${spread.padEnd(18)}${rate.padStart(12)}/s`
}

function keyOf(n: number): string {
  return `key${n % KEYS}`
}

/** Replaces the store with an in-memory map, so that the benchmark does not measure storage costs. */
class Entries implements ProgramView {
  readonly revision = KEYS
  readonly #entries = new Map<string, ViewEntry>(
    Array.from({ length: KEYS }, (_, n) => [keyOf(n), { value: OLD_VALUE, version: 0, revision: n + 1 }]),
  )

  get(key: string): ViewEntry | undefined {
    return this.#entries.get(key)
  }

  scan(): Iterable<readonly [string, ViewEntry]> {
    return []
  }
}

const OLD_VALUE = 'x'.repeat(100)
const NO_PARAMETERS: ReadonlyMap<string, Value> = new Map()
const BATCH = 20
