import { expect, it } from 'vitest'
import { compileModule } from '../module/module.ts'

const PRELUDE = `module m;
type Seat = {id: string, event: string, price: float};
key seat("seat", event: string, id: string): Seat;
key sold("sold", event: string, id: string): int;
key order("order", number: int): {id: string};
key line("order", order: int, "line", n: int): bool;
key friend("friend", user: string, other: string): bool;
program load(event: string, id: string): Seat { return get seat(event, id) ?? {id: id, event: event, price: 0}; }
program keyOf(id: string): string { return seat("e", id); }
program drop(k: string) { delete k; }`

function problemsOf(body: string, more = ''): readonly string[] {
  const { notes, findings } = compileModule(
    `${PRELUDE} ${more} export program f(event: string, id: string, n: int, s: Seat, t: string?) { ${body} }`,
  )
  return [...notes, ...findings].map(({ message }) => message)
}

it.each([
  ['a: Seat = get seat(event, id);', 'may be null'],
  ['k = seat(event, id); return (get k)?.prize;', 'Seat has no field "prize"'],
  ['k: string = keyOf(id); put k n;', 'at the key seat, the value must be Seat, not int'],
  ['for k in [seat(event, id), sold(event, id)] { put k s; }', 'must be int, not Seat'],
  ['return [x.prize for _, x in scan seat(event)];', 'Seat has no field "prize"'],
  ['for k, _ in scan sold() { put k s; }', 'must be int, not Seat'],
  ['return entry(seat(event, id))?.value.prize;', 'Seat has no field "prize"'],
  ['put order(n) s;', 'has no field .event'],
  ['put seat(event, id) merge(s, {cost: 1});', 'has no field .cost'],
  ['return get sold(event, id) ?? "0";', 'this default is string'],
  ['if exists order(n) { drop(id); return (get order(n)).id; }', 'may be null'],
  ['if exists order(n) { n += 1; return (get order(n)).id; }', 'may be null'],
  ['had = exists order(n); delete order(1); if had { return (get order(n)).id; }', 'may be null'],
  ['delete order(id);', 'the part number must be int'],
  ['delete scan seat(t);', 'may be null'],
  ['delete seat(id, event);', 'this looks like event, but seat takes id here'],
  ['delete sold(s.id, s.event);', 'check the order'],
  ['return load(id, event);', 'check the order'],
  ['seatId = id; return scan seat(seatId);', 'check the order'],
  ['for k, _ in scan seat(event) { delete sold(event, k); }', 'expects only the part id'],
  ['o = order(n); return o == null;', 'write get order(…)'],
  ['put "k" 1 ttl $"order/{n}";', 'write order(…)'],
  ['delete key("fri", event, id);', 'did you mean friend'],
  ['x = load(event, id); x.price = 1.0; delete scan sold(x.event);', 'this change is never stored'],
  ['delete id;', 'is used as a whole key'],
  ['delete key("seat", event, id);', 'write seat(…)'],
  ['k = $"seat/{event}/{id}"; delete k;', 'write seat(…)'],
  ['delete ("order:" + id);', 'write order(…)'],
  ['delete key("saet", event, id);', 'did you mean seat('],
  ['delete key("seat", id);', 'do not match the declared key seat'],
  ['return scan "seats/";', 'did you mean seat('],
  ['return scan keyPrefix("seat", event);', 'write scan seat(…)'],
  ['return scan key("other", event);', 'not a prefix'],
  ['k = order(n); return scan k;', 'not a prefix'],
  ['delete scan order();', 'can also meet the keys of line'],
  ['return scan line(n) from str(n);', 'write key(n)'],
  ['return scan seat(event) from seat(event, id);', 'write key(id)'],
  ['return scan seat(event) after sold(event, id);', 'a whole key of seat'],
  ['return scan seat(event) after id;', 'a whole key of seat'],
  ['x = load(event, id); x.price = 1.5; return x;', 'returned but not stored'],
])('reports %s', (body, problem) => {
  expect(problemsOf(body)).toEqual([expect.stringContaining(problem)])
})

