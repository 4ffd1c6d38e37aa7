import { execFileSync } from 'node:child_process'
import { expect, onTestFinished, test } from 'vitest'
import type { Database } from '../../client/index.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { Connector } from '../../node/postgres/connector.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { Relay } from '../support/relay.ts'

const PATIENT = { timeoutMs: 60_000, callTimeoutMs: 60_000 }
const OTHER_TRANSACTIONS = `SET synchronous_commit = off;
  DO $$ BEGIN FOR n IN 1..5000 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$`

async function firstBatch(db: Database, after: bigint | string) {
  for await (const batch of db.watch('order', { after })) return batch
  throw new Error('the watch has ended')
}

test.each([
  ['another process connects first', '', 'postgres'],
  ['the new primary has already passed the lost transactions', OTHER_TRANSACTIONS, 'postgres'],
  ['the user may not read the timeline', OTHER_TRANSACTIONS, 'app'],
])('subscribers drop a write that a failover has lost, if %s', async (_, sql, user) => {
  await using primary = await PostgresServer.start()
  primary.query(`CREATE USER app; GRANT CREATE ON DATABASE postgres TO app;
    REVOKE EXECUTE ON FUNCTION pg_control_system FROM PUBLIC`)
  const relay = await Relay.open({ host: '127.0.0.1', port: primary.port })
  onTestFinished(() => relay.close())
  await using reader = await connectPostgres(`postgres://${user}@127.0.0.1:${relay.port}/postgres`, PATIENT)
  await reader.put('order', 'open')
  await using standby = await PostgresServer.start('', primary)
  standby.query('SELECT pg_promote()')

  await reader.put('order', 'paid')
  const live = reader.live('return get "order";')[Symbol.asyncIterator]()
  const watch = reader.watch('order', { after: 0 })[Symbol.asyncIterator]()
  expect((await live.next()).value).toMatchObject({ value: 'paid' })
  const lost = (await watch.next()).value!
  expect(lost.changes).toMatchObject([{ value: 'paid' }])

  standby.query(sql)
  await using first = await connectPostgres(standby.url('postgres', user), PATIENT)
  await first.put('other', 1)
  relay.setTarget({ host: '127.0.0.1', port: standby.port })
  await primary.kill('SIGQUIT')

  const reloaded = { reset: true, changes: [{ value: 'open' }] }
  expect((await live.next()).value).toMatchObject({ value: 'open' })
  expect((await watch.next()).value).toMatchObject(reloaded)
  expect(await firstBatch(first, lost.revision), 'a watch that moves to a new process').toMatchObject(reloaded)
})

test.each(['dump', 'dump of the entries', 'dump of their rows', 'disk snapshot'])(
  'a watch reloads after a %s has been restored on the same server',
  async (kind) => {
    await using server = await PostgresServer.start()
    const write = async (value: string) => {
      await using db = await connectPostgres(server.url(), PATIENT)
      await db.put('order', value)
      return (await firstBatch(db, 0n)).position
    }
    const whileStopped = async (script: string) => {
      await server.kill('SIGINT')
      execFileSync('sh', ['-c', script, server.data])
      await server.start()
    }
    await write('open')
    const dump =
      kind === 'dump of their rows'
        ? `TRUNCATE decree.entries; ${server.dump('--data-only', '--table=decree.entries')}`
        : server.dump('--clean', kind === 'dump' ? '--schema=decree' : '--table=decree.entries')
    if (kind === 'disk snapshot') await whileStopped('cp -a "$0" "$0.old"')
    const lost = await write('paid')
    if (kind !== 'disk snapshot') server.query(dump)
    else await whileStopped('rm -r "$0" && mv "$0.old" "$0"')
    server.query(OTHER_TRANSACTIONS)
    await using db = await connectPostgres(server.url(), PATIENT)
    expect(await firstBatch(db, lost)).toMatchObject({ reset: true, changes: [{ value: 'open' }] })
  },
)

test('watches do not reload after a restart, or if a user connects who may not read the timeline', async () => {
  await using server = await PostgresServer.start()
  await using db = await connectPostgres(server.url(), PATIENT)
  await db.put('order', 'open')
  const { revision, position } = await firstBatch(db, 0n)
  await server.kill('SIGINT')
  await server.start()
  await db.put('order', 'paid')
  server.query(
    `CREATE USER app IN ROLE pg_read_all_data, pg_write_all_data; REVOKE EXECUTE ON FUNCTION pg_control_system FROM PUBLIC`,
  )
  await using _ = await connectPostgres(server.url('postgres', 'app'), PATIENT)
  for (const after of [revision, position])
    expect(await firstBatch(db, after)).toMatchObject({ reset: false, changes: [{ value: 'paid' }] })
})

test('after a failover, a user who may only read can connect, and follows the changes once a writer has connected', async () => {
  await using server = await PostgresServer.start()
  await (await connectPostgres(server.url(), PATIENT)).close()
  server.query(`CREATE USER app IN ROLE pg_read_all_data; UPDATE decree.sessions SET record = '1 1/1' WHERE id = 't'`)
  const { ordering, close } = await (await Connector.at({ url: server.url('postgres', 'app') })).open()
  const read = () => ordering.readChanges({ name: 'names', unseen: [], values: [0, Buffer.alloc(0), 1] })
  await expect(read()).rejects.toThrow('a process that can write')
  await using _ = await connectPostgres(server.url(), PATIENT)
  expect((await read()).collected).toBeGreaterThan(0)
  await close()
})

test('a user who may only read follows no changes until a writer has begun the due epoch', async () => {
  await using server = await PostgresServer.start()
  // A closed engine can still be opening a connection, which would record the epoch.
  await (await (await Connector.at({ url: server.url() })).open()).close()
  server.query(`INSERT INTO decree.entries VALUES ('order', NULL, 0, 1);
    CREATE USER app IN ROLE pg_read_all_data; VACUUM FULL decree.entries`)
  const connector = await Connector.at({ url: server.url('postgres', 'app') })
  const { ordering, close } = await connector.open()
  const countEpochs = async () => {
    await ordering.readChanges({ name: 'names', unseen: [], values: [0, Buffer.alloc(0), 1] })
    return connector.horizons.epochs?.length
  }
  await expect(countEpochs()).rejects.toThrow('a process that can write')
  await using _ = await connectPostgres(server.url(), PATIENT)
  expect(await countEpochs()).toBe(2)
  await close()
})
