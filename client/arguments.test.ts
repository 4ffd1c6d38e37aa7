import { expect, test } from 'vitest'
import { z } from 'zod'
import { administer } from './admin.ts'
import { connect, liveResponse } from './index.ts'
import { KeyvDecree } from './keyv.ts'
import { openLocal, startCluster } from './local.ts'
import { connectPostgres } from './postgres.ts'

const MODULE = 'module m; export program up(name: string, old: any) { put name 1; }'

async function drain(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items) break
}

test('every function of the library rejects an unknown option, and changes nothing', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  await using db = await cluster.connect()
  const numbers = db.collection('n/', z.number())
  // Nothing listens at this address, and no call gets far enough to connect.
  const servers = '127.0.0.1:1'
  const admin = administer(servers)
  const typo: object = { dataDir: 'data' }
  const calls: (() => unknown)[] = [
    () => openLocal(typo),
    () => startCluster(typo),
    () => connect({ servers, ...typo }),
    () => connect(servers, typo),
    () => connect(typo),
    () => connect({ servers, tls: { ca: 'ca.pem', ...typo } }),
    () => connectPostgres(`postgres://${servers}/db`, typo),
    () => administer({ servers, ...typo }),
    () => new KeyvDecree(db, typo),
    () => liveResponse(() => db.live('return 1;'), typo),
    ...[db.get, db.has, db.delete, db.count, db.lock, db.tryLock, db.outcome].map(
      (method) => () => Reflect.apply(method, db, ['a', typo]),
    ),
    () => db.put('a', 1, typo),
    () => db.run('put "a" 1;', {}, typo),
    () => db.call('m.up', {}, typo),
    () => db.getMany(['a'], typo),
    () => db.touch('a', 1, typo),
    () => db.change('a', () => 1, typo),
    () => db.load([['a', 1]], typo),
    () => db.elect('a', 1, typo),
    () => db.revision(typo),
    () => db.close(typo),
    () => db.transact((tx) => tx.put('a', 1), typo),
    () => db.transact((tx) => tx.put('a', 1, typo)),
    () => db.transact((tx) => drain(tx.scan('a', typo))),
    ...[db.scan, db.watch, db.leader].map((method) => () => drain(Reflect.apply(method, db, ['a', typo]))),
    () => drain(db.live('return 1;', {}, typo)),
    () => numbers.put('a', 1, typo),
    () => drain(numbers.scan(typo)),
    () => drain(numbers.watch(typo)),
    ...[cluster.connect, cluster.leader, cluster.add].map((method) => () => Reflect.apply(method, cluster, [typo])),
    () => cluster.migrate('', MODULE, typo),
    ...[cluster.modules.deploy, cluster.modules.verify].map((method) => () => method(MODULE, typo)),
    ...[cluster.modules.get, cluster.modules.remove, cluster.modules.removeIndex].map(
      (method) => () => method('m', typo),
    ),
    () => cluster.tokens.add({ name: 'ops', admin: true, ...typo }),
    () => cluster.tokens.add({ name: 'ops', admin: true }, typo),
    ...[admin.status, admin.doctor, admin.handOff, admin.members.list, admin.tokens.list].map(
      (method) => () => method(typo),
    ),
    ...[admin.backup, admin.restore, admin.members.add, admin.tokens.revoke].map((method) => () => method('a', typo)),
    () => admin.restorePrefix('a', 'a', typo),
  ]
  for (const call of calls) await expect(async () => call(), String(call)).rejects.toThrow('there is no option dataDir')
  expect([await db.count(''), await cluster.modules.list(), await cluster.tokens.list()]).toEqual([0, [], []])
})

test('the error suggests a similar option, or else lists all of them', async () => {
  await using db = await openLocal()
  await expect(db.put('a', 1, { ttl: 5 } as object)).rejects.toThrow('did you mean ttlMs?')
  await expect(db.has('a', { at: 5 } as object)).rejects.toThrow('the options are timeoutMs, signal')
})

test('an undefined option counts as omitted, and an AbortController can serve as the options', async () => {
  await using db = await openLocal()
  await db.put('a', 1, { ttl: undefined } as object)
  expect(await db.get('a', new AbortController())).toBe(1)
})
