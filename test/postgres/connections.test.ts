import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { connectPostgres } from '../../client/postgres.ts'
import type { Connection } from '../../node/postgres/connection.ts'
import { Connector } from '../../node/postgres/connector.ts'
import { failureKindOf } from '../../node/postgres/failures.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { Relay } from '../support/relay.ts'
import { waitFor } from '../support/wait.ts'

let server: PostgresServer
let relay: Relay
beforeAll(async () => {
  server = await PostgresServer.start()
  relay = await Relay.open({ host: '127.0.0.1', port: server.port })
})
afterAll(async () => {
  await relay.close()
  await server.stop()
})

const url = (): string => `postgres://postgres@127.0.0.1:${relay.port}/postgres`

test('calls succeed after a network device silently drops the connection', async () => {
  await using db = await connectPostgres(url())
  await db.put('k', 1)
  expect(await db.get('k')).toBe(1)
  relay.blackhole()
  const calls = [db.run('put "k" (get "k") + 1;'), db.get('k')]
  await expect(Promise.all(calls)).resolves.toHaveLength(2)
  expect(await db.get('k')).toBe(2)
})

describe('a transaction that was rolled back by a conflict', () => {
  let connection: Connection
  beforeAll(async () => {
    connection = await (await Connector.at({ url: server.url() })).open()
  })
  afterAll(() => connection.close())

  test('reports the conflict from the failed statement and from every later one', async () => {
    const ended = await Promise.allSettled([
      connection.run('BEGIN'),
      connection.run(`DO $$ BEGIN RAISE EXCEPTION 'in the way' USING ERRCODE = '40001'; END $$`),
      connection.run('SELECT 1'),
      connection.commit(),
    ])
    const faults = ended.map((one) => (one.status === 'rejected' ? failureKindOf(one.reason) : null))
    expect(faults).toEqual([null, 'conflict', 'conflict', 'conflict'])
    await expect(connection.run('SELECT 1')).resolves.toHaveLength(1)
  })
})

test('a watch reports writes made after it was created, even before its first read', async () => {
  for (let round = 0; round < 3; round += 1) {
    await using db = await connectPostgres(url(), { schema: `round ${round}` })
    const watch = db.watch('k')
    await db.put('k', round)
    for await (const { changes, reset } of watch) {
      expect({ changes, reset }).toMatchObject({ changes: [{ key: 'k', value: round }], reset: false })
      break
    }
  }
})

test('reads and watches follow a database that moves to another server', async () => {
  await using target = await PostgresServer.start()
  await using db = await connectPostgres(url())
  await db.put('stock', 100)
  const seen = new Map<string, unknown>()
  const watching = (async () => {
    for await (const { changes } of db.watch('')) {
      for (const { key, value } of changes) seen.set(key, value)
      if (seen.has('new')) return
    }
  })()
  // The watch must survive the move to another server even if the revision has advanced far beyond the last write.
  // Revisions are derived from PostgreSQL transaction ids, so we advance the revision by running empty transactions.
  const { revision } = await db.put('old', true)
  await waitFor('the watch', () => seen.has('old'))
  server.query('DO $$ BEGIN FOR n IN 1..2000 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$')
  await waitFor('the next revisions', async () => {
    const read = await db.run('return 1;')
    return read.status === 'committed' && read.revision > revision + 2_000_000n
  })

  server.query('ALTER SYSTEM SET default_transaction_read_only = on')
  server.query('SELECT pg_reload_conf()')
  // Retry until a write is rejected, because PostgreSQL's backends do not all reload the setting at the same time.
  await waitFor('a refused write', async () => {
    const error = await db.put('stock', 100).then(
      () => null,
      (thrown: unknown) => thrown,
    )
    if (error !== null)
      expect(error).toMatchObject({ message: expect.stringMatching(/(no longer accepts|does not accept) writes/) })
    return error !== null
  })
  expect(await db.get('stock')).toBe(100)
  target.query(server.dump())
  await using other = await connectPostgres(target.url())
  await other.put('stock', 7)
  // Point the relay at the new server, while the old server is still up and responding.
  relay.setTarget({ host: '127.0.0.1', port: target.port })
  expect(await db.get('stock')).toBe(7)
  await waitFor('the watch', () => seen.get('stock') === 7)
  await db.put('new', true)
  await watching
}, 60_000)

test.each([
  ['drops the tables', '', ['--clean']],
  ['follows a truncation', 'TRUNCATE meta, entries, sessions, collected;', ['--data-only']],
])('an open connection notices a restore that %s', async (_, before, options) => {
  await using database = await PostgresServer.start()
  await using db = await connectPostgres(database.url())
  await db.put('stock', 1)
  const dump = database.dump('--schema', 'decree', ...options)
  await db.put('stock', 2)
  const watch = db.watch('stock', { after: 0 })[Symbol.asyncIterator]()
  await watch.next()
  database.query(`BEGIN; SET LOCAL search_path = decree; ${before} ${dump}; COMMIT`)
  await db.put('stockroom', 3)
  expect((await watch.next()).value).toMatchObject({
    reset: true,
    changes: expect.arrayContaining([expect.objectContaining({ value: 1 })]),
  })
})
