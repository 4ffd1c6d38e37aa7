import { expect, it } from 'vitest'
import { compileModule } from '../module/module.ts'

const PRELUDE = `module m;
type Ok = {status: "ok", hold: string, note: string?};
type Result = Ok | {status: "poor" | "broke", missing: int, note: string?} | {status: "closed", note: string?};
type Limits = {calls: int = 10};
type Grant = {cents: int, scope: string = "*", limits: Limits = {}, quota: Limits = {calls: 5}, used: int = 0, tags: [string] = []};
key result("result", id: string): Result;
key grant("grant", id: string): Grant;
program page(from: int = 0, size: int = 20): int { return from + size; }
program f(n: int, s: string, o: int?, r: Result, q: Result?, rs: [Result], w: {last: Result}, g: Grant)`

function findingsOf(rest: string): readonly string[] {
  const text = PRELUDE + (rest.startsWith(':') ? rest : ` { ${rest} }`)
  return compileModule(text).findings.map(({ message }) => message.replace(/ \(line .*/, ''))
}

it.each([
  ': string { if r.status == "ok" { return r.hold; } return r.note ?? ""; }',
  ': int { if r.status == "ok" || r.status == "closed" { return 0; } return r.missing; }',
  ': int { return r.status in ["poor", "broke"] ? r.missing : 0; }',
  ': int { if r.status == "ok" { return 1; } if r.status == "closed" { return 2; } if r.status != "ok" { return r.missing; } }',
  ': string { if q?.status != "ok" { abort "no"; } return q.hold; }',
  ': string { return w.last.status == "ok" ? w.last.hold : ""; }',
  ': [string] { return [x.hold for x in rs if x.status == "ok"]; }',
  ': string { isOk = r.status == "ok"; if isOk { return r.hold; } return ""; }',
  ': Ok? { x = get result(s); return x?.status == "ok" ? x : null; }',
  ': Result { return n > 0 ? {status: "ok", hold: s} : {status: "poor", missing: n}; }',
  ': Result { x = {status: "closed"}; if n > 0 { x = {status: "ok", hold: s}; } x.note = s; return x; }',
  ': Result { return {status: n > 0 ? "poor" : "broke", missing: n}; }',
  ': [Result] { all = []; for x in rs { all += [n > 0 ? x : {status: "ok", hold: s}]; } return all; }',
  ': Result { r.note = s; return merge(r, {note: "x"}); }',
  ': Result { if r.status == "ok" { r.hold = s; } return r; }',
  ': string { x: Result = {status: "ok", hold: s}; return x.hold; }',
  ': Result { return get "k"; }',
  'if r.status == "closed" { put result(s) merge(r, {status: "ok", hold: s}); }',
  'if r.status == "ok" { put result(s) merge(unset(r, "hold"), {status: "closed"}); }',
  'put grant(s) {cents: n}; put grant(s) {cents: n, limits: {calls: o}};',
  ': int { x: Grant = {cents: n}; return len(x.scope) + x.limits.calls + page() + page(o) + page(null, 5); }',
  'x: Grant = get grant(s) ?? {cents: 0}; x.limits.calls += 1; put grant(s) x;',
  'x = get grant(s) ?? {cents: 0}; x.used += 1; x.tags += [s]; x.limits.calls = n; put grant(s) x;',
  'x = get grant(s) ?? {cents: 0}; put grant(s) {cents: n, scope: x.scope == null ? s : x.scope};',
  ': Result { if r.status != "ok" { return r; } return merge(unset(r, "hold"), {status: "closed"}); }',
])('accepts %s', (text) => {
  expect(findingsOf(text)).toEqual([])
})

it.each([
  ['return r.hold;', 'Result has no field "hold" if its status is "poor"; test status first'],
  ['return r.hodl;', 'Result has no field "hodl"; did you mean "hold"?'],
  ['if r.status != "ok" { return r.missing; }', 'if its status is "closed"'],
  ['if r.status == "ok" { r = q ?? r; return r.hold; }', 'test status first'],
  ['if r.status != "ok" { return r.status == "por"; }', 'never equals "por"; did you mean "poor"?'],
  ['return q.status;', 'may be null'],
  ['r.hold = s; return r;', 'test status first'],
  ['r.status = "closed"; return r;', 'the field status must be "ok", not "closed"'],
  [': Result { return {status: "ok"}; }', 'the result.hold is missing'],
  [': Result { return {hold: s}; }', 'the result.status is missing'],
  [': Result { return {status: s, hold: s}; }', 'the result.status must be'],
  [': Result { return {status: "okay", hold: s}; }', 'not "okay"'],
  [': Result { return {status: n > 0 ? "ok" : "poor", hold: s}; }', 'the result.missing is missing'],
  [': Result { return n > 0 ? {status: "ok", missing: n} : {status: "poor", hold: s}; }', 'is missing'],
  [': Ok { return r; }', 'the result.status must be "ok"'],
  [': int { if r.status == "ok" { return 1; } if r.status == "closed" { return 2; } }', 'without a return'],
  ['if r.status == "ok" { put result(s) merge(r, {status: "closed"}); }', 'has no field .hold'],
  [': int { x = n > 0 ? g : {cents: n}; return len(x.scope); }', 'may be null'],
  ['g.limits = {}; return g.limits.calls;', 'the field limits.calls is missing'],
  ['put grant(s) {cents: n, scope: n};', 'the value.scope must be string, not int'],
  ['return g.scope == null;', 'string never equals null'],
  ['x = get grant(s) ?? {cents: 0}; x.limits.calls += 1; put grant(s) x;', 'null instead of its default 10'],
  ['x = get grant(s) ?? {cents: 0}; x.quota.calls = n; put grant(s) x;', 'null instead of its default {"calls":5}'],
  ['x = get grant(s) ?? {cents: 0}; return x.scope == "*";', 'null instead of its default "*"'],
  ['x: {[string]: Limits} = {}; x[s].calls += 1; return x;', 'null instead of its default 10'],
  [': Result { return merge(r, {status: "closed"}); }', 'has no field .hold'],
  ['x: Result = merge(r, {status: "closed"}); put result(s) x;', 'has no field .hold'],
  [': Result { return {status: "closed", nose: s}; }', 'nose'],
  [': Result { return {status: "closed", missing: n}; }', 'has no field .missing'],
])('reports %s', (text, message) => {
  expect(findingsOf(text)).toEqual([expect.stringContaining(message)])
})

it.each([
  ['type T = {a: int} | {b: int};', 'the records of a union need a tag'],
  ['type T = {k: "a" | "b"} | {k: "b"};', 'the records of a union need a tag'],
  ['type S = "a"; type T = S | {k: "b"};', 'a union consists of strings or of records, and S is neither'],
  ['type T = {k: "a" = "a"} | {k: "b" = "b"};', 'only one record of a union can have a default for the tag k'],
  ['type T = {k: "a"} | {k: "b"}; type U = T & {n: int};', 'T is a union; extend each of its records'],
  ['type T = {n: int = "1"};', 'the default of n must be int, not string'],
  ['type T = {n: int = 1 + 1};', 'a default cannot be computed'],
  ['type T = {n: int = now()};', 'a default cannot be computed'],
  ['type T = {n: int = LIMIT};', 'a default cannot be computed'],
  ['type T = {n: int? = 1};', 'the default of n replaces null, so the type cannot be int?'],
  ['type T = {r: {a: int} = {a: 1, b: 2}};', 'the default of r has the unknown field "b"'],
  ['type T = {m: {[string]: int} = {a: 1, a: 2}};', 'the keys of a map must be distinct'],
  ['key k("k", id: int = 1): int;', 'a part of a key cannot have a default'],
  ['key k("k", id: int): {k: "a", n: int = 0} | {k: "b"}; index i of k(n);', 'all records of the union have the same'],
  [
    `type T0 = {a: int = 0}; ${Array.from({ length: 30 }, (_, n) => `type T${n + 1} = {a: T${n} = {}, b: T${n} = {}};`).join('')}`,
    'exceeds defaultBytesMax',
  ],
])('rejects %s', (text, message) => {
  expect(() => compileModule(`module m; ${text}`)).toThrow(message)
})
