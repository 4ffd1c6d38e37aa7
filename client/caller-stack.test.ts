import { afterAll, beforeAll, expect, test } from 'vitest'
import { z } from 'zod'
import { administer } from './admin/administer.ts'
import { connect } from './connect.ts'
import type { Database } from './database.ts'
import { DecreeError } from './errors.ts'
import { closeAll, failure, join, serve } from './testing/connections.ts'
import { failed, programs } from './testing/fake-server.ts'

let db: Database
/** The address of a server that rejects every client. */
let locked: string

beforeAll(async () => {
  db = await join(await serve(programs(({ reply }) => reply(failed('not_allowed', 'rejected')))))
  const server = await serve()
  server.token = 'secret'
  locked = server.address
})

afterAll(closeAll)

type Act = () => Promise<unknown> | AsyncIterable<unknown>

async function applicationCode(act: Act): Promise<void> {
  const call = act()
  if (call instanceof Promise) await call
  else for await (const _ of call);
}

const numbers = () => db.collection('n/', z.number())

const CALLS: Record<string, Act> = {
  connect: () => connect(locked),
  run: () => db.run('put "k" 1;'),
  call: () => db.call('bank.pay'),
  get: () => db.get('k'),
  'a timeout': () => db.transact(() => new Promise(() => {}), { timeoutMs: 1 }),
  getMany: () => db.getMany(['k']),
  has: () => db.has('k'),
  put: () => db.put('k', 1),
  'a deeply nested invalid value': () => db.put('k', [[[[[[Number.NaN]]]]]]),
  delete: () => db.delete('k'),
  touch: () => db.touch('k', 1_000),
  scan: () => db.scan(''),
  count: () => db.count(''),
  revision: () => db.revision(),
  watch: () => db.watch('', { after: 0 }),
  change: () => db.change('k', () => 1),
  transact: () => db.transact((tx) => tx.put('k', 1)),
  load: () => db.load([['k', 1]]),
  lock: () => db.lock('l'),
  tryLock: () => db.tryLock('l'),
  elect: () => db.elect('e', 1),
  leader: () => db.leader('e'),
  outcome: () => db.outcome('7/1', { signal: AbortSignal.abort() }),
  'collection.get': () => numbers().get('k'),
  'collection.put': () => numbers().put('k', 'text' as never),
  'collection.scan': () => numbers().scan(),
  'collection.watch': () => numbers().watch({ after: 0 }),
  'admin.handOff': () => administer(locked).handOff(),
}

test.each(Object.entries(CALLS))('the stack trace of an error from %s includes the caller', async (_, act) => {
  expect((await failure(applicationCode(act))).stack).toContain('applicationCode')
})

test.each(['get', 'scan'] as const)('the stack trace of a failed tx.%s includes the callback', async (method) => {
  const error = await failure(db.transact((tx) => applicationCode(() => tx[method]('k'))))
  expect(error.stack).toContain('applicationCode')
})

test.each(['change', 'watch'])('concurrent %s calls that fail each get their own stack trace', async (name) => {
  const otherCode = async () => void (await applicationCode(CALLS[name]!))
  const calls = [otherCode(), applicationCode(CALLS[name]!), otherCode()]
  const errors = await Promise.all(calls.map(failure))
  expect(errors.map(({ stack }) => stack?.includes('otherCode'))).toEqual([true, false, true])
})

test("rethrows an application's error without copying it", async () => {
  const error = new DecreeError('invalid_argument', 'thrown by the application')
  await expect(db.transact(() => Promise.reject(error))).rejects.toBe(error)
})