it.each([
  'if !exists order(n) { abort 0; } put sold(event, id) n; return [(get order(n)).id, -version order(n)];',
  'k = order(n); o = get k; if o == null { abort 0; } return entry(k).revision;',
  'on = get line(n, 1); if on != null && on { return 1; }',
  'put sold(event, id) get sold(event, id) + 1 ttl 1h; return expires sold(event, id) - now();',
  'for k, x in scan seat(event) after t limit n { x.price += 1; put k x; }',
  'return [entry(k).revision for k, _ in scan line(n) from key(1) to key(n)];',
  'return sort(scan seat(event), "price")[0][1].id;',
  'user = id; other = event; put friend(user, other) true; put friend(other, user) true;',
  'user = id; return exists friend(event, user);',
  'delete scan keyPrefix("order");',
  'key = key("audit", id); put key 1; put "orders" 1; put key("next", "order") 1;',
  'x = load(event, id); x.price = 1; put seat(event, id) x; return x;',
  'return get key("order", n); // decree-ignore\n',
])('accepts %s', (body) => {
  expect(problemsOf(body)).toEqual([])
})

it.each([
  ['key other("seat", a: string, "x"): int;', true],
  ['key other(a: string, b: float): int;', true],
  ['key other(a: "seat" | "x", b: string, c: string): int;', true],
  ['key other(a: "x" | "y", b: string, c: string): int;', false],
  ['key other("order", "next"): int;', false],
])('finds whether %s collides', (declaration, collides) => {
  expect(problemsOf('', declaration)).toEqual(collides ? [expect.stringContaining('can be the same key')] : [])
})

const CLINIC = `
type Vet = {id: string, login: string, mentorId: string, fee: int?};
type Pet = {chip: string, vetId: string, kind: "cat" | "dog"};
type Tally = {cat: int, dog: int};
key vet("vet", id: string): Vet;
key byLogin("login", login: string): string;
key pet("pet", chip: string): Pet;
key pupils("pupils", mentorId: string): int;
key peer("peer", vetId: string, peerId: string): {peerId: string};
program vetOf(chip: string): string { return (get pet(chip))?.vetId ?? ""; }
program need(id: string): Vet { v = get vet(id); if v == null { abort 0; } return v; }
program save(v: Vet) { put vet(v.id) v; }
program report(t: Tally) { put "report" t; }
program clear() { delete scan pet(); }`

const clinicProblemsOf = (body: string) =>
  problemsOf(
    '',
    `${CLINIC} export program g(id: string, p: Pet, s: Seat, cursor: string?) { v = need(id); _v = v; ${body} }`,
  )

it.each([
  ['if exists pet(id) { clear(); return (get pet(id)).kind; }', 'may be null'],
  ['put pet(id) p ttl vet(id); delete vet(id); return (get pet(id)).kind;', 'may be null'],
  ['k = pet(id); put k p ttl vet(id); delete vet(id); return (get k).kind;', 'may be null'],
  ['if exists "a" { clear(); return -version "a"; }', 'may be null'],
  ['put byLogin(v.id) v.login;', 'looks like the vet, but the login is expected'],
  ['return scan peer(p.chip);', 'looks like the chip, but the vet is expected'],
  ['return vetOf(p.vetId);', 'the chip is expected'],
  ['put pet(id) merge(p, {vetId: p.chip});', 'the vet is expected'],
  ['vetId = id; put vet(s.id) {id: vetId, login: "", mentorId: ""};', 'the vet is expected'],
  ['return ["{q.chip} is a {q.kind}" for q in [p]];', 'write $"{q.chip} is a {q.kind}"'],
  ['v.login = "a"; put byLogin(v.login) id;', 'never stored'],
  ['save(v); v.login = "a"; put byLogin(v.login) id; return v;', 'never stored'],
  ['rows = scan pet() from cursor limit 1; return {next: rows[0][0]};', 'continue with after'],
  ['t = {cat: 0, dog: 0}; for q in [p] { t[q.chip] += 1; } report(t);', 'can be any string'],
  ['t: Tally = {cat: 0, dog: 0}; t[p.chip] += 1; report(t);', 'can be any string'],
  ['return scan line(1) to now();', 'write key(…)'],
  ['return [q.kind for q in scan pet()];', 'write for _, value'],
  ['q = get pet(id); if q.kind == "cat" || q.chip == "" { return; } put pet(q.chip) q;', 'may be null'],
  [`return "\${id} at \${date(now())}";`, 'write $"{id} at {date(now())}"'],
])('reports only one problem in %s', (body, problem) => {
  expect(clinicProblemsOf(body)).toEqual([expect.stringContaining(problem)])
})

