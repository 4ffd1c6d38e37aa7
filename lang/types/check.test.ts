import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { builtins } from '../builtins/index.ts'
import { limits } from '../limits.ts'
import { compileModule } from '../module/module.ts'
import { Relations } from './relations.ts'

const PRELUDE = `module m;
type Status = "active" | "cancelled";
type User = {name: string, email: string?, seats: int, status: Status};
program fail(code: string) { abort code; }
program require(holds: bool) { if !holds { fail("no"); } }
program take(u: User) { put "u" u; }
program f(n: int, s: string, o: int?, t: string?, u: User, v: User?, m: {[string]: int}, xs: [string])`

function findingsOf(rest: string): readonly string[] {
  const text = PRELUDE + (rest.startsWith(':') ? rest : ` { ${rest} }`)
  return compileModule(text).findings.map(({ message }) => message.replace(/ \(line .*/, ''))
}

it.each([
  [': int { return "x"; }', 'the result must be int, not string'],
  [': int { if n > 0 { return 1; } }', 'can end here without a return'],
  [': int { for x in xs { return len(x); } }', 'can end here without a return'],
  [': int { return get "k" ?? "0"; }', 'must be int, not string'],
  [': {a: int, b: int} { return {a: 1}; }', 'the result.b is missing'],
  [': Status { return s; }', 'must be Status, not string'],
  [': float { half = n / 2; return half * 100; }', 'division of ints'],
  ['return n / 3 * 1.5;', 'division of ints'],
  ['return s + n;', 'cannot add string and int'],
  ['return s + t;', 'cannot add string and null'],
  ['return o * 2;', 'may be null'],
  ['return s < n;', 'cannot order string and int'],
  ['if n { return; }', 'a condition must be bool, not int'],
  ['return u.nmae;', 'User has no field "nmae"; did you mean "name"?'],
  ['u.sets = 1; take(u);', 'User has no field "sets"'],
  ['u.status = "canceled"; take(u);', 'must be Status, not "canceled"; did you mean "cancelled"?'],
  ['take({name: s, seats: 1, status: "active", mail: s});', 'User has no field "mail"'],
  ['take(merge(u, {seats: s}));', 'the argument u.seats must be int'],
  ['return u.status in ["active", "canceled"];', 'Status never equals "canceled"'],
  ['return type(get "k") == "integer";', 'never equals "integer"'],
  ['return s == n;', 'string never equals int'],
  ['w: User = get "k"; if w == null { return; }', 'User never equals null'],
  ['w: User? = get "k"; return w.name;', 'may be null'],
  ['w: [int] = []; w += [s]; return w;', 'w[…] must be int'],
  ['if u.email != null { u.email = t; return len(u.email); }', 'may be null'],
  ['if s in m { s += "x"; return m[s] * 2; }', 'may be null'],
  ['has = o != null; o = m[s]; if has { return -o; }', 'may be null'],
  ['a = 1; for x in xs { put x a * 2; a = x; }', 'but may be string'],
  ['a = 1; for x in xs { a = x; if n > 0 { break; } a = 2; } return -a;', 'but may be string'],
  ['if (o ?? 0) >= 0 { return -o; }', 'may be null'],
  ['return upper(n);', 'argument 1 of upper(s) must be string'],
  ['return sum(xs);', 'each element in argument 1 of sum(list)'],
  ['return sort([u], "seat");', 'User has no field "seat"'],
  ['put key("a", t) 1;', 'may be null'],
  ['put "a" o;', 'cannot be stored'],
  ['delete scan "a/" to t;', 'may be null'],
  ['for k, _ in scan "a/" to t { delete k; }', 'does not limit which keys are deleted'],
  ['more = n > 0 ? xs : null; delete scan (join(["a"] + more, "/"));', 'silently omit'],
  ['total = 0; if n > 0 { totl = n; } return total;', 'totl is assigned, but never read; did you mean "total"?'],
  ['keep = n; put "a" 1 ttl keep;', 'keep is a variable here'],
])('reports %s', (rest, finding) => {
  expect(findingsOf(rest)).toEqual([expect.stringContaining(finding)])
})

it.each([
  ': int { return get "k" + 1; }',
  ': float { return int(n / 2) + n; }',
  ': int { if o == null { fail("none"); } return o; }',
  ': int { require(v != null && v.seats > 0); return v.seats; }',
  ': int { return o ?? fail("none"); }',
  ': int { if u.status == "active" { return 1; } else if u.status == "cancelled" { return 2; } }',
  ': Status { if s in ["active", "cancelled"] { return s; } return n > 0 ? "active" : "cancelled"; }',
  ': string { if v?.email != null { return v.name + v.email; } return v?.name ?? ""; }',
  ': string { if u.email == null { u.email = s; } u.seats += 1; return u.email; }',
  ': bool { return o == null || (o != null && o > 1); }',
  ': int { isNew = v == null; if isNew { return 0; } return v.seats; }',
  ': User { w: User? = get "k"; if w == null { w = u; } return w; }',
  ': User { w = {name: s, seats: 1, hash: s}; w.status = "active"; put "k" w; return w; }',
  ': {[string]: int} { c = {}; for x in xs { c[x] += 1; } if n > 0 { c.all = n; } return c; }',
  ': [int] { return [m[k] * 2 for k in sort(keys(m))] + [x for x in [o, n] if x != null]; }',
  ': int { return {active: 1, cancelled: 0}[u.status]; }',
  'if s in m && u.name in m { m[s] -= 1; m[u.name] -= 1; } return m;',
  'best = null; for w in [u] { if best == null || w.seats > best.seats { best = w; } } return best?.name;',
  'for x in xs { c = m[x]; if c == null { continue; } put x c * 2; }',
  'for name, count in [[s, n], ["b", 2]] { put name count * 2; }',
  'x = n > 0 ? s : n; if type(x) == "string" { return len(x); } return -x;',
  'if (v?.seats ?? 0) > 0 { return v.name; }',
  'if (m[s] ?? 0) < 1 { return; } m[s] -= 1; return m;',
  'w: {ok: bool, n: int}? = get "k"; if w?.ok ?? false { return w.n; }',
  'if s == t { return len(t); }',
  'w: User = get "k"; w = unset(w, "legacy"); take(w);',
  'patch: {name: string?, seats: int?} = get "k"; take(merge(u, patch));',
  'if caller() != null && expires s != null { return len(caller()) * expires s; }',
  'w: {a: int, b: int} = get "k"; return [w[k] * sum(values(w)) for k in w];',
  ': float { total = 0; for _ in xs { total += 1.5; } return total / n; }',
  'x = n; x = str(x); return x + s;',
  'x = []; for _ in xs { x = [x]; } return x;',
  'for k, _ in scan "a/" after t limit n { delete k; }',
])('accepts %s', (rest) => {
  expect(findingsOf(rest)).toEqual([])
})

it.each([
  ['{ tax = given ?? {percent: 19}; return tax.percent / 100; }', 'may still be an int'],
  ['{ user.taxes[0].percent = 19; return user.taxes[0].percent / 100; }', 'may still be an int'],
  ['{ tax: Tax? = get "k" ?? given; return tax.percent; }', 'may be null'],
  ['{ return sum(values(user)); }', 'each element'],
  ['{ return entry("k")?.revison; }', 'did you mean "revision"?'],
  ['{ return expires "k" - now(); }', 'may be null'],
  ['{ return upper(version "k" ?? 0); }', 'must be string, not int'],
  ['{ return len(caller()); }', 'may be null'],
  [': [{taxes: [Tax]}] { return [user]; }', 'also receives the result[…].hash'],
  [': Tax? { if given == null { return null; } }', 'no path returns Tax'],
  [': int? { best = null; return best; }', 'can only return null'],
])('rejects %s', (rest, finding) => {
  const text = `module m; type Tax = {percent: float}; export program f(given: Tax?, user: {hash: string, taxes: [Tax]}) ${rest}`
  const { findings, errors } = compileModule(text)
  expect(findings).toMatchObject([{ message: expect.stringContaining(finding) }])
  expect(errors).toEqual(findings)
})

it.each(['return null;', 'abort 0;', 'if exists "k" { return 1; }', 'x = get "k"; return x;'])(
  'accepts an optional result for %s',
  (body) => expect(compileModule(`module m; export program f(): int? { ${body} }`).findings).toEqual([]),
)

it('reports every mistake with its position', () => {
  const { findings } = compileModule(
    `module m;\r\nprogram f() {\r\n${'  put "😀" -"a"; put "b" -"b";\r\n'.repeat(20)}}`,
  )
  expect(findings).toHaveLength(40)
  expect(findings.slice(-2).map(({ position }) => position)).toEqual([
    { line: 22, column: 12 },
    { line: 22, column: 26 },
  ])
})

it('accepts values of type any in every built-in function', () => {
  const calls = [...builtins.values()]
    .filter(({ name }) => name !== 'log')
    .map(({ name, arity }) => `${name}(${Array(Math.min(arity[1], 4)).fill('x')})`)
  expect(findingsOf(`x = get "k"; log(x); return [${calls}];`)).toEqual([])
})

it('reports a module that needs too many steps', () => {
  const { spend } = Relations.prototype
  const spy = vi.spyOn(Relations.prototype, 'spend').mockImplementation(function (this: Relations) {
    spend.call(this, limits.typeStepsMax / 10)
  })
  onTestFinished(() => spy.mockRestore())
  expect(findingsOf('return n;')).toEqual([expect.stringContaining('typeStepsMax')])
})

it('counts the length of a path toward the limit', () => {
  const body = `x = get "k"; c = x["${'a'.repeat(40_000)}"].a.b.c.d.e == 1; ${'if c {}'.repeat(200)}`
  expect(findingsOf(body)).toEqual([expect.stringContaining('typeStepsMax')])
})

describe('the work grows linearly', () => {
  const times = (count: number, part: (index: number) => string) =>
    Array.from({ length: count }, (_, index) => part(index)).join('')
  const chain = (name: string, count: number) =>
    `type ${name}0 = int;${times(count, (n) => `type ${name}${n + 1} = {a: ${name}${n}, b: ${name}${n}};`)}`

  it.each<[string, (count: number) => string]>([
    [
      'shared types',
      (count) =>
        `${chain('A', count)}${chain('B', count)} program f(a: A${count}, b: B${count}): [B${count}] { return [a, b]; }`,
    ],
    [
      'shared values',
      (count) =>
        `program f() { a = 1; b = "b"; ${times(count, () => 'a = {l: a, r: a}; b = {l: b, r: b};')} return [a, b]; }`,
    ],
    [
      'wide types',
      (count) =>
        `${times(2, (t) => `type T${t} = {${times(count, (n) => `f${n}: int,`)}};`)}${times(count, (n) => `program f${n}(a: T0): T1 { a.f0 = 1; return a; }`)}`,
    ],
    [
      'nested loops',
      (count) =>
        `program f(xs: [int]) { ${times(count, () => 'a = 0; for x in xs {')} a = [a, x]; ${'}'.repeat(count)} }`,
    ],
    ['branches', (count) => `program f(c: int) { ${times(count, (n) => `if c > ${n} { _a${n} = 1; }`)} }`],
  ])('with %s', (_, moduleOf) => {
    const stepsFor = (count: number): number => {
      const spend = vi.spyOn(Relations.prototype, 'spend')
      expect(compileModule(`module m; ${moduleOf(count)}`).findings).toEqual([])
      const steps = spend.mock.calls.reduce((sum, [each]) => sum + each, 0)
      spend.mockRestore()
      return steps
    }
    expect(stepsFor(30)).toBeLessThan(2.3 * stepsFor(15))
  })
})
