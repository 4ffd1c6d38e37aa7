import { Client } from 'pg'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { connectPostgres } from '../../client/postgres.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { unpackTooOldServer } from '../released/released.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { waitFor } from '../support/wait.ts'
import { call, SHOP, tags, user, users } from './shop.ts'
import { PATIENT } from './suite.ts'
import { TALLY, tasks } from './tally.ts'

let server: PostgresServer
beforeAll(async () => {
  server = await PostgresServer.start('fsync = off')
})
afterAll(() => server.stop())

/**
 * Counts the round trips of the transactions that `act` causes, and the bytes of the keys and values that they fetch. A
 * round trip begins when a connection stops being idle.
 */
async function measureTraffic(act: () => Promise<unknown>): Promise<{ trips: number; bytes: number }> {
  let bytes = 0
  const addBytes = (result: { rows?: { key?: Buffer; value?: Buffer }[] }) => {
    for (const { key, value } of result.rows ?? []) bytes += (key?.length ?? 0) + (value?.length ?? 0)
    return result
  }
  const { query } = Client.prototype
  const connections = new Map<Client, { pending: number; trips: number }>()
  const spy = vi.spyOn(Client.prototype, 'query').mockImplementation(function (this: Client, ...args: unknown[]) {
    // The sweeper's connection begins no transaction.
    if (/^BEGIN/.test((args[0] as { text: string }).text) && !connections.has(this))
      connections.set(this, { pending: 0, trips: 0 })
    const counts = connections.get(this) ?? { pending: 0, trips: 0 }
    if (counts.pending++ === 0) counts.trips += 1
    return (Reflect.apply(query, this, args) as Promise<object>)
      .then((result) => (connections.has(this) ? addBytes(result) : result))
      .finally(() => (counts.pending -= 1))
  } as never)
  await act().finally(() => spy.mockRestore())
  return { trips: [...connections.values()].reduce((sum, { trips }) => sum + trips, 0), bytes }
}

const countRoundTrips = async (act: () => Promise<unknown>) => (await measureTraffic(act)).trips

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

const ITEMS = `module items;
key item("item", id: string): {price: int, tags: [string]?, text: string?};`
const BY_PRICE = `${ITEMS} unique index i of item(price);
export program first(count: int) { return [k for k, _ in scan i() limit count]; }`
const items = (count: number, more = {}) =>
  Array.from({ length: count }, (_, price) => [`item/${10_000 + price}`, { price, ...more }] as const)

it('a scan passes expired records in few round trips', async () => {
  await using db = await connectPostgres(server.url(), { schema: 'expired' })
  await db.modules.deploy(BY_PRICE)
  await db.load(items(1_001))
  // The sweeper does not search for times before 1970.
  server.query("UPDATE expired.entries SET expires = -1 WHERE key BETWEEN 'item/' AND 'item/10999'")
  const { trips, bytes } = await measureTraffic(async () => {
    expect((await db.call('items.first', { count: 1 })).value).toEqual(['item/11000'])
  })
  expect(trips).toBeLessThan(25)
  expect(bytes).toBeGreaterThan(20_000)
})

it('a scan fetches little more than the large records that fit into its budget', async () => {
  await using db = await connectPostgres(server.url(), { schema: 'large', noteWarnings: false })
  await db.modules.deploy(BY_PRICE)
  await db.load(items(64, { text: 'x'.repeat(900_000) }))
  expect((await db.call('items.first', { count: 6 })).value).toEqual(items(6).map(([key]) => key))
  const scanAll = () => expect(db.call('items.first', { count: 64 })).rejects.toMatchObject({ subject: 'costMax' })
  expect((await measureTraffic(scanAll)).bytes).toBeLessThan(32 * 900_000)
})