it.each([
  'if exists vet(id) { clear(); delete pupils(id); return (get vet(id)).login; }',
  'k = pet(id); put k p ttl 1h; delete vet(id); return (get k).kind;',
  'for k, _ in scan vet() { clear(); return entry(k).revision; }',
  'return [get vet(v.mentorId), get pupils(v.id), get vet(vetOf(p.chip))];',
  'return [get vet(x.peerId) for _, x in scan peer(v.id)];',
  'if !exists byLogin(v.id) { put byLogin(v.id) id; } return get vet(v.login);',
  'v.login = "a"; put byLogin(v.login) id; save(v);',
  'v.login = "a"; put vet(id) {id: id, login: v.login, mentorId: ""};',
  'if v.fee == null { v.fee = 1; } put pupils(id) v.fee;',
  'v.login += "!"; return {preview: v.login};',
  'rows = scan pet() from cursor limit 2; return {next: rows[1][1].chip};',
  't = {cat: 0, dog: 0}; t[p.kind] += 1; if p.chip in t { t[p.chip] += 1; } report(t);',
  't = {all: 1}; t[p.chip] += 1; return t;',
  'vetId = id; aliasId = "a"; put vet(aliasId) {id: vetId, login: "", mentorId: ""};',
  'put vet(s.id) {id: s.id, login: "", mentorId: ""};',
  'return "Dear {v.login}";',
  'return [{text: "Hello {name}", name: name} for name in [id]];',
  'return [$"Hello {{q.chip}}" + q.chip for q in [p]];',
])('accepts the similar code %s', (body) => {
  expect(clinicProblemsOf(body)).toEqual([])
})

const INDEXES = `type Task = {title: string, owner: string, tags: [string]}; type Page = {items: [Task], next: string?};
key task("task", event: string, id: string): Task;
unique index byTitle of task(title); index byTag of task(tags, id); index byOwner of task(event, owner);`

it.each([
  ['if exists byTitle(id) { return (get byTitle(id)).owner; }', 'may be null'],
  ['for k, _ in scan byTag() { put "n" (get k).owner; delete k; }', 'may be null'],
  ['if exists task(event, id) { delete scan byTag(id); return (get task(event, id)).owner; }', 'may be null'],
  ['delete scan byTag() to t;', 'may be null'],
  ['for k, _ in scan byTag() to t { delete k; }', 'does not limit which keys are deleted'],
  ['for k, _ in scan byTag(id) { put k s; }', 'at the key task'],
  ['return scan byTag(n);', 'the value of tags must be string'],
  ['return scan byTag() from key(id, n);', 'the value of id must be string'],
  ['return page byTag() after n limit 5;', 'must be string'],
  ['p: {items: [Task], cursor: string?} = page byTag() limit 5; return p;', 'needs the field next'],
  ['return len((page byTag() limit 5).next);', 'may be null'],
  ['return [x.titel for x in (page task(event) limit 5).items];', 'Task has no field "titel"'],
  ['return scan byOwner(id, event);', 'check the order'],
  ['x = get byTitle(id); if x != null { x.owner = id; }', 'add put task(…) x'],
])('with indexes, reports %s', (body, part) =>
  expect(problemsOf(body, INDEXES)).toEqual([expect.stringContaining(part)]),
)

it.each([
  'for k, _ in scan byTag(id) { put "n" (get k).owner; delete k; }',
  'for k, x in scan byOwner(event) from id to "x.y" { x.owner = id; put k x; }',
  'x = get byTitle(id); if x == null { abort 0; } x.owner = id; put task(event, id) x;',
  'p: Page = page byOwner(event, id) after t reverse limit n; return p;',
  'lastId = t; return page task(event) after lastId limit 5;',
  'delete scan byOwner(event) to key(id) limit 5;',
])('with indexes, accepts %s', (body) => expect(problemsOf(body, INDEXES)).toEqual([]))

it('reports the fields that the items of a page leak', () => {
  const list = 'export program list(): {items: [{title: string}], next: string?} { return page byTag() limit 5; }'
  expect(problemsOf('', INDEXES + list)).toEqual([expect.stringContaining('the caller also receives')])
})
