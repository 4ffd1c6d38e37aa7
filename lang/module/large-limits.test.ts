import { expect, it } from 'vitest'
import { compileModule } from './module.ts'

const PRELUDE = `module m;
type Task = {id: int, state: string, tags: [string]};
key task("task", id: int): Task;
key flag("flag", id: int): bool;
index byState of task(state) count(state);
index byTag of task(tags) count(tags);
program save(t: Task) { put task(t.id) t; }
program stored(t: Task) { save(t); return t.id; }
program saveAll(found: {items: [Task], next: string?}) { for t in found.items { save(t); } }`

const rulesOf = (body: string) =>
  compileModule(`${PRELUDE} export program p(n: int) { ${body} }`).growthWarnings.map(({ rule }) => rule)

it.each([
  ['return scan flag() limit N;', 4_000, 4_001],
  ['return page byState("a") limit N;', 2_000, 4_000],
  ['delete scan task() limit N;', 200, 400],
  ['for k, t in scan byState("a") limit N { put k t; }', 100, 200],
  ['all = scan task() limit N; for k, t in all { put k t; }', 100, 200],
  ['for _, t in scan task() limit N { k = task(t.id); put k t; }', 100, 200],
  ['for k, t in scan task() limit N { if t.id == n { put k t; break; } }', 2_000, 4_001],
  ['for k, t in scan task() limit N { if t.id == n { put k t; } else { save(t); } }', 100, 200],
  ['for k, t in scan task() limit N { t.tags = [k for k in t.tags]; put k t; }', 100, 200],
  ['found = [k for k, _ in scan task() limit N]; for each in found { delete each; }', 200, 400],
  ['delete scan task() limit min(n, N);', 200, 400],
  ['for _, _ in scan flag() limit 2 { delete scan task() limit N; }', 100, 400],
  ['for _, t in scan task() limit N { n = t.id > n ? stored(t) : stored(t); }', 100, 200],
  ['saveAll(page task() limit N);', 100, 200],
  ['return [page byTag(t.state) limit 100 for _, t in scan task() limit N];', 20, 40],
])('%s fits with a limit of %d, but not %d', (body, small, large) => {
  expect(rulesOf(body.replace('N', `${small}`))).toEqual([])
  expect(rulesOf(body.replace('N', `${large}`))).toEqual(['large-limit'])
})

it.each([
  'delete scan task() limit n;',
  'delete scan task() limit 400; // decree-ignore(large-limit)\n',
  'found = page task() limit 1000; found = page task() limit 1; saveAll(found);',
  'found = page task() limit 1000; for _ in found.items[0].tags { save(found.items[0]); }',
])('%s is not reported', (body) => expect(rulesOf(body)).toEqual([]))

it('does not take a program named min for the built-in function', () => {
  const programs =
    'program min(a: int, b: int) { return a / b; } export program p(n: int) { delete scan task() limit min(400, n); }'
  expect(compileModule(`${PRELUDE} ${programs}`).growthWarnings).toEqual([])
})
