import { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { decodeSession } from '../../node/store/index.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { openStore } from './open-store.ts'

let server: PostgresServer
beforeAll(async () => {
  server = await PostgresServer.start()
})
afterAll(() => server.stop())

describe('on a distributed database, a busy client', () => {
  const READ_LARGE = 'put "n" (get "n" ?? 0) + 1; return len(get "large");'

  async function openLarge(schema: string) {
    const { db } = await openStore({ url: server.url(), schema, engine: 'other' })
    await db.put('large', 'x'.repeat(60_000))
    return db
  }

  test('moves to a new session before the versions of its row grow large, and each call runs once', async () => {
    const db = await openLarge('busy')
    server.query(`SET search_path = busy; CREATE TABLE versions (id bytea, bytes int);
      CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN INSERT INTO busy.versions VALUES (NEW.id, length(NEW.record)); RETURN NULL; END';
      CREATE TRIGGER note AFTER INSERT OR UPDATE ON sessions FOR EACH ROW EXECUTE FUNCTION note()`)
    for (let round = 0; round < 40; round += 1) await Promise.all(Array.from({ length: 16 }, () => db.run(READ_LARGE)))
    expect(await db.get('n')).toBe(640)
    const largest = server.query('SELECT max(sum) FROM (SELECT sum(bytes) FROM busy.versions GROUP BY id) AS sums')
    expect(Number(largest)).toBeLessThan(20 * 2 ** 20)
  })

  test('gets the recorded results of the batch that retired its session, if that commit is not confirmed', async () => {
    const db = await openLarge('cut')
    const query = Client.prototype.query as (sent: unknown) => Promise<unknown>
    let isRetiring = false
    let cuts = 0
    const spy = vi.spyOn(Client.prototype, 'query').mockImplementation(async function (this: Client, sent: unknown) {
      const { text, values } = sent as { text?: string; values?: Uint8Array[][] }
      if (text?.includes('sessions (id, record, changed) SELECT unnest'))
        isRetiring = values?.[1]?.some((record) => decodeSession(record).acked > 1e9) === true
      const isCut = isRetiring && text === 'COMMIT'
      const result = await query.call(this, sent)
      if (!isCut) return result
      isRetiring = false
      cuts += 1
      throw new Error('the connection was reset')
    })
    onTestFinished(() => spy.mockRestore())
    // A slow CPU splits a round into several batches. Each of them rewrites the row, so the session is retired sooner.
    const round = () => Promise.all(Array.from({ length: 16 }, () => db.run(READ_LARGE)))
    let calls = 0
    while (cuts === 0 && calls < 320) calls += (await round()).length
    calls += (await round()).length
    expect([cuts, await db.get('n')]).toEqual([1, calls])
  })
})
