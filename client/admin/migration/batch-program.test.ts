import { expect, test } from 'vitest'
import { joinFiles } from '../../../lang/module/files.ts'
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

const SHARED = joinFiles([
  { name: 'a.decree', text: 'module m; type User = {email: string}; key user("user", id: string): User;' },
  { name: 'b.decree', text: 'module m;\n\n\n  index byEmail of user(email);' },
])

test("an error in a borrowed declaration has the declaration's own position", async () => {
  const source = 'module up; type User = {}; export program up(k: string, v: any) { put k scan byEmail(); }'
  await expect(compileBatch(source, false, { module: SHARED })).rejects.toMatchObject({
    message: expect.stringMatching(/in the module with the keys and types \(b\.decree:4:25\)$/),
    position: { file: 'b.decree', line: 4, column: 25 },
  })
})

test.each(['', ';', '; } type'])('a migration that stops after "%s" does not blame the other module', async (end) => {
  const source = `module up; export program up(k: string, v: any) { put k get user(v)${end}`
  const { message, position } = await compileBatch(source, false).catch((error) => error)
  await expect(compileBatch(source, false, { module: SHARED })).rejects.toMatchObject({ message, position })
})

test('a failure in a migration with several files has no position in the batch', async () => {
  await using db = await openLocal()
  await db.put('zero/1', 0)
  await db.put('text/1', 'x')
  const source = joinFiles([
    { name: 'a.decree', text: `module up;${'\n'.repeat(200)}program f(n: int): int { return 1 / n; }` },
    { name: 'b.decree', text: 'module up; export program up(k: string, v: int) { put k f(v); }' },
  ])
  const failure = (prefix: string) => db.migrate(prefix, source, { dryRun: true }).catch((error) => error)
  expect((await failure('zero/')).message).toMatch(/: up\.up, in f \(called at b\.decree:1\): .*a\.decree:201/)
  expect(await failure('text/')).toMatchObject({ code: 'type_error', position: undefined })
})

test.each(['size', 'start', 'last', 'chunk', 'state'])(
  'a constant cannot hide the variable %s of the batch',
  async (name) => {
    const source = `module up; const ${name} = 1; export program up(k: string, v: any) { put k ${name}; }`
    await expect(compileBatch(source, false)).rejects.toThrow(`cannot use a constant named ${name}`)
  },
)

test('a shared constant is not borrowed for a variable of the same name', async () => {
  const source = 'module up; export program up(k: string, v: int) { fee = v * RATE; put k fee; }'
  const { text } = await compileBatch(source, false, { module: 'module m; const fee = 1; const RATE = 2;' })
  expect(text.match(/const \w+/g)).toEqual(['const RATE'])
})
