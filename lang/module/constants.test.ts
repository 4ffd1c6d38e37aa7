import { expect, test } from 'vitest'
import { compileModule } from '../index.ts'
import { Memory } from '../testing/memory.ts'
import { completionOf } from '../tools/completion.ts'
import { format } from '../tools/format.ts'
import { prepareProgram, selectModule } from '../tools/selected-module.ts'

const SOURCE = `module m;

/// In cents.
const LOWEST = -9_223_372_036_854_775_808;
const HOLD = 15m;
const CODE = "late";
const IS_OPEN = true;
const UNUSED = 0.5;

export program f(n: int) {
  if !IS_OPEN || HOLD < n || CODE == "other" {
    abort CODE;
  }
  put "a" 1 ttl HOLD;
  return [LOWEST, {HOLD}.HOLD];
}
`

test("a program's text contains the constants that it uses, and gets no notes for them", () => {
  const { programs, notes, findings, parts, constants } = compileModule(SOURCE)
  expect([notes, findings]).toEqual([[], []])
  expect(programs[0]?.text).not.toContain('UNUSED')
  expect(new Memory().run(programs[0]!.text, { n: 1n }).value).toEqual([-(2n ** 63n), 900_000n])
  expect(parts.at(-1)).toMatchObject({ abortCodes: ['late'], uses: expect.arrayContaining(['const HOLD']) })
  expect(constants[0]).toEqual({ name: 'LOWEST', doc: 'In cents.', value: -(2n ** 63n) })
})

test.each([
  ['const A = 1 + 1;', 'a constant must be'],
  ['const A = -"a";', 'a constant must be'],
  ['const A = null;', 'a constant must be'],
  ['const A = 1; const A = 2;', 'declared twice'],
  ['const A = 1; program f() { A = 2; }', 'A is a constant'],
  ['const A = 1; program f(A: int) {}', 'A is a constant'],
  ['const A = 1; program f() { return [1 for A in []]; }', 'A is a constant'],
  ['program f() { x = 1; const A = 2; }', 'variables need no declaration'],
])('%s is rejected', (declarations, message) => {
  expect(() => compileModule(`module m; ${declarations}`, undefined, true)).toThrow(message)
})

test('the tools know constants', () => {
  expect(format(SOURCE.replaceAll(' = ', '='))).toBe(SOURCE)
  expect(completionOf('module m; const HOLD = 1; program f() { return HO', []).candidates).toMatchObject([
    { text: 'HOLD' },
  ])
  expect(new Memory().run(prepareProgram('HOLD + 1', selectModule(SOURCE)).text).value).toBe(900_001n)
})

test('the formatter keeps the leading bar of a union', () => {
  const [a, b] = ['a', 'b'].map((letter) => `"${letter.repeat(50)}"`)
  expect(format(`module m; type S = |"a"|"b"; type L = |${a}|${b};`)).toBe(
    `module m;\n\ntype S = | "a" | "b";\ntype L =\n  | ${a}\n  | ${b};\n`,
  )
})

test.each([
  ['9', 'return n * (C / 1000);', 1],
  ['3600', 'put "a" n ttl C;', 1],
  ['15m', 'put "a" n ttl C;', 0],
  ['30d', 'return addDays(now(), C);', 1],
  ['30', 'return addDays(now(), C);', 0],
  ['"user/"', 'return get C + n;', 1],
  ['0', 'return (get "n") ?? C + 1;', 1],
  ['"user/*"', 'delete scan C;', 1],
])('the constant %s in {%s} gets the notes of its literal', (value, body, count) => {
  const { notes, findings } = compileModule(`module m; const C = ${value}; export program f(n: int) { ${body} }`)
  expect(notes.length + findings.filter(({ rule }) => rule === 'calendar-argument').length).toBe(count)
})
