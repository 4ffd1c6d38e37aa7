// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the strings are programs.
import { describe, expect, test, vi } from 'vitest'
import { compileModule } from '../../module/module.ts'
import { compile } from '../../program.ts'
import type { Note } from '../notes.ts'
import { Source } from './source.ts'

/**
 * Asserts that a program produces exactly one warning, and that the message contains `part`. `marked` is the program
 * text, with ^ inserted at the warning's expected position.
 */
function expectNote(compiler: (text: string) => { notes: readonly Note[] }, marked: string, part: string): void {
  expect(compiler(marked.replace('^', '')).notes).toEqual([
    {
      rule: expect.any(String),
      message: expect.stringContaining(part),
      position: { line: 1, column: marked.indexOf('^') + 1 },
    },
  ])
}

describe('a program outside a module', () => {
  test.each([
    ['put "a" 1 ttl ^30;', 'write 30s for seconds, or 30ms'],
    ['put "a" 1 ttl $ttl ?? ^30;', 'write 30s'],
    ['put "a" 1 ttl $long ? 1h : ^30;', 'write 30s'],
    ['put "a" 1 ttl ^432000;', 'write 432000s'],
    ['return scan "event/" after ^"2026-03-01";', 'does not begin with the prefix "event/"'],
    ['return scan "sale/" from ^$"sale/{$day}";', 'leave out "sale/"'],
    ['return scan ^$"user/{$id}/*";', 'remove the *'],
    ['for k, u in scan "u/" { if u.n < 5 { ^u.n += 1; } }', 'the loop variable u is a copy; add put k u after it'],
    ['l = get "l"; for x in l { ^x.done = true; } put "l" l;', 'the loop variable x is a copy'],
    ['u = get "u"; a = u.address; ^a.city = "Rome"; put "u" u;', 'assign a back'],
    ['u = get "u"; put "u" u; ^u.n = 1;', 'add put "u" u after it'],
    ['for k in $keys { u = get k ?? {}; put k u; ^u.n = 1; }', 'add put k u after it'],
    ['u = get "a"; ^u.n = 1; u = get "b"; put "b" u;', 'add put "a" u'],
    ['u = get "u"; ^u.n += 1; return u;', 'returned but not stored'],
    ['u = get "u"; ^u.n = u.n + 1; return u.n;', 'returned but not stored'],
    ['u = get "u"; ^u.n = 1; return [u for u in [1]];', 'this change is lost'],
    ['id = 1; return get ^$"user-${id}";', 'the $ before { becomes part of the string'],
    ['id = 1; k = ^$"user/${id}"; return get k;', 'the $ before {'],
    ['name = "a"; return ^"hello {name}";', 'write $"hello {name}"'],
    ["return [^'{u.name}' for u in $users];", 'write $"{u.name}"'],
    ['return get ^"user/{$id}";', 'write $"user/{$id}"'],
    ['key = "k"; put ^key($x) -1;', 'write put (key(...)) value'],
    ['key = "k"; put ^key($x) [1];', 'write put (key(...)) value'],
    ['return $x ^in get "l" ?? [];', 'write ... in (get "l" ?? [])'],
    ['for x in $l { continue; ^put "a" x; }', 'it comes after continue'],
    ['return [x for x in $l] ^== null;', 'a list never equals null'],
    ['return $"{$n}" ^== 1;', 'a string never equals a number'],
    ['c = get "c"; return ^c ?? false ? c.n : 0;', 'write c != null'],
  ])('gets a warning: %s', (marked, part) => expectNote(compile, marked, part))

  test.each([
    'put "a" 1 ttl 30ms; put "b" 1 ttl 3600ms; put "c" 1 ttl 30000; put "d" 1 ttl 3 * 10ms; put "e" 1 ttl "a";',
    'return [scan "e/" after "e/1", scan "e/" after "", scan "" after "a"];',
    'for k, u in scan "u/" { u.n += 1; put k u; }',
    'u = get "u"; u.password = null; return u;',
    'u = get "u"; u.total = u.net + u.tax; return u;',
    'u = get "u"; u.n += 1; if $store { put "u" u; } return u;',
    'u = get "u"; u.n += 1; return u.n > 5;',
    'sums = get "base"; for x in $l { sums.n += x; } return sums;',
    'seen = {}; for l in $l { for x in l { if x in seen { abort x; } } seen[l[0]] = true; }',
    'u = get "u"; u.n = 1; if $reset { u = {}; } put "u" u;',
    'for x in $l { x.n = 1; } return x;',
    'u = get "u"; u[0] = 1; return [u for u in u];',
    'i = 0; put "a" i; i += 1; put "b" i; i += 1;',
    'keep = $t; keep += 1s; put "a" 1 ttl keep;',
    'price = 1; return [$"costs ${price}", $"${price}", get $"a/{"$"}{price}"];',
    'name = 1; return [$"{{name}}", "{{name}}", "{other}", "{name} {other}", \'{"name": 1}\'];',
    'name = "a"; return replace("hello {name}", "{name}", name);',
    'key = "k"; put key ($x) - 1; put key("a", 1) 2 - 1; put (key("a")) -1;',
    'return get "admin" ?? "admin" in $roles;',
    'get "a"; put "a" null;',
  ])('gets no warning: %s', (text) => {
    expect(compile(text).notes).toEqual([])
  })

  test('is not tokenized again unless a literal is suspicious', () => {
    const token = vi.spyOn(Source.prototype, 'token')
    expect(compile('key = "a"; put key get key + 1 ttl 60s; put "b" "{}" ttl 5000;').notes).toEqual([])
    expect(token).not.toHaveBeenCalled()
    token.mockRestore()
  })
})

