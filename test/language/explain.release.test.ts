import fc from 'fast-check'
import { expect, test } from 'vitest'
import { LanguageError } from '../../lang/errors.ts'
import { compile } from '../../lang/program.ts'
import type { RunResult } from '../../lang/runtime/run.ts'
import { type Explanation, explain } from '../../lang/tools/explain.ts'
import type { KeySet } from '../../lang/tools/explain-keys.ts'
import { rounds } from '../support/rounds.ts'
import { type Case, sequentialUuids } from './naive.ts'
import { viewOf } from './naive-store.ts'
import type { LaidOut } from './print.ts'
import { randomModules } from './random-module.ts'
import { randomCases } from './random-tree.ts'
import { render } from './spelling.ts'

/**
 * Runs a program with a test case's data and parameters. Returns `exceeded` if the run costs more than `costMax`, and
 * null for any other failure.
 */
function run(text: string, { state, parameters, nowMs }: Case, costMax: number): RunResult | 'exceeded' | null {
  try {
    return compile(text).run(viewOf(state), parameters, { nowMs, uuid: sequentialUuids(), costMax })
  } catch (error) {
    if (!(error instanceof LanguageError)) throw error
    return error.limit?.name === 'costMax' ? 'exceeded' : null
  }
}

/** Runs random programs, and calls `judge` for each one that succeeds. Returns the number that succeeded. */
function forEachSuccessfulRun(
  judge: (given: Case & LaidOut, text: string, explanation: Explanation, result: RunResult) => void,
): number {
  let count = 0
  fc.assert(
    fc.property(fc.oneof({ arbitrary: randomCases(false), weight: 2 }, randomModules(false)), (given) => {
      const text = render(given.tokens, null)
      const result = compiles(text) ? run(text, given, Number.POSITIVE_INFINITY) : null
      if (result === null || result === 'exceeded') return
      count += 1
      judge(given, text, explain(text), result)
    }),
    { numRuns: rounds(300, 120) },
  )
  return count
}

function compiles(text: string): boolean {
  try {
    compile(text)
    return true
  } catch (error) {
    if (error instanceof LanguageError) return false
    throw error
  }
}

function keysOf({ keys, parameters }: KeySet, given: Case): ReadonlySet<unknown> {
  return new Set([...keys, ...parameters.map((name) => given.parameters.get(name))])
}

test('a run never writes or reports a key that explain() rules out', () => {
  const count = forEachSuccessfulRun((given, _text, { canWrite, reads, writes }, result) => {
    if (!canWrite) expect(result.writes.size).toBe(0)
    if (!writes.computed) {
      for (const key of result.writes.keys()) {
        const owner = given.state.entries.get(key)?.owner
        const isOwned = owner !== undefined && result.writes.get(owner)?.value === null
        if (!isOwned) expect(keysOf(writes, given)).toContain(key)
      }
    }
    if (!reads.computed) for (const key of result.reads.keys()) expect(keysOf(reads, given)).toContain(key)
  })
  expect(count).toBeGreaterThan(rounds(40, 16))
})

test('a run never costs less than the predicted minimum', () => {
  const count = forEachSuccessfulRun((given, text, { cost }) => {
    if (cost.least > 0) expect(run(text, given, cost.least - 1)).toBe('exceeded')
  })
  expect(count).toBeGreaterThan(rounds(40, 16))
})

test('a run never costs more than the predicted maximum if its values are small', () => {
  let count = 0
  forEachSuccessfulRun((given, text, { cost }) => {
    const isSmall = given.literals.every((value) => typeof value !== 'string' || value.length < 10)
    if (cost.most === null || !isSmall || /"type":"(list|map|call|path)"/.test(JSON.stringify(given.program))) return
    const empty = { ...given, state: { ...given.state, entries: new Map() }, parameters: new Map() }
    const parameters = [...given.parameters.keys()].map((name) => [name, name === 'k' ? 'a' : null] as const)
    const result = run(text, { ...empty, parameters: new Map(parameters) }, cost.most)
    expect(result).not.toBe('exceeded')
    if (result !== null) count += 1
  })
  expect(count).toBeGreaterThan(0)
})
