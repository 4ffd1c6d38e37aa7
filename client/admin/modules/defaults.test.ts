import { expect, test } from 'vitest'
import { openLocal } from '../../local.ts'

const grants = (fields: string, rest = '') =>
  `module grants; type Grant = {cents: int${fields}}; key grant("grant", id: string): Grant; ${rest}
   export program find(id: string) { return get grant(id); }`

const SCOPE = ', scope: string = "*"'

test.each([
  [SCOPE, ', scope: string = "api"', 'the value.scope relies on the default "*", but would have the default "api"'],
  [SCOPE, ', scope: string?', 'the value.scope relies on the default "*", but would have no default'],
  [SCOPE, ', scope: string', 'the value.scope must be string, not null'],
  [', l: {n: int = 1} = {}', ', l: {n: int = 2} = {}', 'the value.l.n relies on the default 1'],
  [', l: [{n: int = 1}] = [{}]', ', l: [{n: int?}] = [{}]', 'the value.l[0].n relies on the default 1'],
])('%s cannot become %s until a migration has stored the default', async (before, after, problem) => {
  await using db = await openLocal()
  await db.put('grant/a', { cents: 1 })
  await db.modules.deploy(grants(before))
  const { value } = await db.call('grants.find', { id: 'a' })
  await expect(db.modules.deploy(grants(after))).rejects.toThrow(problem)
  const store = `module store; export program f(name: string, old: {cents: int${before}}) { put name old ttl keep; }`
  await db.migrate('grant/', store)
  await db.modules.deploy(grants(after))
  expect((await db.call('grants.find', { id: 'a' })).value).toEqual(value)
})

test.each([
  [', scope: string?', SCOPE],
  [SCOPE, ''],
  [', rate: int = 1', ', rate: float = 1'],
  [', l: {n: int = 1} = {}', ', l: {n: int = 1, m: int = 2} = {}'],
])('%s can become %s', async (before, after) => {
  await using db = await openLocal()
  await db.put('grant/a', { cents: 1 })
  await db.modules.deploy(grants(before))
  expect(await db.modules.deploy(grants(after))).not.toHaveProperty('unreadable')
})

test('a unique index counts a default as a value, and a live query sees it', async () => {
  await using db = await openLocal()
  await db.put('grant/a', { cents: 1 })
  const read = 'export program owner() { return get byScope("*"); }'
  await db.modules.deploy(grants(SCOPE, `unique index byScope of grant(scope); ${read}`))
  await expect(db.put('grant/b', { cents: 2 })).rejects.toMatchObject({ code: 'duplicate' })
  const live = db.liveCall('grants.owner')[Symbol.asyncIterator]()
  expect((await live.next()).value).toMatchObject({ value: { cents: 1, scope: '*' } })
  await db.put('grant/a', { cents: 3 })
  expect((await live.next()).value).toMatchObject({ value: { cents: 3, scope: '*' } })
  await live.return?.()
})

test('a stored description keeps unions and defaults, and grows linearly with their nesting', async () => {
  await using db = await openLocal()
  const nested = Array.from({ length: 25 }).reduce<string>((inner) => `{k: "a", x: ${inner}} | {k: "b"}`, 'int')
  const signature = `f(n: int = 1): ${nested}`
  const source = `module m; const N = 1; export program ${signature.replace('= 1', '= N')} { abort n; }`
  await db.modules.deploy(source)
  expect((await db.modules.get('m'))?.programs).toMatchObject([{ signature }])
  expect(await db.call('m.f')).toMatchObject({ status: 'aborted', value: 1 })
  await expect(db.modules.deploy(source.replace('{k: "b"}', '{k: "c"}'))).rejects.toThrow('could break its callers')
})
