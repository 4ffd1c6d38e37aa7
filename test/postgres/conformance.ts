import { randomBytes } from 'node:crypto'
import { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectSession } from '../../client/connect.ts'
import { openOwned } from '../../client/in-process/channel.ts'
import type { Database } from '../../client/index.ts'
import { dialEngine } from '../../client/postgres-engine.ts'
import { encodeProgram } from '../../client/program/program.ts'
import type { Session } from '../../client/session/session.ts'
import { Connector } from '../../node/postgres/connector.ts'
import { detectEngine, dialectOf } from '../../node/postgres/dialect.ts'
import { type EngineOptions, PostgresEngine } from '../../node/postgres/index.ts'
import { REVISIONS_PER_TRANSACTION } from '../../node/postgres/statements.ts'
import { BackupPiece } from '../../proto/gen/decree/v1/store.ts'
import { checkOnSession } from '../conformance/check-on-session.ts'
import { readCases } from '../conformance/read-cases.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { rounds } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'

/**
 * True under `npm run test:database`, which tests the database specified by `DECREE_STORE`. Other test runs start their
 * own PostgreSQL server.
 */
const isUsersDatabase = process.env.MODE === 'database'

const TARGETS: readonly (readonly [name: string, options: Partial<EngineOptions>])[] = isUsersDatabase
  ? [['the database in DECREE_STORE', {}]]
  : [
      // Revisions normally have gaps, because each PostgreSQL transaction reserves a block of them. With a block size
      // of 1 and a private server, the tests can expect consecutive revisions.
      ['PostgreSQL', { revisions: 1, batchMax: 1 }],
      ['PostgreSQL, with the statements for distributed databases', { engine: 'yugabyte' }],
    ]

let server: PostgresServer | undefined
let url = process.env.DECREE_STORE ?? ''
if (isUsersDatabase && url === '')
  throw new Error('Set DECREE_STORE to a URL such as postgres://user@host:5432/database.')

beforeAll(async () => {
  if (isUsersDatabase) return
  server = await PostgresServer.start('autovacuum = off\nfsync = off')
  url = server.url()
})
afterAll(() => server?.stop())

/** Runs a statement on a separate connection. */
async function query(sql: string) {
  const client = new Client(url)
  await client.connect()
  return (await client.query(sql).finally(() => client.end())).rows
}

/**
 * Creates a schema that is dropped when the enclosing suite finishes. Returns helpers that open the store in that
 * schema.
 */
function inNewSchema(options: Partial<EngineOptions>) {
  const schema = `decree_test_${randomBytes(8).toString('hex')}`
  const engines: PostgresEngine[] = []
  afterAll(async () => {
    await Promise.all(engines.map((engine) => engine.stop()))
    const { namespace } = dialectOf(detectEngine(String((await query('SELECT version()'))[0]?.version)))
    await query(`DROP ${namespace} IF EXISTS ${schema} CASCADE`)
  })
  return {
    schema,
    connect: async () => (await Connector.at({ ...options, url, schema })).open(),
    open: async (): Promise<PostgresEngine> => {
      const engine = await PostgresEngine.open({ ...options, url, schema })
      engines.push(engine)
      return engine
    },
  }
}

describe.each(TARGETS)('on %s,', (_, options) => {
  describe('the language:', () => {
    const { open } = inNewSchema(options)
    let session: Session
    beforeAll(async () => {
      session = await connectSession('postgres', undefined, dialEngine(await open()))
      // Open the session before the test cases run. Opening it consumes a revision, which would otherwise shift the
      // revision numbers that they expect.
      await session.execute(encodeProgram('if false { put "k" 1; }'), true)
      return () => session.close()
    })

    // For the distributed-database variant, short test runs save time by trying only every eighth case. We lose little
    // coverage, because all cases run nearly the same SQL.
    const stride = options.engine === undefined ? 1 : rounds(1, 8)
    describe.each([...readCases()])('%s:', (_, all) => {
      const cases = all.filter((_, index) => index % stride === 0)
      it.each(cases)('$title', (one) => checkOnSession(session, one, { hasGaps: options.revisions !== 1 }))
    })
  })

  /** These tests cover the SQL statements that run only when several processes share the database. */
  describe('two processes', () => {
    const { schema, open, connect } = inNewSchema({ ...options, revisions: REVISIONS_PER_TRANSACTION })
    let engine: PostgresEngine
    let both: readonly [Database, Database]
    beforeAll(async () => {
      const clientOf = (own: PostgresEngine) =>
        openOwned({ servers: 'postgres', timeoutMs: 30_000 }, dialEngine(own), () => own.stop())
      engine = await open()
      both = [await clientOf(engine), await clientOf(await open())]
      return () => Promise.all(both.map((db) => db.close()))
    })

    it('never lose an update', async () => {
      const add = async (db: Database) => {
        for (let n = 0; n < 10; n += 1) await db.run('put "n" (get "n" ?? 0) + 1;')
      }
      await Promise.all(both.map(add))
      expect(await both[0].get('n')).toBe(20)
    })

    it('avoid the write skew that snapshot isolation would allow', async () => {
      const take = 'if len(scan $round) == 0 { put ($round + str($mine)) 1; return 1; } return 0;'
      for (let n = 0; n < 10; n += 1) {
        const results = await Promise.all(both.map((db, mine) => db.run(take, { round: `round ${n}/`, mine })))
        expect(results.map(({ value }) => value).sort()).toEqual([0, 1])
      }
    })

    it('delete expired keys, and later their tombstones and old sessions', async () => {
      const connection = await connect()
      try {
        const { entries, dropTombstones, dropSessions } = connection.statements
        const stored = async () => (await connection.run(entries, [[Buffer.from('brief')]]))[0]
        await both[0].put('brief', 1, { ttlMs: 1 })
        await waitFor('the tombstone', async () => (await stored())?.value === null)
        await query(`UPDATE ${schema}.entries SET expires = 0 WHERE key = 'brief'::bytea`)
        await connection.run(dropTombstones, [100])
        await connection.run(dropSessions, [3_600_000, 3_600_000])
        expect(await stored()).toBeUndefined()
      } finally {
        await connection.close()
      }
    })

    it('both have their writes included in a backup', async () => {
      await Promise.all(both.map((db, n) => db.put(`saved ${n}`, n)))
      const keys: string[] = []
      for await (const piece of engine.backup()) keys.push(...BackupPiece.decode(piece).entries.map(({ key }) => key))
      expect(keys.filter((key) => key.startsWith('saved'))).toEqual(['saved 0', 'saved 1'])
    })
  })
})
