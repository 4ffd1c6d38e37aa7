import { afterEach, describe, expect, test } from 'vitest'
import { closeAll, failure, join, serve } from '../testing/connections.ts'
import { Store } from '../testing/store.ts'
import { program } from './program.ts'

afterEach(closeAll)

/** Connects to a fake server that ignores `omitReads`, as older servers do. */
async function start() {
  const store = new Store()
  store.put('k', 'old')
  const server = await serve(store.handle)
  const sent = () => server.programs.flatMap(({ kind }) => (kind?.$case === 'program' ? [kind.value] : []))
  return { db: await join(server), sent }
}

describe('the reads option', () => {
  test('false asks the server to omit the reads', async () => {
    const { db, sent } = await start()
    const results = [
      await db.run('return get $key;', { key: 'k' }, { reads: false }),
      await db.run(program`abort get ${'k'};`, { reads: false }),
    ]
    expect(results).toMatchObject([
      { status: 'committed', value: 'old' },
      { status: 'aborted', value: 'old' },
    ])
    expect(sent().map(({ omitReads }) => omitReads)).toEqual([true, true])
  })

  test.each([undefined, {}, { reads: undefined }, { reads: true }])('%o keeps the reads', async (options) => {
    const { db, sent } = await start()
    expect((await db.run('get "k";', {}, options)).reads).toEqual(new Map([['k', 'old']]))
    expect(sent().map(({ omitReads }) => omitReads)).toEqual([undefined])
  })

  test('must be a boolean', async () => {
    const { db } = await start()
    expect(await failure(db.run('', {}, { reads: 'no' as never }))).toMatchObject({
      code: 'invalid_argument',
      message: 'reads is the string "no"; it must be true or false',
    })
  })
})

test("the library's own programs ask for reads only if they use them", async () => {
  const { db, sent } = await start()
  await db.get('k')
  await db.getMany(['k'])
  await db.put('k', 1)
  await db.has('k')
  await db.touch('k', null)
  await db.change('k', () => 2)
  await db.transact(async (tx) => tx.put('k', [await tx.get('k')]))
  await db.load([['l', 1]], { progressKey: 'progress' })
  for await (const { key } of db.scan('l')) await db.delete(key)
  await (await db.lock('lock')).release()
  const withReads = sent().flatMap(({ text, omitReads }) => (omitReads ? [] : [text]))
  expect(new Set(withReads)).toEqual(
    new Set(['get $key;', 'for key in $keys { get key; }', 'get $key; return revision $key;']),
  )
})
