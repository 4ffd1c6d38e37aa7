import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Database } from './database.ts'
import { openLocal } from './local.ts'
import { type Parameters as ProgramParameters, program } from './program/program.ts'
import type { Result } from './program/result.ts'
import type { Value } from './value.ts'

// The types in this file are checked by `npm run check:static`, which also fails if an expected error does not occur.

interface Address {
  readonly city: string
  readonly street?: string
}

interface User {
  name: string
  age: number
  address: Address | null
  friends: User[]
}

interface Given {
  readonly user: User
}

const ann: User = { name: 'Ann', age: 30, address: { city: 'Oslo' }, friends: [] }
const ben: User = { name: 'Ben', age: 40, address: null, friends: [ann] }

let db: Database

beforeAll(async () => {
  db = await openLocal()
})

afterAll(() => db.close())

test('objects typed with an interface are accepted wherever a value is expected', async () => {
  await db.put('user/ben', ben)
  await db.put('users', [ann, ben])
  await db.run('put "user/ann" $user; put "friends" $friends;', { user: ann, friends: { ben } })
  const given: Given = { user: ann }
  await db.run<Given>('put "user/ann" $user;', given)
  await db.run(program`put ${'user/cleo'} ${{ ...ann, friends: [ben] }}; put "maybe" ${ann as User | null};`)
  await db.transact((tx) => tx.put('user/dan', ben))
  expect(await db.get('users')).toEqual([ann, ben])
  expect([await db.get('user/ann'), await db.get('user/dan')]).toEqual([ann, ben])
})

test('undefined members are left out, as in JSON', async () => {
  interface Draft {
    title: string | undefined
    tags?: string[]
  }
  const draft: Draft = { title: undefined }
  const note: string | undefined = undefined
  await db.put('draft/1', draft)
  await db.put('draft/2', { note, drafts: [draft], at: { place: undefined, n: 1 } })
  await db.run('put "draft/3" $draft;', { draft })
  await db.run(program`put "draft/4" ${draft};`)
  await db.transact((tx) => tx.put('draft/5', draft))
  await db.change('draft/6', () => ({ note, n: 1 }))
  await db.change<Draft>('draft/7', () => draft)
  await db.load([['draft/8', draft]])
  const { value } = await db.run('return scan "draft/";')
  expect((value as [string, object][]).map(([, stored]) => stored)).toEqual([
    {},
    { drafts: [{}], at: { n: 1 } },
    {},
    {},
    {},
    { n: 1 },
    {},
    {},
  ])
})

test('a value can be cast to an interface', async () => {
  await db.put('user/ann', ann)
  const user = (await db.get('user/ann')) as User
  const { value, reads } = await db.run('return get "user/ann";')
  expect([user.age, (value as User).address?.city, (reads.get('user/ann') as User).name]).toEqual([30, 'Oslo', 'Ann'])
})

test('get, scan, change and transactions accept a type argument', async () => {
  await db.put('typed/ann', ann)
  const user: User | null = await db.get<User>('typed/ann')
  const older: User | null = await db.change<User>('typed/ann', (old) => old && { ...old, age: old.age + 1 })
  const ages: number[] = []
  for await (const { value } of db.scan<User>('typed/')) ages.push(value.age)
  const inside: User | null = await db.transact(async (tx) => {
    for await (const { value } of tx.scan<User>('typed/')) ages.push(value.age)
    return tx.get<User>('typed/ann')
  })
  expect([user?.age, older?.age, inside?.age, ages]).toEqual([30, 31, 31, [31, 31]])
})

test('run accepts type arguments for the return value and the abort value', async () => {
  const add = 'if $by < 0 { abort {refused: $by}; } put "sum" get "sum" + $by; return get "sum";'
  const { value: sum } = await db.run<number>(add, { by: 2 })
  const other = await db.run<number>(program`return ${40};`)
  expect(sum + other.value).toBe(42)

  const result = await db.run<number, { refused: number }>(add, { by: -1 })
  const rejected: number = result.status === 'aborted' ? result.value.refused : result.value
  expect(rejected).toBe(-1)

  const found = await db.run<User | null>('return get $key;', { key: 'user/nobody' })
  expect(found.value?.address?.city).toBeUndefined()
  // @ts-expect-error: without a type argument, the result is not typed as a number
  const unknown: number = (await db.run('return 1;')).value
  expect(unknown).toBe(1)
  // @ts-expect-error: a Date is not a valid parameter, even with an explicit result type
  await expect(db.run<number>('return $a;', { a: new Date() })).rejects.toMatchObject({ code: 'invalid_argument' })
})

test('invalid values are rejected both at compile time and at run time', async () => {
  const rejected = { code: 'invalid_argument' }
  // @ts-expect-error: a date
  await expect(db.put('k', { when: new Date() })).rejects.toMatchObject(rejected)
  // @ts-expect-error: undefined in a list
  await expect(db.put('k', [ann, undefined])).rejects.toMatchObject(rejected)
  // @ts-expect-error: undefined
  await expect(db.put('k', undefined)).rejects.toMatchObject(rejected)
  // @ts-expect-error: undefined as a parameter
  await expect(db.run('return $a;', { a: undefined })).rejects.toMatchObject(rejected)
  // @ts-expect-error: a Map in a list of otherwise valid values
  await expect(db.run('return $a;', { a: [ann, new Map()] })).rejects.toMatchObject(rejected)
  // @ts-expect-error: a date
  await expect(db.change('k', () => ({ when: new Date() }))).rejects.toMatchObject(rejected)
  // @ts-expect-error: without a type argument, the result is not typed as a number
  const count: number | null = await db.get('k')
  expect(count).toBeNull()
})

test('code written against the non-generic signatures still compiles', async () => {
  const stub: Pick<Database, 'get' | 'change'> = {
    get: async (_key: string): Promise<Value> => 'stubbed',
    change: async (_key: string, next: (old: Value) => Value | Promise<Value>): Promise<Value> => next(null),
  }
  const known: Awaited<ReturnType<Database['get']>>[] = [await stub.get('k'), await stub.change('k', () => 1)]
  expect(known).toEqual(['stubbed', 1])

  const logged: string[] = []
  const run = (...given: Parameters<Database['run']>): Promise<Result> => {
    logged.push(given[0])
    return db.run(...given)
  }
  const parameters: ProgramParameters = { n: 1 }
  expect([(await run('return $n;', parameters)).value, (await run('return 2;')).value, logged.length]).toEqual([
    1, 2, 2,
  ])
  const stubbed: Pick<Database, 'run'> = {
    run: async (): Promise<Result> => ({ status: 'aborted', value: 'stubbed', reads: new Map() }),
  }
  expect((await stubbed.run('')).value).toBe('stubbed')
})
