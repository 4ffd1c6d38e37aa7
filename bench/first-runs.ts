import { connect } from '../client/index.ts'
import { limits } from '../lang/index.ts'
import { scan } from '../lang/parse/scan.ts'
import { spreadOf } from '../test/harness/statistics.ts'
import { type Column, type Findings, type ReportProgress, tableOf } from './report.ts'
import type { Stage } from './stage.ts'

const TOKENS = [100, 1_000, limits.programTokensMax]
/** The call timeout. It is generous so that a slow first run is measured instead of timing out. */
const TIMEOUT_MS = 60_000

const NOTES = [
  '`import` writes records with statements that differ only in literals. `table` writes them as one map. `rules` prices an order with ' +
    'statements that all differ.',
  'Each first run uses a new cluster, as soon as it has a leader and one put has opened the session. The second run ' +
    'follows immediately, with the same text. Times are measured by the caller, and are medians of the rounds.',
]

const CONDITIONS = [
  'order.total >= 100',
  'order.country == "DE"',
  'len(order.items) > 2',
  '!exists "blocked"',
  '(order.coupon ?? "") != "none"',
  'order.items[0].count * 2 < 9',
  'order.total - discount > 50',
]

const recordOf = (n: number) => `"user/${n}" {name: "User ${n}", age: ${20 + (n % 50)}, tags: ["new"]}`

/**
 * Program generators. Each returns a program with `count` records or rules. The `import` program is the cheapest to
 * parse: its statements all have the same structure, and a node parses each structure only once.
 */
const PROGRAMS: Readonly<Record<string, (count: number) => string>> = {
  import: (count) => linesOf(count, (n) => `put ${recordOf(n)};`),
  table: (count) => `put "users" {${linesOf(count, (n) => `${recordOf(n).replace(' ', ': ')},`)}};`,
  rules: (count) => `order = get "order"; discount = 0;\n${linesOf(count, (n) => ruleOf(n + 1))}`,
}

function linesOf(count: number, line: (n: number) => string): string {
  return Array.from({ length: count }, (_, n) => line(n)).join('\n')
}

/**
 * Generates the `n`th pricing rule. Every rule has a different combination of three conditions, chosen by the digits of
 * `n` in base `CONDITIONS.length`.
 */
function ruleOf(n: number): string {
  const [a, b, c] = [0, 1, 2].map((digit) => CONDITIONS[Math.floor(n / CONDITIONS.length ** digit) % CONDITIONS.length])
  return `if ${a} && ${b} || ${c} { discount += ${n}; put "discount" discount; }`
}

const ORDER = { total: 120, country: 'DE', items: [{ count: 1 }] }

/** A program and its timings. The program runs twice in each round. */
interface TimedProgram {
  readonly name: string
  readonly text: string
  readonly firstMs: number[]
  readonly secondMs: number[]
}

/** Times the first two runs of each test program on freshly started nodes. The programs vary in size. */
export async function firstRuns(stage: Stage, rounds: number, say: ReportProgress): Promise<Findings> {
  const programs = Object.entries(PROGRAMS).flatMap(([name, textOf]) =>
    TOKENS.map((tokens): TimedProgram => ({ name, text: programOf(textOf, tokens), firstMs: [], secondMs: [] })),
  )
  for (let round = 1; round <= rounds; round += 1) {
    say(`round ${round}: first runs`)
    for (const program of programs) {
      const system = await stage.system()
      await runTwice(system.addresses, program)
      await system.stop()
    }
  }
  return { tables: [tableOf(1, COLUMNS, programs)], notes: NOTES, failures: [] }
}

/** Returns the largest program with at most `tokensMax` tokens. */
function programOf(textOf: (count: number) => string, tokensMax: number): string {
  // Count the tokens line by line, because the scanner rejects input that exceeds the token limit.
  const tokensOf = (count: number) =>
    textOf(count)
      .split('\n')
      .reduce((sum, line) => sum + scan(line).tokens, 0)
  let count = 1
  while (tokensOf(count + 1) <= tokensMax) count += 1
  return textOf(count)
}

/** Runs the program twice, and appends the durations to `firstMs` and `secondMs`. */
async function runTwice(servers: readonly string[], { text, firstMs, secondMs }: TimedProgram): Promise<void> {
  await using db = await connect({ servers, timeoutMs: TIMEOUT_MS })
  await db.put('order', ORDER)
  for (const timesMs of [firstMs, secondMs]) {
    const fromMs = performance.now()
    await db.run(text, {}, { timeoutMs: TIMEOUT_MS })
    timesMs.push(performance.now() - fromMs)
  }
}

const COLUMNS: readonly Column<TimedProgram>[] = [
  ['program', ({ name }) => name],
  ['tokens', ({ text }) => scan(text).tokens],
  ['first run, ms', ({ firstMs }) => median(firstMs)],
  ['min to max', ({ firstMs }) => `${Math.min(...firstMs).toFixed(1)} to ${Math.max(...firstMs).toFixed(1)}`],
  ['second run, ms', ({ secondMs }) => median(secondMs)],
]

function median(timesMs: readonly number[]): string {
  return spreadOf(timesMs)?.median.toFixed(1) ?? '-'
}
