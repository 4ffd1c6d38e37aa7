import { isDeepStrictEqual } from 'node:util'
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { ProgramCache } from '../../lang/cache.ts'
import { LanguageError, SourceTextError } from '../../lang/errors.ts'
import { compileModule } from '../../lang/module/module.ts'
import { type ParseOutcome, parseShape, parseStatements } from '../../lang/parse/parse.ts'
import { scan } from '../../lang/parse/scan.ts'
import { compile, type Program } from '../../lang/program.ts'
import { parseDirectly } from '../../lang/testing/parse.ts'
import { rounds } from '../support/rounds.ts'
import { agree } from './agree.ts'
import { arbitraryFrom, type Choices } from './choices.ts'
import { type Mutation, mutated, mutations } from './mutate.ts'
import { sequentialUuids } from './naive.ts'
import { viewOf } from './naive-store.ts'
import { randomModule, randomModules } from './random-module.ts'
import { type RandomCase, randomCase, randomCases } from './random-tree.ts'

const PRINTED = rounds(2_500, 120)
const DIRECT = rounds(500, 60)
const MODULES = rounds(500, 40)
const PAIRS_PER_MUTATION = rounds(150, 12)

/**
 * The approximate number of syntax tree nodes in a program that we mutate. Keep it small: the reference grammar takes
 * about 100 µs per token on invalid input.
 */
const SMALL = 18

/** Mutations that often leave a program valid. */
const HARMLESS: ReadonlySet<Mutation> = new Set(['literal', 'kind', 'sign', 'space', 'comment', 'joined'])

/**
 * Parses the text the way production code does: reduces it to its shape (the tokens without literal values), then
 * parses the shape.
 */
function parse(text: string): ParseOutcome | 'refused' {
  return catchScanError(() => parseShape({ type: 'parse', shape: scan(text).shape }))
}

/** Parses the text directly with the reference grammar. */
function parseWithReferenceGrammar(text: string): ParseOutcome | 'refused' {
  return catchScanError(() => parseDirectly(text))
}

/** Returns the result of `act`, or `refused` if `act` throws a scanner error. */
function catchScanError(act: () => ParseOutcome): ParseOutcome | 'refused' {
  try {
    return act()
  } catch (error) {
    if (error instanceof SourceTextError) return 'refused'
    throw error
  }
}

/** Runs the program, and returns everything that a user can observe: the result, or the details of the error. */
function observableOutcome(program: () => Program, { state, parameters, nowMs }: RandomCase): unknown {
  try {
    return program().run(viewOf(state), parameters, { nowMs, uuid: sequentialUuids() })
  } catch (error) {
    if (!(error instanceof LanguageError)) throw error
    const { code, message, position, limit } = error
    return { code, message, position, limit }
  }
}

function expectSame(text: string, actual: unknown, expected: unknown): void {
  if (isDeepStrictEqual(actual, expected)) return
  expect({ text, is: actual }).toEqual({ text, is: expected })
  throw new Error(`not strictly equal: ${text}`)
}

describe('a randomly formatted program', () => {
  const cache = new ProgramCache(4_000_000)

  test('parses back to its original tree and literals, and behaves like that tree', {
    timeout: 120_000,
  }, () => {
    fc.assert(
      fc.property(randomCases(true, 45), (given) => {
        const { text, program, literals } = given
        expectSame(text, scan(text).literals, literals)
        expectSame(text, parse(text), { type: 'tree', tree: program })
        agree(given, text, () => cache.compile(text))
      }),
      { numRuns: PRINTED },
    )
  })

  test('parses to the same tree as with the reference grammar', { timeout: 120_000 }, () => {
    fc.assert(
      fc.property(randomCases(true, 30), ({ text, program }) => {
        expectSame(text, parseWithReferenceGrammar(text), { type: 'tree', tree: program })
        expectSame(text, parseStatements(scan(text).shape), { type: 'tree', tree: program })
        // Also test two copies of the text in a row, because the parser reuses parse results for identical statements.
        const twice = `${text} ${text}`
        expectSame(twice, parse(twice), parseWithReferenceGrammar(twice))
      }),
      { numRuns: DIRECT },
    )
  })
})

describe('a randomly formatted module', () => {
  const cache = new ProgramCache(4_000_000)

  test('parses back to its original tree, and behaves like that tree', { timeout: 120_000 }, () => {
    fc.assert(
      fc.property(randomModules(true, 12), (given) => {
        const { text, program, literals } = given
        expectSame(text, scan(text).literals, literals)
        expectSame(text, parse(text), { type: 'tree', tree: program })
        expectSame(text, parseWithReferenceGrammar(text), { type: 'tree', tree: program })
        agree(given, text, () => cache.compile(text))
      }),
      { numRuns: MODULES },
    )
  })

  test("exports programs that keep the source's results and error positions", { timeout: 120_000 }, () => {
    const endings = new Set<string>()
    const sources = arbitraryFrom((choices) => randomModule(choices, true, 12, true))
    fc.assert(
      fc.property(sources, (given) => {
        const exported = () => compileModule(given.text).programs.find(({ name }) => name === given.entry)
        endings.add(agree(given, given.text, () => cache.compile(exported()?.text ?? expect.unreachable())))
      }),
      { numRuns: MODULES },
    )
    expect([...endings]).toEqual(expect.arrayContaining(['committed', 'wrote', 'type_error']))
  })
})

describe('the shape cache', () => {
  const cache = new ProgramCache(4_000_000)

  test.each(mutations)('does not confuse a program with a mutated copy: %s', { timeout: 120_000 }, (change) => {
    const accepted = { parsed: 0, failed: 0, refused: 0 }
    const pairs = arbitraryFrom((choices: Choices) => {
      const given = randomCase(choices, false, SMALL)
      return { given, text: given.tokens.join(' '), other: mutated(choices, given.tokens, change) }
    })
    fc.assert(
      fc.property(pairs, ({ given, text, other }) => {
        const outcome = parse(other)
        expectSame(other, outcome, parseWithReferenceGrammar(other))
        if (outcome !== 'refused') {
          const tree = outcome.type === 'tree' ? outcome : null
          expectSame(other, parseStatements(scan(other).shape), tree)
        }
        accepted[outcome === 'refused' ? 'refused' : outcome.type === 'tree' ? 'parsed' : 'failed'] += 1
        // Run each text twice, so that the second run hits the cache.
        for (const each of [text, other, text, other]) {
          expectSame(
            each,
            observableOutcome(() => cache.compile(each), given),
            observableOutcome(() => compile(each), given),
          )
        }
      }),
      { numRuns: PAIRS_PER_MUTATION },
    )
    if (HARMLESS.has(change)) expect(accepted.parsed).toBeGreaterThan(PAIRS_PER_MUTATION / 10)
  })
})
