import { expect, test } from 'vitest'
import { compile, compileModule, limits } from '../index.ts'
import { measure } from '../testing/measure.ts'

function run(text: string) {
  return measure(compile(text), { revision: 0, get: () => undefined, scan: () => [] }, new Map())
}

test('log prints the values as they were at each statement, with its line', () => {
  expect(run('m = {a: ["x", 1.0]};\r\nlog("m", m);\n/* \n */ m.a = null; log(m.a, bytes("a")); log();').logs).toEqual([
    { line: 2, text: 'm {"a": ["x", 1.0]}' },
    { line: 4, text: 'null {"$bytes":"YQ=="}' },
    { line: 4, text: '' },
  ])
})

test('excess output is dropped, even for a value that would not fit into memory as text', () => {
  const { logs = [] } = run('x = [1]; for i in range(25) { x = [x, x]; } for i in range(500) { log(x); }')
  expect(logs).toHaveLength(limits.logLinesMax + 1)
  expect(logs[0]?.text).toHaveLength(limits.logLengthMax)
  expect(logs.at(-1)?.text).toContain('omitted')
  expect(run(`log("${'😀'.repeat(900)}");`).logs?.[0]?.text.isWellFormed()).toBe(true)
})

test('the cost grows with the printed text only', () => {
  const costOf = (length: number) => run(`log("${'a'.repeat(length)}");`).cost
  expect([100, 1_000, 9_000].map((length) => costOf(length) - costOf(0))).toEqual([50, 500, 500])
})

const KEY = 'key k("k", id: string): {n: int};'

test.each([
  [KEY, 'log(get k("a"), null);'],
  ['program log(n: int) { put "n" n; }', 'log(1);'],
  ['key log("log", id: int): int;', 'put log(1) 2;'],
  [`${KEY} unique index log of k(n);`, 'return get log(1);'],
  ['', 'log = "k"; put log(2) - 1;'],
])('%s %s is valid', (declarations, body) => {
  const module = compileModule(`module m; ${declarations} export program p() { ${body} }`)
  expect(module).toMatchObject({ notes: [], findings: [] })
})

test('log has no result, and a key of that name is not a statement', () => {
  expect(() => compile('return log(2);')).toThrow('has no result')
  expect(() => compileModule('module m; key log("l", n: int): int; export program p() { log(1); }')).toThrow('not used')
})
