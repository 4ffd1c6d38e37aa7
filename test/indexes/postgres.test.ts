import { Client } from 'pg'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../client/index.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { unpackServer } from '../released/released.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { waitFor } from '../support/wait.ts'
import { call, SHOP, tags, user, users } from './shop.ts'
import { PATIENT } from './suite.ts'

let server: PostgresServer
beforeAll(async () => {
  server = await PostgresServer.start('fsync = off')
})
afterAll(() => server.stop())

/** Counts the round trips of the transaction that `act` causes. A round trip begins when a connection stops being idle. */
async function countRoundTrips(act: () => Promise<unknown>): Promise<number> {
  const { query } = Client.prototype
  const connections = new Map<Client, { pending: number; trips: number }>()
  const spy = vi.spyOn(Client.prototype, 'query').mockImplementation(function (this: Client, ...args: unknown[]) {
    // The sweeper's connection begins no transaction.
    if (/^BEGIN/.test((args[0] as { text: string }).text) && !connections.has(this))
      connections.set(this, { pending: 0, trips: 0 })
    const counts = connections.get(this) ?? { pending: 0, trips: 0 }
    if (counts.pending++ === 0) counts.trips += 1
    return (Reflect.apply(query, this, args) as Promise<unknown>).finally(() => (counts.pending -= 1))
  } as never)
  await act().finally(() => spy.mockRestore())
  return [...connections.values()].reduce((sum, { trips }) => sum + trips, 0)
}

it('a write takes as many round trips as without indexes, and a read takes one for entries and one for records', async () => {
  await using db = await connectPostgres(server.url(), { schema: 'trips' })
  await db.modules.deploy(SHOP)
  await db.load(users(200))
  const measure = async (n: number) => ({
    update: await countRoundTrips(() => db.put('user/o/u1001', user('m1', { age: 50 + n }))),
    insert: await countRoundTrips(() => call(db, 'save', { org: 'o', id: `new${n}`, value: user(`new ${n}`) })),
    get: await countRoundTrips(() => call(db, 'find', { email: `m${n}` })),
    page: await countRoundTrips(() => call(db, 'team', { org: 'o', name: 'a', cursor: null, size: 50 })),
  })
  // The first call of a stored program also fetches its text.
  await measure(0)
  // A read that needs a second fetch commits in a third round trip.
  expect(await measure(1)).toEqual({ update: 2, insert: 2, get: 3, page: 3 })
})

it('the sweeper takes fewer keys after it has failed to delete their entries in one transaction', async () => {
  await using db = await connectPostgres(server.url(), { schema: 'swept' })
  await db.modules.deploy(SHOP)
  server.query(`SET search_path = swept; CREATE SEQUENCE failures;
    CREATE FUNCTION deny() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
      IF (SELECT count(*) FROM changed) > 30 THEN RAISE 'too many rows: %', nextval('swept.failures'); END IF;
      RETURN NULL;
    END$$;
    CREATE TRIGGER deny AFTER UPDATE ON entries REFERENCING NEW TABLE AS changed EXECUTE FUNCTION deny()`)
  await db.load(
    users(3, () => ({ tags: tags(10) })),
    { ttlMs: 1 },
  )
  const live = "SELECT count(*) FROM swept.entries WHERE value IS NOT NULL AND position('user/'::bytea IN key) > 0"
  await waitFor('the sweeps', () => Number(server.query(live)) === 0)
  expect(server.query('SELECT is_called FROM swept.failures').trim()).toBe('t')
})

it('a running server of 0.4.0 prevents a deployment, and cannot start after it', async () => {
  const [address = ''] = await freeAddresses(1)
  await using old = new ProcessCluster([address], () => ({ prefix: [], options: [], store: server.url() }))
  const release = { server: unpackServer('0.4.0', old.directory) }
  old.start(address, release)
  const client = await connect({ servers: address, ...PATIENT })
  onTestFinished(() => client.close())
  await client.put('user/o/a', user('a'), PATIENT)
  await using db = await connectPostgres(server.url())
  await expect(db.modules.deploy(SHOP)).rejects.toThrow(/runs a version without indexes and page; upgrade all nodes/)
  expect(await db.modules.listIndexes()).toEqual([])
  await old.kill(address)
  await waitFor('the deployment', () => db.modules.deploy(SHOP))
  old.start(address, release)
  await expect(old.died).rejects.toThrow(/exit status 1.*format/s)
})

it('the first index locks out a running server of 0.4.0 that cannot be recognized, as behind a pooler', async () => {
  const [address = ''] = await freeAddresses(1)
  server.query('CREATE DATABASE pooled')
  const store = `${server.url('pooled')}?application_name=pooler`
  await using old = new ProcessCluster([address], () => ({ prefix: [], options: [], store }))
  old.start(address, { server: unpackServer('0.4.0', old.directory) })
  await using outdated = await connect({ servers: address, ...PATIENT })
  await outdated.put('user/o/a', user('a'), PATIENT)
  await using db = await connectPostgres(server.url('pooled'))
  await db.modules.deploy(SHOP)
  await expect(outdated.put('user/o/twin', user('a'))).rejects.toThrow('now contains a different store')
  expect(await db.has('user/o/twin')).toBe(false)
})
