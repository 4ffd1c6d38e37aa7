import { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Connector } from '../../node/postgres/connector.ts'
import { decodeSession } from '../../node/store/index.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { waitFor } from '../support/wait.ts'
import { openStore } from './open-store.ts'

const NOW_MS = '(extract(epoch FROM now()) * 1000)::int8'

let server: PostgresServer
beforeAll(async () => {
  server = await PostgresServer.start()
})
afterAll(() => server.stop())

const count = (rows: string): number => Number(server.query(`SELECT count(*) FROM ${rows}`))

describe.each(['postgres', 'other'] as const)('with the statements for %s databases,', (engine) => {
  const optionsFor = (name: string) => ({ url: server.url(), schema: `${name}_${engine}`, engine })

  test('one process at a time has the right to sweep, until it stops renewing that right', async () => {
    const connection = await (await Connector.at(optionsFor('claimed'))).open()
    onTestFinished(() => connection.close())
    const won: boolean[] = []
    for (const claim of ['a 100', 'b 100', 'a 108', 'b 116', 'b 119', 'a 120', 'a 50']) {
      const [id = '', timeMs] = claim.split(' ')
      won.push((await connection.run(connection.statements.claimSweep, [Buffer.from(id), timeMs, 10])).length > 0)
    }
    // In the last step, the clock has been set back.
    expect(won).toEqual([true, false, true, false, true, false, true])
  })

  test('a process without the right to sweep leaves expired keys to the others', async () => {
    const options = optionsFor('denied')
    const { db } = await openStore(options)
    server.query(`SET search_path = ${options.schema}; CREATE SEQUENCE claims;
      CREATE FUNCTION deny() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM nextval('${options.schema}.claims'); RETURN NULL; END$$;
      CREATE TRIGGER deny BEFORE INSERT ON sessions FOR EACH ROW WHEN (NEW.id = 'w') EXECUTE FUNCTION deny()`)
    await db.put('brief', 1, { ttlMs: 1 })
    await waitFor('two claims', () => count(`${options.schema}.claims WHERE last_value > 1`) === 1)
    const live = `${options.schema}.entries WHERE value IS NOT NULL`
    expect(count(live)).toBe(1)
    server.query(`DROP TRIGGER deny ON ${options.schema}.sessions`)
    await waitFor('the sweep', () => count(live) === 0)
  })

  test('a scan deletes a large backlog of expired keys in several transactions', async () => {
    const options = optionsFor('scanned')
    const { db } = await openStore(options)
    await db.put('key/last', 1)
    // These keys expired too long ago for the running sweeper to find them.
    server.query(`INSERT INTO ${options.schema}.entries
      SELECT ('key/' || n)::bytea, '\\x1001', 0, 1, n FROM generate_series(1, 20000) AS n`)
    expect((await db.run('return scan "key/" limit 1;', {}, { timeoutMs: 50_000 })).value).toEqual([['key/last', 1]])
    const sizes = `SELECT count(*) FROM ${options.schema}.entries GROUP BY expires`
    expect(Number(server.query(`SELECT max(count) FROM (${sizes}) AS sizes`))).toBeLessThan(6_000)
  })

  test('a new process removes several pages of expired keys, old tombstones and idle sessions', async () => {
    const options = optionsFor('backlog')
    await (await (await Connector.at(options)).open()).close()
    const numbers = 'FROM generate_series(1, 2500) AS n'
    server.query(`SET search_path = ${options.schema};
      INSERT INTO entries SELECT ('key' || n)::bytea, '\\x1001', 0, 1, n ${numbers};
      INSERT INTO entries SELECT ('gone' || n)::bytea, NULL, 0, n, n ${numbers};
      INSERT INTO sessions SELECT ('x' || n)::bytea, ${NOW_MS} - 700000, '' ${numbers};
      INSERT INTO sessions VALUES ('b1', 0, ''), ('s1', 0, ''), ('s2', ${NOW_MS} - 700000, ''), ('xx', ${NOW_MS}, '')`)
    // Remove the random delay before the first cleanup.
    const random = vi.spyOn(Math, 'random').mockReturnValue(0)
    await openStore(options).finally(() => random.mockRestore())
    await waitFor('the keys', () => count(`${options.schema}.entries WHERE expires < ${NOW_MS}`) === 0)
    expect(count(`${options.schema}.entries WHERE value IS NULL`)).toBe(2_500)
    expect(server.query(`SELECT revision FROM ${options.schema}.collected`)).toBe('2500')
    const ids = `SELECT string_agg(encode(id, 'escape'), ' ' ORDER BY id) FROM ${options.schema}.sessions WHERE id NOT IN ('t', 'w')`
    await waitFor('the sessions', () => expect(server.query(ids)).toBe('b1 s2 xx') ?? true)
  })
})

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