it.each([
  ['small records', 'price', items(3_000)],
  ['large records', 'price', items(150, { text: 'x'.repeat(100_000) })],
  ['long lists', 'tags', items(20, { tags: tags(500) })],
])('building, comparing and removing an index of %s reads each row only a few times', async (name, column, records) => {
  const schema = name.replace(' ', '_')
  await using db = await connectPostgres(server.url(), { schema })
  await db.load(records)
  const source = `${ITEMS} index i of item(${column});`
  const build = await measureTraffic(() => db.modules.deploy(source, { force: true }))
  const total = (term: string) => Number(server.query(`SELECT sum(${term}) FROM ${schema}.entries`))
  const rows = total('1')
  const stored = total('length(key) + length(value)')
  const compare = await measureTraffic(async () =>
    expect((await db.modules.verify(source)).indexes).toMatchObject([{ faults: 0 }]),
  )
  await db.modules.remove('items')
  const remove = await measureTraffic(() => db.modules.removeIndex('i'))
  for (const [{ trips, bytes }, passes] of [
    [build, 1],
    [compare, 3],
    [remove, 1],
  ] as const) {
    expect(bytes).toBeLessThan(passes * 2.5 * stored)
    // A step takes four round trips, and handles at least 64 rows or 512 KiB.
    expect(trips).toBeLessThan(passes * (30 + rows / 16 + stored / 100_000))
  }
})

it('a build fetches the holders of many duplicates together', async () => {
  await using db = await connectPostgres(server.url(), { schema: 'twins' })
  await db.load(items(128).map(([key, { price }]) => [key, { price: price % 64 }]))
  const deploy = () => expect(db.modules.deploy(BY_PRICE, { force: true })).rejects.toThrow('have the same value')
  expect(await countRoundTrips(deploy)).toBeLessThan(50)
})

it('verify finds and repairs the outdated entries of a list', async () => {
  await using db = await connectPostgres(server.url(), { schema: 'outdated' })
  const source = `${ITEMS} index i of item(tags);`
  await db.modules.deploy(source)
  await db.load([...items(30, { tags: ['a', 'b'] }), ['item/other', { price: 0, tags: ['a', 'c'] }]])
  server.query(`SET search_path = outdated; DELETE FROM entries WHERE key = 'item/10003';
    UPDATE entries SET value = (SELECT value FROM entries WHERE key = 'item/other') WHERE key = 'item/10007'`)
  const verify = async (rebuild?: string) => (await db.modules.verify(source, { rebuild })).indexes?.[0]
  expect(await verify()).toMatchObject({ entries: 62, faults: 4 })
  expect(await verify('i')).toMatchObject({ faults: 0, repaired: 4 })
  expect(await verify()).toMatchObject({ entries: 60, faults: 0 })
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

it('the first index locks out a server that is too old but cannot be recognized, as behind a pooler', async () => {
  const [address = ''] = await freeAddresses(1)
  server.query('CREATE DATABASE pooled')
  const store = `${server.url('pooled')}&application_name=pooler`
  await using old = new ProcessCluster([address], () => ({ prefix: [], options: [], store }))
  old.start(address, { server: unpackTooOldServer(old.directory) })
  await using outdated = await connect({ servers: address })
  await outdated.put('user/o/a', user('a'), PATIENT)
  await using db = await connectPostgres(server.url('pooled'))
  await db.modules.deploy(SHOP)
  await expect(outdated.put('user/o/twin', user('a'))).rejects.toThrow('now contains a different store')
  expect(await db.has('user/o/twin')).toBe(false)
})

it('counters cost an update one more round trip, and an insert none', async () => {
  await using db = await connectPostgres(server.url(), { schema: 'counted' })
  await db.load(tasks(200))
  await db.modules.deploy(TALLY)
  await db.call('tally.summary')
  expect(await countRoundTrips(() => db.put('task/new', { labels: tags(20), points: 1 }))).toBe(2)
  expect(await countRoundTrips(() => db.put('task/new', { labels: ['other'], points: 2 }))).toBe(3)
  expect(await countRoundTrips(() => db.call('tally.summary'))).toBe(3)
})
