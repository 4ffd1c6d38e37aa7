import { expect, test } from 'vitest'
import { openLocal } from '../../local.ts'
import { compileBatch } from './batch-program.ts'

const HEAD = 'module m; key user("user", id: string): {email: string}; unique index byEmail of user(email);'

test('a migration can read an index and a page', async () => {
  await using db = await openLocal()
  await db.modules.deploy(HEAD)
  await db.put('user/a', { email: 'x' })
  await db.put('login/1', 'x')
  const source = `${HEAD} export program up(name: string, value: any) {
    put name [exists byEmail(value), len((page byEmail() limit 5).items)];
  }`
  await db.migrate('login/', source)
  expect(await db.get('login/1')).toEqual([true, 1])
})

test('an index cannot hide a function that the batch calls', async () => {
  const source = `${HEAD} index entry of user(id); export program up(name: string, value: any) { put name scan entry(); }`
  await expect(compileBatch(source, false)).rejects.toThrow('cannot contain an index named entry')
})