describe('a module', () => {
  const moduleOf = (body: string, others = '') => `module m; export program f(k: string) { ${body} } ${others}`

  test.each([
    [moduleOf('put k 1 ttl ^30000;'), 'write 30s'],
    [moduleOf('^get k;'), 'has no effect in a module'],
    [moduleOf('return get ^"user/{k}";'), 'write $"user/{k}"'],
    [moduleOf('g(get k);', 'program g(u: any) { ^u.n += 1; }'), 'the parameter u is a copy'],
    [moduleOf('put ^k(1) -1;', 'program k(n: int) { return "a"; }'), 'write put (k(...)) value'],
  ])('gets a warning: %s', (marked, part) => expectNote(compileModule, marked, part))

  test.each([
    moduleOf('u = get k; u.n += 1; return u;'),
    moduleOf('put k "Hello {k}" ttl 24 * 60 * 60 * 1000; return scan "discount/10%";'),
    moduleOf('put k 1 ttl 30s; put k 1 ttl len(k) * 1000;'),
    moduleOf('put k g(k);', 'program g(k: string) { u = get k; u.n += 1; return u; }'),
    moduleOf('put k g(k);', 'export program g(k: string) { u = get k; u.n += 1; return u; }'),
    moduleOf('u = get k; u.n += 1; return save(u);', 'program save(u: any) { put "u" u; }'),
    moduleOf('u = get k; u.n += 1; u = save(u);', 'program save(u: any) { put "u" u; }'),
    moduleOf('return len() == "a";', 'program len() { return "a"; }'),
    moduleOf('return now() + 3600;', 'program now() { return 0; }'),
    moduleOf('return g();', 'program g() { return "{k}"; }'),
  ])('gets no warning: %s', (text) => {
    expect(compileModule(text).notes).toEqual([])
  })

  test.each(['put k null;', 'return lower(k) == null;', 'return k == "a" || "b";', 'u = get k; u.n = 1;'])(
    'reports %s once',
    (body) => {
      const { notes, findings } = compileModule(moduleOf(body))
      expect([...notes, ...findings]).toHaveLength(1)
    },
  )

  test('can suppress the notes and findings on one line', () => {
    const wrong = 'put k (-k) ttl 30;'
    const lines = [`${wrong} // decree-ignore`, wrong, '// decree-ignore: a reason', wrong, wrong]
    const { notes, findings } = compileModule(moduleOf(lines.join('\n')))
    expect([...notes, ...findings].map(({ position }) => position.line)).toEqual([2, 5, 2, 5])
  })
})
