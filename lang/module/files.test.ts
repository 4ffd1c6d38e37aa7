import { expect, it } from 'vitest'
import { limits } from '../limits.ts'
import { offsetAt, positionAt, withoutPosition, withPosition } from '../source.ts'
import { joinFiles } from './files.ts'
import { compileModule } from './module.ts'

const join = (...texts: string[]) => joinFiles(texts.map((text, at) => ({ name: `${'abc'[at]}.decree`, text })))
const LAST = 'module m;\nexport program z() { return "z"; } /* end */'

it.each([
  ['an unknown name', 'module m; program g() { h(); }', /named h.*\(b.decree:1:25\)/],
  ['a duplicate program', 'module m;\nprogram f() {}', /other one is at a.decree:3 \(b.decree:2:1\)/],
  ['a key named like a program', 'module m;\nkey f("f"): int;', /other one is at b.decree:2 \(a.decree:3:1\)/],
  ['an unclosed block', 'module m;\nprogram g() { f();', /\(b.decree:2:/],
  ['a missing semicolon', 'module m;\ntype T = int', /\(b.decree:2:/],
  ['an unclosed string', 'module m;\ntype T = "a;', /no closing quote \(b.decree:2:10\)/],
  ['an unclosed comment', 'module m;\n/* a', /\(b.decree:2:1\)/],
  ['a stray first word', 'module m;\nnonsense', /\(b.decree:2:1\)/],
  ['another module', '\nmodule n;', /declares n, and a.decree declares m \(b.decree:2:1\)/],
  ['a missing header', 'program g() {}', /must begin with "module m;" \(b.decree:1:1\)/],
  ['an empty file', '', /must begin with/],
  ['a missing brace', 'module m; program g() { f();\nexport program h() {}', /closing brace is missing.*\(b.decree:2:/],
  ['a marker', 'module m;\n// decree-file: x.decree\n', /cannot begin with.*\(b.decree:2:1\)/],
])('%s is reported in its own file', (_, text, message) => {
  expect(() => compileModule(join('module m;\n\nprogram f() {}', text, LAST))).toThrow(message)
})

it("comments before any file's header document the module", () => {
  const { doc, programs } = compileModule(join('/// One.\nmodule m;\n/// Stray.', `/// Two.\n${LAST}`))
  expect([doc, programs[0]?.doc]).toEqual(['One.\nTwo.', ''])
})

it('a program keeps its positions, without the lines of unrelated files', () => {
  const source = join('module m;', `module m;${'\n'.repeat(1_000)}`, LAST)
  const { text } = compileModule(source).programs[0]!
  const position = positionAt(text, text.indexOf('return'))
  expect(position).toEqual({ file: 'c.decree', line: 2, column: 22 })
  expect(offsetAt(source, position)).toBe(source.indexOf('return'))
  expect(text.length).toBeLessThan(100)
})

it("a position can be removed from a message, even if the file's name contains parentheses", () => {
  expect(withoutPosition(withPosition('x (y) z', { file: 'a (b).decree', line: 1, column: 2 }))).toBe('x (y) z')
})

it('a suppression at the end of a file does not reach the next file', () => {
  const source = join('module m;\n// decree-ignore', 'module m; export program f(): int { return "a"; }')
  expect(compileModule(source).findings).toMatchObject([{ rule: 'type-mismatch' }])
})

it('the checker has enough steps for the most keys, even if they share a long prefix', () => {
  const area = (_: unknown, n: number) => `key k${n}("org", o: string, "project", p: int, "k${n}", id: int): int;
export program p${n}() { return scan k${n}("o", 1); }\n`
  expect(compileModule(`module m;${Array.from({ length: limits.declaredKeysMax }, area).join('')}`).findings).toEqual(
    [],
  )
})
