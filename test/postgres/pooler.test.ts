import { Client } from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { connectPostgres } from '../../client/postgres.ts'
import { withPoolerOf } from '../support/pooler.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { openStore } from './open-store.ts'

let server: PostgresServer

beforeAll(async () => {
  server = await PostgresServer.start()
})

afterAll(async () => {
  await server.stop()
})

const withPooler = (mode: string, use: (url: string) => Promise<void>, more = {}) =>
  withPoolerOf(server, mode, use, more)

test('PgBouncer is supported in session pooling mode', () =>
  withPooler('session', async (url) => {
    await using db = await connectPostgres(url)
    await using other = await connectPostgres(url)
    await Promise.all([db, other].map((each) => each.run('put "n" (get "n" ?? 0) + 1;')))
    expect(await db.get('n')).toBe(2)
  }))

test.each(['transaction', 'statement'])('PgBouncer is rejected in %s pooling mode', (mode) =>
  withPooler(mode, async (url) => {
    await expect(connectPostgres(url, { timeoutMs: 300_000 })).rejects.toMatchObject({
      code: 'invalid_argument',
      message: expect.stringMatching(/ shares its connections between clients\. Set its pool_mode to session\.$/),
    })
  }),
)

test('PgBouncer is also checked in front of a distributed database', async () => {
  const open = (url: string) => openStore({ url, schema: 'distributed', engine: 'other' })
  await withPooler('transaction', (url) => expect(open(url)).rejects.toThrow(/Set its pool_mode to session/))
  await withPooler('session', async (url) => {
    await using db = (await open(url)).db
    expect(await db.change('n', () => 1)).toBe(1)
  })
})

/** Runs `statement` in `count` clients, which are all connected until the last one has finished. */
async function runInClients(url: string, statement: string, count = 1): Promise<void> {
  const clients = Array.from({ length: count }, () => new Client(url))
  await Promise.all(clients.map((client) => client.connect().then(() => client.query(statement))))
  if (statement === 'BEGIN') await Promise.all(clients.map((client) => client.query('COMMIT')))
  await Promise.all(clients.map((client) => client.end()))
}

const ROTATING = { server_round_robin: 1 }

test.each([2, 5])('PgBouncer is rejected if it rotates %i connections', (count) =>
  withPooler(
    'transaction',
    async (url) => {
      await runInClients(url, 'BEGIN', count)
      await expect(connectPostgres(url)).rejects.toMatchObject({
        code: 'invalid_argument',
        message: expect.stringContaining('pool_mode'),
      })
    },
    ROTATING,
  ),
)

test('requests name the remedy if PgBouncer begins to share connections later', () =>
  withPooler(
    'session',
    async (url) => {
      await using db = await connectPostgres(url)
      await db.put('k', 0)
      await runInClients(url.replace(/postgres$/, 'pgbouncer'), "SET pool_mode = 'transaction'")
      await runInClients(url, 'BEGIN', 5)
      const write = async () => {
        for (let count = 0; count < 20; count += 1) await db.put('k', count)
      }
      await expect(write()).rejects.toThrow('Set its pool_mode to session')
    },
    ROTATING,
  ))
