import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Connector } from '../../node/postgres/connector.ts'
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
    const { db, engine } = await openStore(options)
    server.query(`SET search_path = ${options.schema}; CREATE SEQUENCE claims;
      CREATE FUNCTION deny() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM nextval('${options.schema}.claims'); RETURN NULL; END$$;
      CREATE TRIGGER deny BEFORE INSERT ON sessions FOR EACH ROW WHEN (NEW.id = 'w') EXECUTE FUNCTION deny()`)
    await db.put('brief', 1, { ttlMs: 1 })
    await waitFor('two claims', () => count(`${options.schema}.claims WHERE last_value > 1`) === 1)
    const live = `${options.schema}.entries WHERE value IS NOT NULL`
    expect(count(live)).toBe(1)
    const lagMs = async () => (await engine.status()).held.expiryLagMs
    expect(await lagMs()).toBeGreaterThan(0)
    server.query(`DROP TRIGGER deny ON ${options.schema}.sessions`)
    await waitFor('the sweep', async () => count(live) === 0 && (await lagMs()) === 0)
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
