import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { key } from '../../client/index.ts'
import { openLocal } from '../../client/local.ts'
import { compileModule } from '../../lang/index.ts'

const HEAD = `module visits;
key visit("visit", id: string): {day: string, hour: int};
index byTime of visit(day, hour);
index byDay of visit(day);
program moment(day: string, hour: int): string { return key(day, hour); }
program prune(bound: string) { delete scan byTime() to bound; }`
const moduleOf = (body: string) => `${HEAD} export program run() { ${body} }`

let db: Awaited<ReturnType<typeof openLocal>>
beforeAll(async () => {
  db = await openLocal()
  await db.modules.deploy(HEAD)
})
beforeEach(() => db.load([8, 9, 14].map((hour) => [`visit/${hour}`, { day: 'd', hour }])))
afterAll(() => db.close())

it.each([
  ['b = key("d", 12); delete scan byTime() to b;', true],
  ['delete scan byTime() to moment("d", 12);', true],
  ['b = now() > 0 ? key("d", 12) : null; return page byTime() from b limit 5;', true],
  ['b = key("d/e"); return scan byDay() from b;', true],
  ['prune(key("d", 12));', false],
  ['for b in [key("d", 12)] { return scan byTime() to b; }', false],
])('a bound that key(…) has built elsewhere fails: %s', async (body, isReported) => {
  await expect(db.run(moduleOf(body))).rejects.toThrow('built by key(…) elsewhere')
  expect(await db.count('visit/')).toBe(3)
  const { findings, errors } = compileModule(moduleOf(body))
  expect([findings.map(({ rule }) => rule), errors.length]).toEqual([isReported ? ['index-bound'] : [], 0])
})

it.each([
  ['return len(scan byTime() to key("d", 12));', 2],
  ['b = key("e"); return len(scan byTime() to b);', 3],
  ['b = key("d", 12); return len(scan byTime() to key(b));', 3],
  ['b = key("d", 12); return len(scan byDay() to b);', 3],
  ['b = key("d", "x"); return len(scan byTime() to b);', 3],
  ['b = key("9"); return len(scan visit() to b);', 2],
])('a bound with only one possible meaning works: %s', async (body, count) => {
  expect((await db.run(moduleOf(body))).value).toBe(count)
})

it.each([
  ['return scan #;', 'byTime("d")', 'syntax_error'],
  ['return scan #;', 'visit()', 'syntax_error'],
  ['return page # limit 1;', 'visit()', 'syntax_error'],
  ['return scan byTime("d") to #;', 'key(12)', 'type_error'],
  ['delete #;', 'scan byTime("none")', 'invalid_key'],
  ['put "k" 1 ttl #;', 'keep', 'unknown_name'],
  ['_k = visit("x"); put # 1; abort 0;', 'key("visit", "x")', 'type_error'],
])('in "%s", %s works only in place, and otherwise fails', async (body, expression, code) => {
  await db.run(moduleOf(body.replace('#', expression)))
  await expect(db.run(moduleOf(`x = ${expression}; ${body.replace('#', 'x')}`))).rejects.toMatchObject({ code })
})

it('an argument remains a valid bound if the program happens to build the same key', async () => {
  const text = `${HEAD} export program run(b: string) { return [exists key("d", 12), len(scan byTime() to b)]; }`
  expect((await db.run(text, { b: key('d', 12) })).value).toEqual([false, 3])
})
