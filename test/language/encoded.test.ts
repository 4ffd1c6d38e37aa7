import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { LanguageError, TokenError } from '../../lang/errors.ts'
import { compile, limits, type Program, type RunOptions, type Value } from '../../lang/index.ts'
import { Encoded, fieldOf } from '../../lang/value.ts'
import { toEncoded } from '../../node/codec/encoded-value.ts'
import { rounds } from '../support/rounds.ts'
import { compileTree } from './agree.ts'
import { type Case, sequentialUuids } from './naive.ts'
import { viewOf } from './naive-store.ts'
import { randomOperations } from './random-operation.ts'
import { randomCases } from './random-tree.ts'

type Data = Pick<Case, 'state' | 'parameters'>

/**
 * Converts the input values with `represent`, and runs the program on them. Returns the outcome (a result or an error)
 * and the cost.
 */
function run(
  program: () => Program,
  { state, parameters }: Data,
  represent: (value: Value) => Value,
  options: RunOptions = {},
) {
  const entries = new Map([...state.entries].map(([key, entry]) => [key, { ...entry, value: represent(entry.value) }]))
  const given = new Map([...parameters].map(([name, value]) => [name, represent(value)]))
  let cost = 0
  try {
    const outcome = program().tryRun(viewOf({ ...state, entries }), given, { ...options, uuid: sequentialUuids() })
    cost = outcome.report?.usage.cost ?? 0
    if (outcome.result === null) throw outcome.error
    const { result } = outcome
    return { outcome: result, cost }
  } catch (error) {
    if (!(error instanceof LanguageError || error instanceof TokenError)) throw error
    return { outcome: error.message, cost }
  }
}

const asIs = (value: Value): Value => value

/** Runs a program on one stored value under the key `doc`. */
function runOn(doc: Value, text: string, represent: (value: Value) => Value = toEncoded, options?: RunOptions) {
  const state = { revision: 1, entries: new Map([['doc', { value: doc, version: 0, revision: 1 }]]) }
  return run(() => compile(text), { state, parameters: new Map() }, represent, options)
}

const ROWS = Array.from(
  { length: 500 },
  (_, id) =>
    new Map<string, Value>([
      ['id', BigInt(id)],
      ['name', `item ${id}`],
    ]),
)
const DOCUMENT = new Map<string, Value>([
  ['n', 0n],
  ['rows', ROWS],
])

describe('a program on encoded lists and maps', () => {
  test.each([
    ['programs', randomCases(false), rounds(30_000, 2_000)],
    ['operations', randomOperations, rounds(30_000, 2_000)],
  ] as const)(
    'returns the same result as on decoded values, at no higher cost: random %s',
    { timeout: 300_000 },
    (_, cases, numRuns) => {
      let withEncoded = 0
      fc.assert(
        fc.property(cases, (given) => {
          const decoded = run(() => compileTree(given), given, asIs)
          // Skip cases with invalid values, which cannot be encoded.
          fc.pre(
            typeof decoded.outcome !== 'string' || !/^the (nesting of the )?parameter |costMax/.test(decoded.outcome),
          )
          const encoded = run(() => compileTree(given), given, toEncoded)
          expect(encoded.outcome).toEqual(decoded.outcome)
          expect(encoded.cost).toBeLessThanOrEqual(decoded.cost)
          const values = [...given.parameters.values(), ...[...given.state.entries.values()].map(({ value }) => value)]
          if (values.some((value) => toEncoded(value) instanceof Encoded)) withEncoded += 1
        }),
        { numRuns },
      )
      expect(withEncoded).toBeGreaterThan(numRuns / 10)
    },
  )

  test.each([
    'return text(get "doc");',
    'n = 0; for row in (get "doc").rows { n += row.id; } return n;',
    'for key, doc in scan "" { if doc != get key { abort key; } }',
    'd = get "doc"; put "copy" d; for key, doc in scan "" { x = sort(doc.rows, "name"); }',
  ])('costs no more than on decoded values, even if it decodes everything: %s', (text) => {
    const encoded = runOn(DOCUMENT, text)
    const decoded = runOn(DOCUMENT, text, asIs)
    expect(encoded.outcome).toEqual(decoded.outcome)
    expect(encoded.cost).toBeLessThanOrEqual(decoded.cost)
  })

  test('is charged once for each nesting level that it decodes', () => {
    const cost = (statements: string): number => runOn(DOCUMENT, `d = get "doc"; ${statements}`).cost
    const opening = cost('x = len(d.rows);') - cost('')
    expect(opening).toBeGreaterThan(30)
    expect(cost('x = len(d.rows); x = len(d.rows);') - cost('x = len(d.rows);')).toBeLessThan(10)
    expect(cost('x = d.n;') - cost('')).toBeLessThan(10)
  })

  test('decodes only the path to the field that it changes', () => {
    const { outcome } = runOn(DOCUMENT, 'd = get "doc"; d.rows[7].id += 1; put "doc" d;')
    const written = typeof outcome === 'string' ? undefined : outcome.writes.get('doc')?.value
    const rows = fieldOf(written!, 'rows') as readonly Value[]
    expect(rows.flatMap((row, index) => (row instanceof Encoded ? [] : [index]))).toEqual([7])
    expect(rows[7]).toEqual(
      new Map<string, Value>([
        ['id', 8n],
        ['name', 'item 7'],
      ]),
    )
  })

  test('is subject to the same value size limit', () => {
    // A list of 100,000 small ints takes only 0.4 MB when encoded, but counts as 1.7 MB towards `valueBytesMax`.
    const ints = Array.from({ length: limits.elementsMax }, () => 1n)
    expect(runOn(ints, 'put "a" [get "doc"];').outcome).toMatchObject({ status: 'committed' })
    expect(runOn(ints, 'put "a" [get "doc", get "doc"];').outcome).toContain('valueBytesMax')
  })

  test('is subject to the same nesting limit', () => {
    const nested = (levels: number): Value => (levels === 0 ? 1n : [nested(levels - 1)])
    const deepest = nested(limits.valueNestingMax)
    expect(runOn(deepest, 'put "a" [(get "doc")[0]];').outcome).toMatchObject({ status: 'committed' })
    expect(runOn(deepest, 'put "a" [get "doc"];').outcome).toContain('valueNestingMax')
    expect(runOn(deepest, 'return {a: [(get "doc")[0]]};').outcome).toContain('valueNestingMax')
  })
})

test('a program without `reads` may read more than a result can hold', () => {
  const entry = { value: 'x'.repeat(1_000_000), version: 0, revision: 1 }
  const state = { revision: 1, entries: new Map(['a', 'b', 'c', 'd'].map((key) => [key, entry])) }
  const program = () => compile('return len(get "a") + len(get "b") + len(get "c") + len(get "d");')
  const data = { state, parameters: new Map() }
  expect(run(program, data, asIs).outcome).toContain('resultBytesMax')
  expect(run(program, data, asIs, { omitsReads: true }).outcome).toMatchObject({ value: 4_000_000n, reads: new Map() })
})
