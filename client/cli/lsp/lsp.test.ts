import { readFileSync } from 'node:fs'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { parseShape } from '../../../lang/index.ts'
import { parseIncrementally } from '../../../lang/parse/incremental.ts'
import { scan } from '../../../lang/parse/scan.ts'
import { diagnose } from './diagnose.ts'
import { findReferences, rename } from './references.ts'
import { describeCall } from './signature.ts'
import { Source, type Token } from './source.ts'
import { complete, describeName, findDefinition } from './symbols.ts'

const HEAD = `module m;
type Seat = {id: string, at: {row: int}};
/// A seat.
key seat("seat", id: string): Seat;
program broken(): Seat { x = ; }
`
const TAIL = '\nexport program later(n: int): int { return n; }\n'

/** Builds a module around a program's body, in which `^` marks the cursor. */
function edit(body: string) {
  const text = `${HEAD}export program f(p: Seat, all: [Seat]) {\n  ${body}\n}${TAIL}`
  const source = new Source(text.replace('^', ''))
  const cursor = text.indexOf('^')
  return { source, cursor, place: source.placeAt(cursor)! }
}

function labels(body: string) {
  const { source, cursor } = edit(body)
  return complete(source, cursor).suggestions.map(({ label }) => label)
}

it.each([
  'return p.^;',
  'p.^',
  'p.i^ = 1;',
  'if p.^',
  'put seat(p.^',
  'put seat("a") {id: p.^',
  'x = all[0].^\n  return x;',
  's = get seat("a"); if s?.^',
  'return (get seat("a")).^',
  'for _, s in scan seat() { if s.^',
  'x = [s.^ for s in all]\n  return x;',
  'return [s for s in all if s.^',
  'x = $"{p.^}";',
  'x = $"a{p.^',
  'x = 1 +; y = nothing; s = p; if s.^',
  'if broken().^',
  'if true { return; } else if p.^',
  'x = p.^;\n  y = "open',
])('completes the fields in %j', (body) => expect(labels(body)).toEqual(['id', 'at']))

it.each([
  ['p.at.^', ['row']],
  ['get se^', ['seat']],
  ['x = lat^', ['later']],
  ['x: Se^', ['Seat']],
  ['return al^', ['allocate', 'all']],
  ['// p.^', []],
  ['x = "p.^";', []],
  ['x = 1.^', []],
])('completes %j', (body, expected) => expect(labels(body)).toEqual(expected))

it.each([
  ['^s = get seat("a");', { detail: 's: Seat or null\ntype Seat = {id: string, at: {row: int}};' }],
  ['if p.at.r^ow >', { detail: 'row: int' }],
  ['get ^seat(', { detail: 'key seat("seat", id: string): Seat;', documentation: 'A seat.' }],
  ['lat^er(1);', { detail: 'export program later(n: int): int' }],
  ['return ^len(all);', { detail: 'len(x)' }],
])('describes %j', (body, expected) => {
  const { source, place } = edit(body)
  expect(describeName(source, place)).toMatchObject(expected)
})

it.each([
  ['get ^seat(', 'seat("seat"'],
  ['^later(1);', 'later(n'],
  ['x: ^Seat = p;', 'Seat = {'],
  ['if p.at.^row', 'row: int'],
  ['return ^all;', 'all: ['],
  ['y = {x: 0}; x = 1; x = 2; return ^x;', 'x = 1'],
  ['for s in [1] {} for s in all { abort ^s; }', 's in all'],
  ['for s in [1] {} return [^s for s in all];', 's in all'],
])('finds the definition in %j', (body, expected) => {
  const { source, place } = edit(body)
  expect(findDefinition(source, place)?.start).toBe(source.text.indexOf(expected))
})

it.each([
  ['x = ;', ';'],
  ['if true {', '}'],
  ['x = "open;', '"open;\n}'],
  ['x = 1 § 2;', '§'],
  ['return nothing;', 'nothing'],
])('reports %j in place, and still checks the programs that do not depend on it', (body, underlined) => {
  const text = `module m;\nprogram a() {\n${body}\n}\nexport program b() { a(); }\nexport program c(p: {id: int}) { abort ["😀", p.di]; }`
  expect(diagnose(new Source(text)).map(({ start, end }) => text.slice(start, end))).toEqual([underlined, '.di'])
})

const TASKS = `module m;
type State = "open" | "done";
type Task = {id: string, state: State, note: {text: string, kind: "a" | "b"}?};
key task("task", org: string, id: string): Task;
program save(org: string, tasks: [Task]) { for t in tasks { put task(org, t.id) t; } }
`

function editTasks(body: string) {
  const text = `${TASKS}export program f(old: Task, from: string): Task {\n  ${body}\n}${TAIL}`
  const source = new Source(text.replace('^', ''))
  const cursor = text.indexOf('^')
  return { source, cursor, token: source.placeAt(cursor)?.token as Token }
}

