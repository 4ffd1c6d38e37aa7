import { expect, test } from 'vitest'
import { compile } from '../../lang/program.ts'
import { catalogOf } from '../../lang/testing/catalog.ts'
import { explain } from '../../lang/tools/explain.ts'
import { Random } from '../support/random.ts'
import { rounds } from '../support/rounds.ts'
import { agree, runProduction } from './agree.ts'
import { Choices } from './choices.ts'
import { caseOf } from './examples.ts'
import { type State, viewOf } from './naive-store.ts'
import { randomIndexedModule, STEPS } from './random-indexes.ts'

test('both interpreters agree on a series of transactions that write records and read indexes', () => {
  const reached = new Set<string>()
  const endings: string[] = []
  for (let seed = 1; seed <= rounds(150, 15); seed += 1) {
    const random = new Random(seed)
    const text = randomIndexedModule(new Choices((bound) => random.below(bound)))
    const [module, program, indexes] = [caseOf({ name: '', text }), compile(text), catalogOf(text)]
    let state: State = { revision: 0, entries: new Map() }
    for (let turn = 0; turn < 3 * STEPS; turn += 1) {
      const given = { ...module, state, indexes, parameters: new Map([['step', BigInt(random.below(STEPS))]]) }
      endings.push(agree(given, text, () => program, reached))
      const outcome = runProduction(() => program, given, text)
      if (outcome.type === 'error') continue
      const revision = state.revision + 1
      const written = Array.from(outcome.result.writes, ([key, entry]) => [key, { ...entry, revision }] as const)
      state = { revision, entries: new Map([...state.entries, ...written].filter(([, { value }]) => value !== null)) }
    }
  }
  expect([...reached]).toEqual(
    expect.arrayContaining([
      'index hit',
      'index miss',
      'repeated record',
      'bounded index',
      'reverse index',
      'last of several pages',
    ]),
  )
  const share = (ending: string) => endings.filter((each) => each === ending).length / endings.length
  expect(share('wrote')).toBeGreaterThan(0.4)
  expect(share('duplicate')).toBeGreaterThan(0.05)
}, 600_000)

test.each([
  'get byName("a")',
  'get byName("none")',
  'exists byName("a")',
  'scan byBoth() from key("x", 1) to key("y", 2)',
  'page byBoth("none") limit 1',
  'page row() limit 1',
])('explain() bounds the cost of %s', (read) => {
  const head = `module m; key row("row", id: int): {name: string};
    unique index byName of row(name); index byBoth of row(name, id); export program p()`
  const text = `${head} { x = ${read}; }`
  const indexes = catalogOf(text)
  const run = (source: string, entries: State['entries'], costMax: number) =>
    compile(source).run(viewOf({ revision: 1, entries }), new Map(), { indexes, costMax })
  const { writes } = run(`${head} { put row(1) {name: "a"}; }`, new Map(), 10_000)
  const entries = new Map(Array.from(writes, ([key, entry]) => [key, { ...entry, revision: 1 }]))
  const { least, most } = explain(text).cost
  expect(() => run(text, entries, least - 1)).toThrow('costMax')
  expect(run(text, entries, most ?? 10_000).status).toBe('committed')
})
