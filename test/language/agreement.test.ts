import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { rounds } from '../support/rounds.ts'
import { type AgreedOutcome, agree } from './agree.ts'
import { caseOf, examples } from './examples.ts'
import { naiveBuiltins } from './naive-builtins.ts'
import { randomModules } from './random-module.ts'
import { randomOperations } from './random-operation.ts'
import { type RandomCase, randomCases } from './random-tree.ts'

const PROGRAMS = rounds(100_000, 6_000)
const OPERATIONS = rounds(40_000, 10_000)
const MODULES = rounds(50_000, 4_000)

/**
 * The language constructs that the random programs must cover. The naive interpreter records coverage under these
 * names.
 */
const CONSTRUCTS = [
  ...[
    'comprehension',
    'filtered element',
    'shadowed variable',
    'conditional',
    'template',
    'in',
    'null compared with ""',
  ],
  ...['optional member of null', 'optional member of map', 'optional index of null', 'optional index of map'],
  ...['break', 'continue', 'return without value', 'call as key', 'template as key'],
]
const TYPES = ['string', 'int', 'float', 'bool', 'bytes', 'any', 'list', 'map', 'record', 'optional']
const MODULE_CONSTRUCTS = [
  ...['callStatement', 'committed call', 'aborted call', 'shadowed function', 'omitted argument'],
  ...['put null', 'null + string', 'null + bytes', 'null bound'],
  ...TYPES.flatMap((type) => [`${type} argument`, `${type} result`]),
]

/**
 * Runs random cases on both interpreters, and counts each kind of outcome. The counts matter because the test would
 * prove little if every case failed early.
 */
function countOutcomes(cases: fc.Arbitrary<RandomCase>, count: number, seen?: (given: RandomCase) => void) {
  const counts = new Map<AgreedOutcome, number>()
  const reached = new Set<string>()
  const limit = Error.stackTraceLimit
  // Disable stack traces to save time. Half of the programs throw, and the traces are never used.
  Error.stackTraceLimit = 0
  try {
    fc.assert(
      fc.property(cases, (given) => {
        const ending = agree(given, null, undefined, reached)
        counts.set(ending, (counts.get(ending) ?? 0) + 1)
        if (ending === 'committed') seen?.(given)
      }),
      { numRuns: count },
    )
  } finally {
    Error.stackTraceLimit = limit
  }
  return { reached, share: (ending: AgreedOutcome) => (counts.get(ending) ?? 0) / count }
}

describe('the production interpreter', () => {
  test.each(examples.map((example) => [example.name, example] as const))(
    'agrees with the naive interpreter on the example: %s',
    (_name, example) => {
      agree(caseOf(example))
    },
  )

  test('agrees with the naive interpreter on random programs', { timeout: 600_000 }, () => {
    const { share, reached } = countOutcomes(randomCases(false), PROGRAMS)
    expect(CONSTRUCTS.filter((form) => !reached.has(form))).toEqual([])
    expect(share('committed')).toBeGreaterThan(0.2)
    expect(share('wrote')).toBeGreaterThan(0.1)
    expect(share('aborted')).toBeGreaterThan(0.02)
    for (const code of ['type_error', 'invalid_argument', 'invalid_key', 'unknown_name', 'syntax_error'] as const) {
      expect(share(code)).toBeGreaterThan(0.01)
    }
    for (const code of ['overflow', 'division_by_zero', 'missing_parameter', 'unknown_parameter'] as const) {
      expect(share(code)).toBeGreaterThan(0.003)
    }
    expect(share('skipped')).toBeLessThan(0.001)
  })

  test('agrees with the naive interpreter on random modules', { timeout: 600_000 }, () => {
    const { share, reached } = countOutcomes(randomModules(false, 24, 0), MODULES)
    expect([...CONSTRUCTS, ...MODULE_CONSTRUCTS].filter((form) => !reached.has(form))).toEqual([])
    expect(share('committed')).toBeGreaterThan(0.2)
    expect(share('wrote')).toBeGreaterThan(0.05)
    for (const ending of ['aborted', 'type_error', 'syntax_error', 'missing_parameter', 'unknown_parameter'] as const) {
      expect(share(ending)).toBeGreaterThan(0.003)
    }
    expect(share('skipped')).toBeLessThan(0.001)
  })

  test('agrees with the naive interpreter on every operator and built-in function', { timeout: 120_000 }, () => {
    const succeeded = new Set<string>()
    const { share } = countOutcomes(randomOperations, OPERATIONS, ({ tokens }) => {
      for (const token of tokens) succeeded.add(token)
    })
    expect(share('committed')).toBeGreaterThan(0.4)
    const signs = ['==', '!=', '<', '<=', '>', '>=', '+', '-', '*', '/', '%', '??', '&&', '||', '[', 'in']
    for (const name of [...naiveBuiltins.keys(), ...signs]) expect(succeeded).toContain(name)
  })
})

test('both interpreters agree on modules with declared keys', () => {
  const { reached, share } = countOutcomes(randomModules(false, 8, 100), MODULES / 5)
  expect([...reached]).toEqual(expect.arrayContaining(['value of a declared key', 'scan of a declared key']))
  for (const ending of ['wrote', 'type_error'] as const) expect(share(ending)).toBeGreaterThan(0.05)
}, 600_000)
