import { randomBytes } from 'node:crypto'
import { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectSession } from '../../client/connect.ts'
import { dialEngine } from '../../client/in-process/postgres-engine.ts'
import type { Database } from '../../client/index.ts'
import { LOCK } from '../../client/lock/programs.ts'
import { encodeProgram } from '../../client/program/program.ts'
import type { Session } from '../../client/session/session.ts'
import { Connector } from '../../node/postgres/connector.ts'
import { detectEngine, dialectOf } from '../../node/postgres/dialect.ts'
import { type EngineOptions, PostgresEngine } from '../../node/postgres/index.ts'
import { REVISIONS_PER_TRANSACTION } from '../../node/postgres/statements.ts'
import { BackupPiece } from '../../proto/gen/decree/v1/store.ts'
import { checkOnSession } from '../conformance/check-on-session.ts'
import { readCases } from '../conformance/read-cases.ts'
import { expireBehindBacklog } from '../support/expiry-backlog.ts'
import { PATIENT } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'
import { clientOf } from './open-store.ts'

/** Runs a statement on a separate connection. */
async function query(url: string, sql: string) {
  const client = new Client(url)
  await client.connect()
  return (await client.query(sql).finally(() => client.end())).rows
}

/**
 * Creates a schema that is dropped when the enclosing suite finishes. Returns helpers that open the store in that
 * schema.
 */
function inNewSchema(urlOf: (process: number) => string, options: Partial<EngineOptions>) {
  const schema = `decree_test_${randomBytes(8).toString('hex')}`
  const engines: PostgresEngine[] = []
  afterAll(async () => {
    await Promise.all(engines.map((engine) => engine.stop()))
    const { namespace } = dialectOf(detectEngine(String((await query(urlOf(0), 'SELECT version()'))[0]?.version)))
    await query(urlOf(0), `DROP ${namespace} IF EXISTS ${schema} CASCADE`)
  })
  return {
    schema,
    connect: async () => (await Connector.at({ ...options, url: urlOf(engines.length), schema })).open(),
    open: async (): Promise<PostgresEngine> => {
      const engine = await PostgresEngine.open({ ...options, url: urlOf(engines.length), schema })
      engines.push(engine)
      return engine
    },
  }
}

/**
 * Defines the tests that every database must pass. `urlOf` returns the URL for the first or second process. A `stride`
 * of n runs every nth case of the language, which loses little because all cases run nearly the same SQL.
 */
