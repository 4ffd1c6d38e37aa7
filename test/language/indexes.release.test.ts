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
    const module = caseOf({ name: '', text })
    const program = compile(text)
    const indexes = catalogOf(text)
    let state: State = { revision: 0, entries: new Map() }
    for (let turn = 0; turn < 3 * STEPS; turn += 1) {
      const given = { ...module, state, indexes, parameters: new Map([['step', BigInt(random.below(STEPS))]]) }
      endings.push(agree(given, text, () => program, reached))
      const outcome = runProduction(() => program, given, text)
      if (outcome.type === 'error') continue
      const revision = state.revision + 1
      const written = Array.from(outcome.result.writes, ([key, entry]) => [key, { ...entry, revision }] as const)
      const latest = new Map([...state.entries, ...written])
      state = { revision, entries: new Map([...latest].filter(([, { value }]) => value !== null)) }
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
      'count of a group',
      'sum of a group',
      'groups of an index',
      'columns of an index',
      'columns of a key',
      'offset',
      'long value',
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
  'byBoth("a").count',
  'byBoth("none").count',
  'scan byBoth() groups',
  'scan byBoth() columns offset (1 + 1) limit 1',
])('explain() bounds the cost of %s', (read) => {
  const head = `module m; key row("row", id: int): {name: string};
    unique index byName of row(name); index byBoth of row(name, id) count(name); export program p()`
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

function agreeOn(declaration: string, body: string, isValid: boolean): string {
  const text = `module m; key row("row", id: int): {n: int, name: string?, tags: [string]?};
    index plain of row(name); index all of row(id) count() sum(n); index byN of row(n, id) count(n);
    ${declaration} export program main() { ${body} }`
  const given = { ...caseOf({ name: '', text }), ...(isValid && { indexes: catalogOf(text) }) }
  return agree(given, text, () => compile(text))
}

test.each([
  'unique index i of row(n) count();',
  'index i of row(n, id) count(id);',
  'index i of row(n) count(n, id);',
  'index i of row(n, tags) count(n);',
  'index i of row(n) count() sum(name);',
  'index i of row(n) count() sum(id);',
])('both interpreters reject %s', (declaration) => {
  expect(agreeOn(declaration, '', false)).toBe('syntax_error')
})

test.each([
  'return plain("a").count;',
  'return byN(1).sum;',
  'return byN().count;',
  'return byN(1, 2).count;',
  'return all().size;',
  'return scan plain() groups;',
  'return scan row() groups;',
  'return scan byN(1) groups from 1;',
  'return scan "row/" columns;',
  'return scan row() offset 1 limit 1;',
  'return scan all() offset 1;',
  'delete scan all() columns;',
  'delete scan all() groups;',
  'delete scan all() offset 1 limit 1;',
])('both interpreters reject %s', (body) => {
  expect(agreeOn('', body, false)).toBe('syntax_error')
})

test.each([
  ['all().count', 'wrote'],
  ['all().sum', 'overflow'],
  ['scan all() groups', 'overflow'],
  ['scan all() offset null limit 1', 'type_error'],
])('with a sum beyond 64 bits, both interpreters end %s with %s', (read, ending) => {
  expect(agreeOn('', `for id in [1, 2] { put row(id) {n: 9223372036854775807}; } return ${read};`, true)).toBe(ending)
})
