import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeAll, expect, test } from 'vitest'
import { ChangedRecord } from '../../lang/changed-record.ts'
import {
  compareKeys,
  compile,
  type LanguageError,
  limits,
  type Program,
  type RunResult,
  type Value,
  valueBytes,
} from '../../lang/index.ts'
import { RECORD_FIELDS_MAX, RECORD_NAME_LENGTH_MAX } from '../../lang/value.ts'
import { toEncoded } from '../../node/codec/encoded-value.ts'
import { encodeValue } from '../../node/codec/testing/wire-value.ts'
import { unpackInterpreter } from '../released/released.ts'
import { Random } from '../support/random.ts'
import { rounds } from '../support/rounds.ts'
import { caseOf } from './examples.ts'
import { runNaively } from './naive.ts'
import { viewOf } from './naive-store.ts'

let released: { compile: typeof compile; toEncoded: typeof toEncoded }
beforeAll(async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-interpreter-'))
  released = await import(unpackInterpreter(directory))
  return () => rmSync(directory, { recursive: true })
})

const HEAD = `module m;
type Part = {n: int, rate: float?};
type Row = {n: int, rate: float, text: string?, state: "a" | "b", tags: [string], rates: [float]?, part: Part, parts: [Part]?, "é": any};
key row("row", id: string): Row;
program same(r: Row): Row { return r; }
program count(p: Part): int { return p.n; }`

/** In these statements, X and Y stand for variables, and NAME for the name of a field. */
const STATEMENTS = [
  ...['X = Y;', 'X = get row("a");', 'X = get key("row", "b");', 'X = same(Y);', 'X = unset(Y, NAME);'],
  ...['X.n += 1;', 'X.rate = 2;', 'X.text = "new";', 'X.text = null;', 'X.tags += ["t"];', 'X.part.n += count(Y);'],
  ...['X[NAME] = Y.n;', 'X[NAME] = Y;', 'X = set(X, NAME, 1);', 'X = set(Y, NAME, Y[NAME]);', 'X.deep.er = Y.part;'],
  ...['X = merge(X, Y);', 'X = merge(Y, {zz: 1, aa: Y.text, n: 7});', 'X = merge(Y, {});', 'X = merge({q: 1}, Y);'],
  ...[
    'seen += [X[NAME]];',
    'seen += [X];',
    'seen += [len(X), X == Y];',
    'seen += keys(X);',
    'seen += sort([X, Y], "n");',
  ],
  ...[
    'put row("a") X;',
    'put row("c") X;',
    'put "plain" [X, Y.part];',
    'for _, r in scan row() { r.n = 0; seen += [r]; }',
  ],
  'for i in range(3) { X[str(i)] = len(X); X.n = i; }',
]
const NAMES = [
  '',
  'a',
  'n',
  'o',
  'é',
  '\uff21',
  '😀',
  'x'.repeat(RECORD_NAME_LENGTH_MAX),
  'x'.repeat(RECORD_NAME_LENGTH_MAX + 1),
]

function randomProgram(random: Random): string {
  const body = Array.from({ length: 1 + random.below(9) }, () => {
    const first = random.pick(['x', 'y', 'typed'])
    const second = random.pick(['x', 'y', 'typed', 'given'])
    return random
      .pick(STATEMENTS)
      .replaceAll('X', first)
      .replaceAll('Y', second)
      .replaceAll('NAME', `"${random.pick(NAMES)}"`)
  })
  const result = random.pick(['any', 'Row', 'Part', '{n: float}'])
  return `${HEAD} export program run(given: any): {rows: [${result}], seen: any} {
    seen = []; x = get row("a"); y = get key("row", "b"); typed: Row = x; ${body.join(' ')}
    return {rows: [x, y, typed], seen: seen}; }`
}

/** A record with these fields, of which some are missing or mistyped, and often with additional ones. */
function varied(random: Random, fields: Record<string, Value>): Value {
  const any = () => random.pick<Value>([null, true, 1n, 1.5, 'c', Uint8Array.of(1), [], ['t', 1n], new Map()])
  const kept = Object.entries(fields).filter(([, value]) => !random.chance(value === null ? 0.7 : 0.004))
  const extra = random.chance(0.1)
    ? Array.from({ length: RECORD_FIELDS_MAX - kept.length + random.pick([-1, 0, 1]) }, (_, n) => `f${n}`)
    : NAMES.filter(() => random.chance(0.05))
  const all = new Map([
    ...extra.map((name) => [name, any()] as const),
    ...kept.map(([name, value]) => [name, random.chance(0.006) ? any() : value] as const),
  ])
  return new Map([...all].sort(([a], [b]) => compareKeys(a, b)))
}

