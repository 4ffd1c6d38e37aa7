import fc from 'fast-check'
import { expect, test } from 'vitest'
import { compile, type Program } from '../../lang/program.ts'
import { catalogOf } from '../../lang/testing/catalog.ts'
import { encodeFullResult } from '../../node/codec/result.ts'
import { runRecorded } from '../../node/exec/programs/record-read-set.ts'
import { containsAny } from '../../node/shared/read-set.ts'
import { ReadSet } from '../../proto/gen/decree/v1/peer.ts'
import { WireReader } from '../../proto/wire/reader.ts'
import { Random } from '../support/random.ts'
import { rounds } from '../support/rounds.ts'
import { compileTree, runProduction } from './agree.ts'
import { Choices } from './choices.ts'
import type { Case } from './naive.ts'
import { type State, viewOf } from './naive-store.ts'
import { randomIndexedModule, STEPS } from './random-indexes.ts'
import { randomModules } from './random-module.ts'
import { randomCases } from './random-tree.ts'

type Given = Pick<Case, 'state' | 'parameters' | 'nowMs' | 'indexes'>

function record(program: Program, { state, parameters, nowMs, indexes }: Given) {
  const call = { type: 'program', text: '', parameters } as const
  return runRecorded(program, viewOf(state), call, { nowMs, omitsReads: true, ...(indexes && { indexes }) })
}

/** Replaces everything outside the read set with each of `others`. Returns false if there was nothing to check. */
function checkIndependence(program: Program, given: Given, others: readonly State['entries'][]): boolean {
  const { result } = record(program, given)
  if (result.type === 'failed') return false
  const readSet = ReadSet.decode(new WireReader(result.readSet!))
  // A deletion looks for owned keys, which makes the run volatile. But the states with indexes have no owners.
  if (readSet.isVolatile && given.indexes === undefined) return false
  const isRead = ([key]: readonly [string, unknown]) => containsAny(readSet, [key])
  const textOf = (each: ReturnType<typeof record>['result']) => Buffer.from(encodeFullResult(each)).toString('latin1')
  for (const other of [new Map(), ...others]) {
    const entries = new Map([...[...given.state.entries].filter(isRead), ...[...other].filter((each) => !isRead(each))])
    // A write with `ttl` depends on the time, but a live query cannot write.
    const nowMs = given.nowMs + (program.canWrite ? 0 : 1_000)
    const changed = record(program, { ...given, nowMs, state: { ...given.state, entries } })
    expect(textOf(changed.result), program.text).toBe(textOf(result))
  }
  return readSet.keys.length + readSet.ranges.length > 1
}

test.each([
  ['programs', randomCases(false)],
  ['modules', randomModules(false, 8)],
])(
  'no write outside the read set changes the result of random %s',
  (_, cases) => {
    let checked = 0
    const property = fc.property(cases, cases, (given, { state }) => {
      if (runProduction(() => compileTree(given), given, null).type === 'error') return
      if (checkIndependence(compileTree(given), given, [state.entries])) checked += 1
    })
    fc.assert(property, { numRuns: rounds(10_000, 500) })
    expect(checked).toBeGreaterThan(10)
  },
  600_000,
)

test('no write outside the read set changes a result that comes from indexes, counts, groups or offsets', () => {
  let checked = 0
  for (let seed = 1; seed <= rounds(150, 6); seed += 1) {
    const random = new Random(seed)
    const text = randomIndexedModule(new Choices((bound) => random.below(bound)))
    const program = compile(text)
    const indexes = catalogOf(text)
    const past: State['entries'][] = [new Map()]
    const givenOf = (entries: State['entries']) => {
      const parameters = new Map([['step', BigInt(random.below(STEPS))]])
      return { state: { revision: past.length, entries }, parameters, nowMs: 0, indexes }
    }
    while (past.length < 3 * STEPS) {
      const { writes } = record(program, givenOf(past.at(-1)!))
      const written = Array.from(writes, ([key, entry]) => [key, { ...entry, revision: past.length }] as const)
      past.push(new Map([...past.at(-1)!, ...written]))
    }
    for (const entries of past)
      if (checkIndependence(program, givenOf(entries), [past.at(-1)!, random.pick(past)])) checked += 1
  }
  expect(checked).toBeGreaterThan(10)
}, 600_000)

test.each([
  ['scan "a/"', 'a/', 'a0'],
  ['scan "a/" limit 1', 'a/', 'a/1\0'],
  ['scan "a/" reverse limit 1', 'a/3', 'a0'],
  ['scan "a/" from "2" to "9" limit 5', 'a/2', 'a/9'],
  ['scan ""', '\u0001', ''],
  ['scan "a\u{10ffff}"', 'a\u{10ffff}', 'b'],
  ['scan "\ud7ff"', '\ud7ff', '\ue000'],
  ['scan "\uffff"', '\uffff', '\u{10000}'],
])('%s records exactly the range that it depends on', (scan, from, to) => {
  const entries = new Map(['a/1', 'a/3'].map((key) => [key, { value: 1n, version: 0, revision: 1 }]))
  const given = { state: { revision: 1, entries }, parameters: new Map(), nowMs: 0 }
  const { result } = record(compile(`return ${scan};`), given)
  expect('readSet' in result && ReadSet.decode(result.readSet).ranges).toEqual([{ from, to }])
})
