import { expect, test } from 'vitest'
import { openLocal, startCluster } from './local.ts'
import { failure } from './testing/connections.ts'

test('callTimeoutMs is the deadline of every call that sets none', async () => {
  await using cluster = await startCluster({ nodes: 1, rotateMs: 0 })
  const db = await cluster.connect({ callTimeoutMs: 20 })
  await cluster.nodes[0]?.kill()
  const patient = db.get('k', { timeoutMs: 60_000 })
  const locking = db.lock('job')
  const calls = [
    db.run('return 1;'),
    db.call('bank.transfer'),
    db.get('k', { timeoutMs: undefined }),
    db.get('k', { at: 1n }),
    db.getMany(['k']),
    db.put('k', 1),
    db.scan('').next(),
    db.count(''),
    db.revision(),
    db.change('k', () => 1),
    db.transact((tx) => tx.get('k')),
    db.load([['k', 1]]),
    db.tryLock('job'),
    db.outcome('1/1'),
  ]
  const startMs = performance.now()
  expect(await Promise.all(calls.map(failure))).toMatchObject(calls.map(() => ({ code: 'timeout' })))
  expect(performance.now() - startMs).toBeLessThan(4_000)
  await cluster.nodes[0]?.restart()
  expect(await patient).toBeNull()
  await (await locking).release()
})

test.each([0, -1, Number.NaN, '5'])('callTimeoutMs rejects %o', async (given) => {
  const error = await failure(openLocal({ callTimeoutMs: given as number }))
  expect(error).toMatchObject({ code: 'invalid_argument', message: expect.stringContaining('callTimeoutMs is') })
})