export function describeConformance(
  urlOf: (process: number) => string,
  options: Partial<EngineOptions>,
  stride: number,
): void {
  describe('the language:', () => {
    const { open } = inNewSchema(urlOf, options)
    let session: Session
    beforeAll(async () => {
      session = await connectSession('postgres', undefined, dialEngine(await open()))
      // Open the session before the test cases run. Opening it consumes a revision, which would otherwise shift the
      // revision numbers that they expect.
      await session.execute(encodeProgram('if false { put "k" 1; }'), true)
      return () => session.close()
    })

    describe.each([...readCases()])('%s:', (_, all) => {
      const cases = all.filter((_, index) => index % stride === 0)
      it.each(cases)('$title', (one) => checkOnSession(session, one, { hasGaps: options.revisions !== 1 }))
    })
  })

  /** These tests cover the SQL statements that run only when several processes share the database. */
  describe('two processes', () => {
    const { schema, open, connect } = inNewSchema(urlOf, { ...options, revisions: REVISIONS_PER_TRANSACTION })
    let engine: PostgresEngine
    let both: readonly [Database, Database]
    beforeAll(async () => {
      engine = await open()
      both = [await clientOf(engine, 30_000), await clientOf(await open(), 30_000)]
      return () => Promise.all(both.map((db) => db.close()))
    })

    it('never lose an update', async () => {
      const add = async (db: Database) => {
        for (let n = 0; n < 10; n += 1) await db.run('put "n" (get "n" ?? 0) + 1;', {}, PATIENT)
      }
      await Promise.all(both.map(add))
      expect(await both[0].get('n')).toBe(20)
    })

    it('avoid the write skew that snapshot isolation would allow', async () => {
      const take = 'if len(scan $round) == 0 { put ($round + str($mine)) 1; return 1; } return 0;'
      for (let n = 0; n < 10; n += 1) {
        const results = await Promise.all(both.map((db, mine) => db.run(take, { round: `round ${n}/`, mine }, PATIENT)))
        expect(results.map(({ value }) => value).sort()).toEqual([0, 1])
      }
    })

    it('deliver several pages of changes to a resumed watch, each change once', async () => {
      const { revision } = await both[0].put('page/start', 0, PATIENT)
      const fill = 'for n in range(600) { put ("page/" + str($from + n)) n; }'
      await Promise.all(both.map((db, n) => db.run(fill, { from: 600 * n }, PATIENT)))
      await both[1].delete('page/start', PATIENT)
      for await (const { changes, reset } of both[1].watch('page/', { after: revision })) {
        const keys = new Set(changes.map(({ key }) => key))
        expect([reset, changes.length, keys.size]).toEqual([false, 1_201, 1_201])
        break
      }
    })

    it('retry a transact whose scan the other process has outdated', async () => {
      await both[0].put('scanned/1', 0, PATIENT)
      let attempts = 0
      await both[0].transact(async (tx) => {
        for await (const { value } of tx.scan('scanned/')) tx.put('total', value)
        if (attempts++ === 0) await both[1].put('scanned/1', 10, PATIENT)
      }, PATIENT)
      expect(await both[1].get('total')).toBe(10)
    })

    it('hand over the leadership of an election', async () => {
      const first = await both[0].elect('e', 'first')
      const second = both[1].elect('e', 'second')
      for await (const leader of both[0].leader('e')) {
        if (leader?.value === 'first') await first.release()
        if (leader?.value === 'second') break
      }
      await using held = await second
      expect(held.token).toBeGreaterThan(first.token)
    })

    it('never both get a free lock, and get increasing tokens', async () => {
      for (let round = 0; round < 5; round += 1) {
        const parameters = { name: `raced ${round}`, owner: '', ms: 600_000 }
        const results = await Promise.all(
          both.map((db) => db.run<{ token: number; ahead: string[] }>(LOCK, parameters, PATIENT)),
        )
        const places = results.map(({ value }) => value).sort((a, b) => a.token - b.token)
        expect(places.map(({ ahead }) => ahead.length)).toEqual([0, 1])
      }
    })

    it('delete expired keys, and later their tombstones and old sessions', async () => {
      const connection = await connect()
      try {
        const { entries, sessionTimes, dropSessions } = connection.statements
        const stored = async () => (await connection.run(entries, [[Buffer.from('brief')]]))[0]
        await both[0].put('brief', 1, { ttlMs: 1 })
        await waitFor('the tombstone', async () => (await stored())?.value === null)
        const nowMs = await connection.ordering.sampleHorizon()
        await query(urlOf(0), `UPDATE ${schema}.entries SET expires = ${nowMs} WHERE key = 'brief'::bytea`)
        await waitFor('the tombstone to be dropped', async () => (await stored()) === undefined)
        await query(urlOf(0), `INSERT INTO ${schema}.sessions VALUES ('x1', ${nowMs - 1}, ''), ('x2', ${nowMs}, '')`)
        await connection.run(dropSessions, [[Buffer.from('x1'), Buffer.from('x2')], nowMs])
        expect(await connection.run(sessionTimes, [Buffer.from('x'), 2])).toMatchObject([{ id: Buffer.from('x2') }])
      } finally {
        await connection.close()
      }
    })

    it('never see an expired key that waits behind a backlog', async () => {
      await expireBehindBacklog(both[0], 3, 'put "code" 1 ttl ms; put "codes/1" 1 ttl ms; put "cache/last" 1;')
      expect(await both[1].get('code', PATIENT)).toBe(null)
      expect(await both[1].count('codes/', PATIENT)).toBe(0)
      expect((await both[1].run('return scan "cache/" limit 1;', {}, PATIENT)).value).toEqual([['cache/last', 1]])
    })

    it('both have their writes included in a backup', async () => {
      await Promise.all(both.map((db, n) => db.put(`saved ${n}`, n)))
      const keys: string[] = []
      for await (const piece of engine.backup()) keys.push(...BackupPiece.decode(piece).entries.map(({ key }) => key))
      expect(keys.filter((key) => key.startsWith('saved'))).toEqual(['saved 0', 'saved 1'])
    })
  })
}