it.each([
  ['put task("o", from) {^};', 'id state note'],
  ['put task("o", from) {^', 'id state note'],
  ['return {id: "a", s^};', 'state note'],
  ['return {^, id: "a"};', 'state note'],
  ['return {st^ate: "open", id: "a"};', 'state note'],
  ['return {\n id: "a",\n ^\n note: null\n};', 'state'],
  ['return {\n id: "a",\n ^', 'state note'],
  ['return {note: {text: "", ^}};', 'kind'],
  ['save("o", [{id: "a", ^', 'state note'],
  ['x = merge(old, {^', 'id state note'],
  ['x = get task("o", from) ?? {^};', 'id state note'],
  ['x: Task = from == "" ? old : {^};', 'id state note'],
  ['old.note = {^};', 'text kind'],
  ['return {state: "^"};', 'open done'],
  ['return {state: "o^', 'open done'],
  ['return {state: "o^\n  put "k" 1;', 'open done'],
  ["x = merge(old, {note: {kind: '^'}});", 'a b'],
  ['old.state = "^";', 'open done'],
  ['if old.state == "^"', 'open done'],
  ['return {id: "^"};', ''],
  ['x = {a: "^"};', ''],
])('completes the literal in %j', (body, expected) => {
  const { source, cursor } = editTasks(body)
  expect(
    complete(source, cursor)
      .suggestions.map(({ label }) => label)
      .join(' '),
  ).toBe(expected)
})

it('suggests quoted strings before variables in the place of a value', () => {
  const { source, cursor } = editTasks('return {state: ^};')
  const suggested = complete(source, cursor).suggestions.map(({ label }) => label)
  expect(suggested.slice(0, 2)).toEqual(['"open"', '"done"'])
  expect(suggested).toContain('old')
})

it.each([
  ['get task(^', 'org: string'],
  ['get task("a,b", ^);', 'id: string'],
  ['save(lower(from), [old, {id: "a", ^', 'tasks: [Task]'],
  ['save(slice(from, 1, ^), []);', 'to?'],
  ['x = key(1, 2, 3, ^', '...'],
  ['x = len(from)^;', undefined],
  ['x = len(from;\n y = ^', undefined],
])('shows the parameter in %j', (body, expected) => {
  const { source, cursor } = editTasks(body)
  const call = describeCall(source, cursor)
  expect(call?.detail.slice(...call.parameters[call.active]!)).toBe(expected)
})

it.each([
  ['x = ^from; return scan "a" from from to x;', ['from: string', 'from; return', 'from to']],
  ['^task = get task(from, from); return task ?? {task: old.task};', ['task = get', 'task ??']],
  ['x = get ^task(from, from); task = 1;', ['task("task"', 'task(org, t.id)', 'task(from']],
  ['x: [^State] = []; State = 1;', ['State = "open"', 'State, note', 'State] =']],
  ['return [[^b for b in [a]] for _, a in old];', ['b for', 'b in']],
  ['return [[b for b in [^a]] for _, a in old];', ['a]]', 'a in old']],
  [
    'x = {state: 1}; old.^state = "done"; return {state: old.state};',
    ['state: State', 'state = "done', 'state: old', 'state};'],
  ],
  ['put "k" 1 ttl ^keep;', []],
])('finds the references in %j', (body, expected) => {
  const { source, token } = editTasks(body)
  expect(findReferences(source, token).map(({ start }) => start)).toEqual(
    expected.map((text) => source.text.indexOf(text)),
  )
})

it.each([
  ['^x = 1; y = 2; return x;', 'y', 'already in use'],
  ['^x = 1; put "k" x ttl keep;', 'keep', 'already in use'],
  ['^save("", []); return lower(from);', 'lower', 'cannot rename to lower'],
  ['^later(len(from));', 'len', 'already in use'],
  ['^later(1);', 'task', 'both named task'],
  ['^x = 1;', 'get', 'cannot rename to get'],
  ['^x = 1;', 'a b', 'not a valid name'],
  ['return old.^id;', 'name', 'stored values'],
  ['return ^len(from);', 'size', 'only programs'],
  ['^x = ;', 'y', 'must compile first'],
])('does not rename %j to %s', (body, name, reason) => {
  const { source, token } = editTasks(body)
  expect(() => rename(source, token, name)).toThrow(reason)
})

it('renames a variable in a plain program', () => {
  const source = new Source('n = $n; return {n: n};')
  expect(rename(source, source.tokens[0]!, 'count').map(({ start }) => start)).toEqual([0, 19])
})

it('keeps the name of a field when it renames the variable in {n}', () => {
  const source = new Source('n = 1; return [{n}, n];')
  expect(rename(source, source.tokens.at(-3)!, 'm').map(({ newText }) => newText)).toEqual(['m', 'n: m', 'm'])
})

