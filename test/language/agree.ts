import { isDeepStrictEqual } from 'node:util'
import { shapeFactoryOf } from '../../lang/compile/shape.ts'
import { LanguageError, type LanguageErrorCode, TokenError } from '../../lang/errors.ts'
import { scan } from '../../lang/parse/scan.ts'
import { BoundProgram, type Program } from '../../lang/program.ts'
import type { RunResult } from '../../lang/runtime/run.ts'
import { offsetAt, type Position } from '../../lang/source.ts'
import { type Case, runNaively, sequentialUuids } from './naive.ts'
import { toJson } from './naive-json.ts'
import { isHidden, viewOf } from './naive-store.ts'
import { compareStrings } from './naive-values.ts'
import type { LaidOut } from './print.ts'
import { render } from './spelling.ts'

/** The outcome of running a case on the production interpreter. `at` is the index of the offending token, if any. */
export type ProductionOutcome =
  | { readonly type: 'result'; readonly result: RunResult }
  | {
      readonly type: 'error'
      readonly code: LanguageErrorCode
      readonly limit?: string
      readonly at: number | undefined
    }

/** Compiles a syntax tree directly, bypassing the parser. */
export function compileTree({ program, literals, tokens }: LaidOut): Program {
  // With one token per line, an error's line number identifies its token.
  return new BoundProgram(render(tokens, null), '', shapeFactoryOf(program)(literals), literals)
}

export function runProduction(
  program: () => Program,
  { state, parameters, nowMs, indexes }: Case,
  text: string | null,
): ProductionOutcome {
  try {
    return {
      type: 'result',
      result: program().run(viewOf(state), parameters, { nowMs, uuid: sequentialUuids(), ...(indexes && { indexes }) }),
    }
  } catch (error) {
    if (error instanceof LanguageError) {
      const { code, limit, position } = error
      const at = position && (text === null ? position.line - 1 : tokenAt(text, position))
      return { type: 'error', code, at, ...(limit && { limit: limit.name }) }
    }
    if (error instanceof TokenError) return { type: 'error', code: error.code, at: error.at }
    throw error
  }
}

/**
 * The outcome that both interpreters produced. A test case is `skipped` if it exceeds the cost limit, because the naive
 * interpreter does not model costs.
 */
export type AgreedOutcome = 'committed' | 'wrote' | 'aborted' | 'skipped' | LanguageErrorCode

/**
 * Runs a case on both the production interpreter and the naive reference interpreter. Throws with full diagnostics if
 * they disagree.
 *
 * By default, the production interpreter compiles the case's syntax tree. To test source text instead, pass `text` and
 * a `program` function that compiles it.
 *
 * If `reached` is given, every language construct that the case executes is added to it.
 */
export function agree(
  given: Case & LaidOut,
  text: string | null = null,
  program = () => compileTree(given),
  reached?: Set<string>,
): AgreedOutcome {
  const real = runProduction(program, given, text)
  if (real.type === 'error' && real.limit === 'costMax') return 'skipped'
  const naive = runNaively(given, reached)
  if (naive.type === 'result' && real.type === 'result') {
    if (!isDeepStrictEqual(normalizeResult(real.result), normalizeResult(naive.result)))
      throw disagreement(given, real, naive)
    const { status, writes } = real.result
    return status === 'aborted' ? 'aborted' : writes.size > 0 ? 'wrote' : 'committed'
  }
  if (naive.type === 'result' || real.type === 'result') throw disagreement(given, real, naive)
  const { faults } = naive
  const isExpected = faults.some(({ code, at }) => code === real.code && (at === null || at === real.at))
  if (!isExpected) throw disagreement(given, real, naive)
  return real.code
}

/** Returns the index of the token that starts at `position`, or -1 if no token starts there. */
function tokenAt(text: string, position: Position): number {
  const offset = offsetAt(text, position)
  let token = -1
  let count = 0
  scan(text, {
    token: (start) => {
      if (start === offset) token = count
      count += 1
    },
  })
  return token
}

/**
 * Normalizes a result for comparison. Maps become entry lists, so that their key order is compared too. Writes are
 * sorted, because their order does not matter.
 */
function normalizeResult({ status, value, reads, writes }: RunResult): unknown {
  const written = [...writes].filter(([key]) => !isHidden(key)).sort(([a], [b]) => compareStrings(a, b))
  return { status, value: normalizeValue(value), reads: normalizeValue([...reads]), writes: normalizeValue(written) }
}

function normalizeValue(value: unknown): unknown {
  if (value instanceof Map) return { map: [...value].map(([key, item]) => [key, normalizeValue(item)]) }
  if (value instanceof Uint8Array) return { bytes: Buffer.from(value).toString('hex') }
  if (Array.isArray(value)) return value.map(normalizeValue)
  if (typeof value === 'object' && value !== null) return Object.entries(value).sort().map(normalizeValue)
  return value
}

function disagreement(given: Case & LaidOut, real: ProductionOutcome, naive: ReturnType<typeof runNaively>): Error {
  const { state, parameters, tokens } = given
  const entries = [...state.entries].map(([key, { value, version, revision }]) => {
    return `  ${JSON.stringify(key)} version ${version} revision ${revision}: ${toJson(value)}`
  })
  const expected =
    naive.type === 'result' ? formatResult(naive.result) : naive.faults.map(({ message }) => message).join(' or ')
  return new Error(
    [
      `program: ${tokens.join(' ')}`,
      `parameters: ${[...parameters].map(([name, value]) => `${name} = ${toJson(value)}`).join(', ')}`,
      `state at revision ${state.revision}:`,
      ...entries,
      `naive: ${expected}`,
      `real:  ${real.type === 'result' ? formatResult(real.result) : `${real.code} at ${real.at} (${tokens[real.at ?? -1]})`}`,
    ].join('\n'),
  )
}

function formatResult({ status, value, reads, writes }: RunResult): string {
  const written = [...writes].map(
    ([key, { value, version }]) => `${JSON.stringify(key)}: ${toJson(value)} version ${version}`,
  )
  return `${status} ${toJson(value)} reads ${toJson(reads)} writes ${written.join(', ')}`
}