function randomRow(random: Random): Value {
  const int = () => random.pick([1n, -1n]) * 2n ** BigInt(random.below(61)) - BigInt(random.below(2))
  const rate = () => (random.chance(0.2) ? int() : 0.5)
  const part = () => varied(random, { n: int(), rate: random.pick([null, rate()]) })
  return varied(random, {
    n: int(),
    rate: rate(),
    text: random.pick([null, '', 'ü'.repeat(random.below(100)), 'x'.repeat(random.below(20_000))]),
    state: random.pick(['a', 'b']),
    tags: random.pick([[], ['t', 'u']]),
    rates: random.pick([null, [rate(), rate()]]),
    part: part(),
    parts: random.pick([null, [part(), part()]]),
  })
}

function dataOf([given = null, ...rows]: readonly Value[]) {
  const entries = new Map(rows.map((value, n) => [`row/${'ab'[n]}`, { value, version: 0, revision: 1 }]))
  return { state: { revision: 1, entries }, parameters: new Map([['given', given]]) }
}

function run(program: Program, values: readonly Value[]): { result?: RunResult; error?: LanguageError; cost: number } {
  const { state, parameters } = dataOf(values)
  const outcome = program.tryRun(viewOf(state), parameters)
  const cost = outcome.report?.usage.cost ?? 0
  return outcome.result === null ? { error: outcome.error as LanguageError, cost } : { result: outcome.result, cost }
}

const outputsOf = ({ value, writes }: RunResult) => [
  value,
  ...[...writes.keys()].sort().flatMap((key) => [key, writes.get(key)!.value]),
]
const hex = (value: Value) => Buffer.from(encodeValue(value)).toString('hex')

test('programs on encoded records agree with the second interpreter, and cost no more than in the previous release', () => {
  const counts = { runs: 0, failed: 0, copied: 0 }
  for (let seed = 1; seed <= rounds(1_000, 80); seed += 1) {
    const random = new Random(seed)
    const text = randomProgram(random)
    const tree = caseOf({ name: '', text })
    const program = compile(text)
    const old = released.compile(text)
    for (let turn = 0; turn < 10; turn += 1) {
      const values = [randomRow(random), randomRow(random), randomRow(random)]
      const naive = runNaively({ ...tree, ...dataOf(values) })
      const { result, error, cost } = run(program, values.map(toEncoded))
      const before = run(old, values.map(released.toEncoded))
      const context = `seed ${seed}, turn ${turn}: ${text}`
      expect(error?.message, context).toBe(before.error?.message)
      counts.runs += 1
      if (naive.type !== 'result') {
        expect(
          naive.faults.map(({ code }) => code),
          context,
        ).toContain(error?.code)
        counts.failed += 1
        continue
      }
      const outputs = outputsOf(result!)
      expect(outputs.map(hex), context).toEqual(outputsOf(naive.result).map(hex))
      expect(cost, context).toBeLessThanOrEqual(before.cost)
      for (const value of outputs) expect(valueBytes(value)).toBeGreaterThanOrEqual(hex(value).length / 2)
      if (outputs.some((value) => value instanceof ChangedRecord)) counts.copied += 1
    }
  }
  expect(counts.failed / counts.runs).toBeGreaterThan(0.1)
  expect(counts.copied / counts.runs).toBeGreaterThan(0.02)
}, 600_000)

const runOn = (fields: Record<string, Value>, text: string) =>
  run(compile(`_ = $given; r = get "row/a"; ${text}`), [null, toEncoded(new Map(Object.entries(fields)))])

test('reading one field does not pay for decoding the others', () => {
  const costOf = (text: string) => runOn({ n: 1n, text: 'x'.repeat(4_096) }, text).cost
  expect(costOf('return r.n;') - costOf('')).toBeLessThan(4)
  expect(costOf('return r.text;') - costOf('')).toBeGreaterThan(48)
})

test('the limits count the unchanged fields of a record, but not the replaced ones', () => {
  const nested = (levels: number): Value => (levels === 0 ? 1n : [nested(levels - 1)])
  const deep = { a: nested(limits.valueNestingMax - 1), n: 1n }
  expect(runOn(deep, 'r.n = 2; put "k" [r];').error?.subject).toBe('valueNestingMax')
  expect(hex(runOn(deep, 'r.a = 2; return [r];').result!.value)).toBe(hex([new Map(Object.entries({ a: 2n, n: 1n }))]))
  const large = { a: 'x'.repeat(limits.valueBytesMax / 2), n: 1n }
  expect(runOn(large, 'r.n = r.a; put "k" r;').error?.subject).toBe('valueBytesMax')
  expect(runOn(large, 'r.n = r.a; r.a = 1; put "k" r;').result?.status).toBe('committed')
})
