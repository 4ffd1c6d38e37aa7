import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { RULES } from '../diagnostics/rules.ts'
import { compileModule } from './module.ts'

const PRELUDE = `module m;
type Task = {id: string, title: string, assigneeId: string?};
key task("task", id: string): Task;
key release("release", tag: string, n: int): int;
key event("event", day: string, kind: "a" | "b", tag: string, n: int): int;
key like("like", from: string, to: string): bool;
program save(changed: Task) { put task(changed.id) changed; }
program saveAll(batch: {tasks: [Task]}) { for t in batch.tasks { save(t); } }
program idOf(any: {id: string}): string { return any.id; }
program rename(t: Task): Task { return merge(t, {title: "a"}); }`

function summarize(text: string): string {
  return compileModule(text)
    .findings.map(({ rule }) => rule)
    .join(', ')
}

const LOOP = (change: string) => `for k in keys(m) { put "k" m[k] * 2; ${change} }`

it.each([
  ['return -from;', 'type-mismatch'],
  ['put task(to) merge(t, {assignee: to});', 'extra-field'],
  ['save(merge(t, {assignee: to}));', 'extra-field'],
  ['save(merge(get task(to) ?? {id: to, title: ""}, {owner: to}));', 'extra-field'],
  ['x = merge(merge(t, {owner: to}), {title: to}); x.id = to; saveAll({tasks: [x]});', 'extra-field'],
  ['x = t; if to == "" { x = merge(unset(t, "assigneeId"), {owner: to}); } save(x);', 'extra-field'],
  ['put "log" merge(t, {assignee: to});', 'similar-field'],
  ['return merge(t, {titel: to});', 'similar-field'],
  ['return merge(t, {assignee: {name: to}, owner: to});', ''],
  ['return idOf(merge(t, {title: to}));', ''],
  ['save(unset(merge(t, {owner: to}), "owner"));', ''],
  ['return exists like(to, from);', 'argument-order'],
  ['leaseId = to; return exists leaseId;', 'partial-key'],
  ['return scan release() from key(from) to key(to);', 'text-range'],
  ['delete scan release() to "1.2";', 'text-range'],
  ['return scan event() from key(from, "a", to);', 'text-range'],
  ['return [scan release() from key("m"), scan release(to) from key(1), scan task() from key(to)];', ''],
  ['return [scan event() from key(from), scan event(to) from key(from)];', ''],
  [LOOP('m = unset(m, to);'), 'type-mismatch'],
  [LOOP('if k == to { m = {}; }'), 'type-mismatch'],
  [`for j in keys(m) { ${LOOP('m = unset(m, j);')} }`, 'type-mismatch'],
  [LOOP('m = unset(m, k);'), ''],
  [LOOP('m[k] += 1; m[to] = 1; m = set(m, to, 1); m = merge(m, {a: 1});'), ''],
  [LOOP('if k == to { m = unset(m, from); break; }'), ''],
  [`m = unset(m, to); ${LOOP('')} m = {};`, ''],
])('%s gives "%s"', (body, expected) => {
  const signature = 'export program f(t: Task, from: string, to: string, m: {[string]: int})'
  expect(summarize(`${PRELUDE} ${signature} { ${body} }`)).toBe(expected)
})

it('every error prevents a deployment, however old the syntax of the module', () => {
  const { findings, errors } = compileModule('module m; program f() { return [-"a", len(caller())]; }')
  expect(errors).toMatchObject([{ rule: 'type-mismatch', since: '0.3.0' }, { rule: 'type-mismatch' }])
  expect(findings).toEqual(errors)
})

it('a comment suppresses only the rules that it names', () => {
  const text = `${PRELUDE} export program f(id: string) {\nput task(id) 1; // decree-ignore(duration-unit)\n}`
  expect(compileModule(text).errors).toMatchObject([{ rule: 'type-mismatch' }])
})

it.each([
  ['"lock", id: string', true],
  ['"etcd", "lease", id: int', true],
  ['kind: "leader" | "member", id: string', true],
  ['"lock"', false],
  ['"locks", id: string', false],
  ['"etcd", "config", id: int', false],
  ['org: string, "lock", id: string', false],
])('finds whether the parts %s are reserved', (parts, isReserved) => {
  expect(summarize(`module m; key k(${parts}): int; program f() {}`)).toBe(isReserved ? 'reserved-prefix' : '')
})

const manual = (page: string) => readFileSync(new URL(`../../docs/reference/${page}.md`, import.meta.url), 'utf8')

it('knows every reserved prefix in the manual', () => {
  const [, table = ''] = /### Reserved prefixes(.*?)\n#/s.exec(manual('language')) ?? []
  const found = Array.from(table.matchAll(/^\| `(.*?)`/gm), ([, prefix]) =>
    summarize(`module m; key k(${JSON.stringify(`${prefix}x`.split('/')).slice(1, -1)}): int; program f() {}`),
  )
  expect(new Set(found)).toEqual(new Set(['reserved-prefix']))
})

it('has the rules that the manual lists', () => {
  const rows = manual('modules').matchAll(/^\| `([a-z-]+)` \| (error|warning) \|/gm)
  expect(Array.from(rows, ([, rule, severity]) => [rule, severity])).toEqual(
    Object.entries(RULES).map(([rule, { severity }]) => [rule, severity]),
  )
})