it('finds, describes and renames a constant and the variable of a catch', () => {
  const source = new Source(
    'module m; const FEE = 3; export program f() { try { abort {FEE: FEE}; } catch why { return why.FEE; } }',
  )
  const placeOf = (text: string) => source.placeAt(source.text.indexOf(text))!
  const constant = placeOf('FEE}')
  const reason = placeOf('why.')
  expect([constant, reason].map((place) => findDefinition(source, place))).toEqual([
    placeOf('FEE =').token,
    placeOf('why {').token,
  ])
  expect([constant, reason].map((place) => describeName(source, place)?.detail)).toEqual(['const FEE = 3;', 'why: map'])
  expect([constant, reason].map(({ token }) => rename(source, token, 'other').length)).toEqual([2, 2])
})

it('checks and completes a plain program', () => {
  expect(diagnose(new Source('put "a";'))).toMatchObject([{ start: 7, severity: 'error' }])
  expect(complete(new Source('total = 1; return tot'), 21)).toMatchObject({
    from: 18,
    suggestions: [{ label: 'total' }],
  })
})

it.each(['test/language/hotel.decree', 'docs/examples/shop/shop/accounts.decree'])(
  '%s parses the same by declaration',
  (file) => {
    const text = readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8')
    const job = { type: 'parse', shape: scan(text).shape } as const
    expect(diagnose(new Source(text))).toEqual([])
    expect(parseIncrementally(job.shape)).toEqual(parseShape(job))
  },
)

it('answers within the file after any edit', () => {
  const { text } = edit('for s in all { put seat($"{s.id}") {id: p.id, at: all[0].at}; }').source
  const typed = fc.constantFrom('', '.', ').', '"', '{', '}', '/*', '$"{', '😀', '\nprogram ', '('.repeat(70))
  const property = fc.property(fc.noBias(fc.nat(text.length)), fc.nat(40), typed, (at, deleted, inserted) => {
    const source = new Source(text.slice(0, at) + inserted + text.slice(at + deleted))
    const cursor = at + inserted.length
    const place = source.placeAt(at)
    for (const { start, end } of diagnose(source)) expect(start <= end && end <= source.text.length).toBe(true)
    expect(complete(source, cursor).from).toBeLessThanOrEqual(cursor)
    expect(describeCall(source, cursor)?.active ?? 0).toBeGreaterThanOrEqual(0)
    if (place === undefined) return
    expect(describeName(source, place)?.detail).not.toBe('')
    expect((findDefinition(source, place) ?? place.token).text).toBe(place.token.text)
  })
  fc.assert(property, { seed: 1, numRuns: 200 })
})

const INDEXED = `module m;
type Fields = {title: string, "x-y": int};
type Task = Fields;
key task("task", org: string, id: int): Task;
/// By title.
unique index byTitle of task(org, title, "x-y");
index byId of task(id);
export program f() { p = page byId() limit 5; return [get byTitle("a", "b", 1), p.items[0].title]; }`

/** Puts the cursor at `^` in an excerpt of `INDEXED`. */
function inIndexed(excerpt: string) {
  const source = new Source(INDEXED)
  const cursor = INDEXED.indexOf(excerpt.replace('^', '')) + excerpt.indexOf('^')
  return { source, cursor, place: source.placeAt(cursor)! }
}

it.each([
  ['get ^byTitle', 'unique index byTitle of task(org, title, "x-y");', ['byTitle of', 'byTitle("a"']],
  ['page ^byId', 'index byId of task(id);', ['byId of', 'byId()']],
  ['of ^task(id', 'key task("task", org: string, id: int): Task;', ['task("task"', 'task(org', 'task(id']],
  ['task(^org', 'org: string', ['org: string', 'org, title']],
  ['org, ^title', 'title: string', ['title: string', 'title, "x', 'title];']],
])('describes %s, and finds its definition and references', (excerpt, detail, references) => {
  const { source, place } = inIndexed(excerpt)
  const starts = references.map((text) => INDEXED.indexOf(text))
  expect(describeName(source, place)?.detail).toBe(detail)
  expect(findDefinition(source, place)?.start).toBe(starts[0])
  expect(findReferences(source, place.token).map(({ start }) => start)).toEqual(starts)
})

it('completes, renames and checks the parts of an index', () => {
  const { source, cursor, place } = inIndexed('task(^org')
  expect(complete(source, cursor).suggestions.map(({ label }) => label)).toEqual(['org', 'id', 'title'])
  expect(rename(source, place.token, 'tenant')).toHaveLength(2)
  expect(() => rename(source, source.placeAt(INDEXED.indexOf('id: int'))!.token, 'title')).toThrow('already in use')
  const call = describeCall(source, inIndexed('"b", ^1').cursor)
  expect(call?.detail.slice(...call.parameters[call.active]!)).toBe('"x-y"')
  expect(diagnose(source)).toEqual([])
  const broken = INDEXED.replace('title, "x', 'titel, "x').replace('task(id);', 'task(id:);')
  expect(diagnose(new Source(broken)).map(({ start, end }) => broken.slice(start, end))).toEqual(['titel', ':'])
})
