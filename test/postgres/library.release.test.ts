import { Client } from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { restoreBackup } from '../../client/admin/backup/restore.ts'
import { createBulkRequester } from '../../client/admin/prefix/programs.ts'
import { writeOwned } from '../../client/admin/prefix/writes.ts'
import { connectSession } from '../../client/connect.ts'
import { dialEngine } from '../../client/in-process/postgres-engine.ts'
import { type Database, DecreeError, type Lock, type Transaction } from '../../client/index.ts'
import { startCluster } from '../../client/local.ts'
import { connectPostgres, type PostgresOptions } from '../../client/postgres.ts'
import { programOf } from '../../client/program/requests.ts'
import { encodeValue } from '../../client/value.ts'
import type { Engine } from '../../node/postgres/dialect.ts'
import { type EngineOptions, PostgresEngine } from '../../node/postgres/index.ts'
import { REVISIONS_PER_TRANSACTION, statementsFor } from '../../node/postgres/statements.ts'
import { BackupPiece, type RestoreRequest } from '../../proto/gen/decree/v1/store.ts'
import { PATIENT } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { waitFor } from '../support/wait.ts'
import { clientOf } from './open-store.ts'

let server: PostgresServer
let schemas = 0
const open: Database[] = []

beforeAll(async () => {
  server = await PostgresServer.start()
})
afterAll(() => server.stop())
afterEach(async () => {
  await Promise.all(open.splice(0).map((db) => db.close()))
})

/** Creates a new store and opens `count` connections to it. */
async function connections(count: number): Promise<Database[]> {
  schemas += 1
  return Promise.all(Array.from({ length: count }, () => connection({ schema: `store ${schemas}` })))
}

async function connection(options: PostgresOptions): Promise<Database> {
  const db = await connectPostgres(server.url(), options)
  open.push(db)
  return db
}

describe('a store in PostgreSQL', () => {
  test('finishes many expensive programs that compute their keys', async () => {
    const [db] = await connections(1)
    const text = 'sum = 0; for i in range(20000) { sum += i; } put ("k" + str(sum + $i)) 1;'
    await Promise.all(Array.from({ length: 40 }, (_, i) => db!.run(text, { i }, { timeoutMs: 50_000 })))
    expect((await db!.run('return len(scan "k");')).value).toBe(40)
  })

  test('returns the same results as a cluster', async () => {
    const value = { list: [1, 2.5, null], bytes: new Uint8Array([0, 255]), big: 2n ** 62n }
    const resultsOn = async (db: Database) => {
      const { revision } = await db.put('a', value, PATIENT)
      // Each engine has its own way of numbering revisions and requests.
      const run = (text: string, parameters = {}) =>
        db.run(text, parameters, PATIENT).then(
          (result) => ({ ...result, revision: undefined }),
          (thrown: unknown) => {
            const { code, message, outcome, position, retryable } = DecreeError.from(thrown)
            return { code, message, outcome, position, retryable }
          },
        )
      return {
        get: await db.get('a'),
        created: await run('return [exists "a", version "a", revision "a" == $revision];', { revision }),
        aborted: await run('put "a" 1; abort "no";'),
        failed: await run('put "a" 1; put "b" 1 / 0;'),
        invalid: await run('get ;'),
        overwritten: await run('get "a"; get "none"; put "a" 2;'),
        version: await run('return version "a";'),
        change: await db.change('n', (n) => Number(n ?? 0) + 1),
        getMany: [...(await db.getMany(['n', 'none']))],
        scan: await run('return scan "" reverse;'),
        touch: [await db.touch('n', 60_000), await db.touch('none', 60_000)],
        delete: [await db.has('n'), (await db.delete('n')).existed, await db.has('n')],
      }
    }
    await using cluster = await startCluster(PATIENT)
    const expected = await resultsOn(await cluster.connect())
    expect(expected).toMatchObject({
      get: value,
      created: { value: [true, 0, true] },
      aborted: { status: 'aborted', value: 'no' },
      failed: { code: 'division_by_zero' },
      invalid: { code: 'syntax_error' },
      overwritten: { status: 'committed' },
      version: { value: 1 },
      scan: { status: 'committed' },
    })
    const [db] = await connections(1)
    expect(await resultsOn(db!)).toEqual(expected)
  })

  test('loads, scans and rewrites the most deeply nested values', async () => {
    const [db] = await connections(1)
    const deep = JSON.parse(`${'['.repeat(31)}1${']'.repeat(31)}`)
    await db!.load(Object.entries({ 'k/a': 1, 'k/deep': deep, 'k/z': 2 }))
    await db!.transact(async (tx) => {
      for await (const { key, value } of tx.scan('k/')) tx.put(`copy/${key}`, value)
    })
    expect([...(await db!.getMany(['copy/k/a', 'copy/k/deep', 'copy/k/z'])).values()]).toEqual([1, deep, 2])
  })

  test('loads and scans several pages of entries in key order', async () => {
    const [db] = await connections(1)
    const keys = Array.from({ length: 3_000 }, (_, n) => `k/${n}/\u{10ffff}`)
    await db!.load(keys.map((key, n) => [key, n]))
    await db!.load([
      ['k', 0],
      ['l', 0],
    ])
    const found: string[] = []
    for await (const { key } of db!.scan('k/')) found.push(key)
    expect(found).toEqual(keys.toSorted())
    const counted = await db!.run('n = 0; for k, v in scan "k/" limit 1000 { n = n + 1; } return n;')
    expect(counted.value).toBe(1_000)
    const { value } = await db!.run<[string, number][]>('return scan "k/" from "2" to "3" reverse;')
    const inRange = keys.filter((key) => key.startsWith('k/2'))
    expect(value.map(([key]) => key)).toEqual(inRange.toSorted().reverse())
  })

  test('reads each page of a scan or count in one round trip', async () => {
    const [db] = await connections(1)
    await db!.load(Array.from({ length: 1_200 }, (_, n) => [`k/${n}`, n]))
    const spy = vi.spyOn(Client.prototype, 'query')
    onTestFinished(() => spy.mockRestore())
    expect(await db!.count('k/')).toBe(1_200)
    expect(spy.mock.calls.filter(([sent]) => JSON.stringify(sent).includes('AS summed'))).toHaveLength(3)
  })

  test('serializes concurrent calls from several connections, including calls on the same key', async () => {
    const all = await connections(3)
    const add = 'put "n" (get "n" ?? 0) + 1; put $own (get $own ?? 0) + 1;'
    const calls = all.flatMap((db, index) =>
      Array.from({ length: 100 }, () => db.run(add, { own: `own ${index}` }, { timeoutMs: 30_000 })),
    )
    const results = await Promise.all(calls)
    expect(new Set(results.map(({ reads }) => reads.get('n') ?? 0)).size).toBe(300)
    expect(await all[0]!.get('n')).toBe(300)
    expect(await all[0]!.get('own 2')).toBe(100)
  })

  test('prevents the write skew that snapshot isolation would allow', async () => {
    const all = await connections(2)
    // Try to provoke write skew. Both transactions check that the two accounts hold 100 in total, and then each
    // withdraws 100 from a different account.
    const take = 'if (get "a" ?? 50) + (get "b" ?? 50) >= 100 { put $mine -50; return 1; } return 0;'
    for (let round = 0; round < 50; round += 1) {
      const ended = await Promise.all([all[0]!.run(take, { mine: 'a' }), all[1]!.run(take, { mine: 'b' })])
      expect(Number(ended[0].value) + Number(ended[1].value), `round ${round}`).toBe(1)
      await all[0]!.run('delete "a"; delete "b";')
    }
  })

  test('rejects owned keys with an error that a prefix restore recognizes', async () => {
    const engine = await PostgresEngine.open({ url: server.url(), schema: 'without owners' })
    const session = await connectSession('postgres:1', undefined, dialEngine(engine))
    onTestFinished(() => {
      session.close()
      return engine.stop()
    })
    const { request } = createBulkRequester(session)
    await request(programOf('put "owner" 1;', {}))
    const writes = [{ key: 'k', value: encodeValue(1, ''), revision: 0n, expiresMs: 0, owner: 'owner' }]
    expect(await writeOwned(request, writes, false)).toEqual({ written: 0, blocked: writes, rejected: [] })
  })

  test('expires keys', async () => {
    const [db, other] = await connections(2)
    await db!.run('put "k" 1 ttl 600000;')
    expect(await other!.get('k')).toBe(1)
    for await (const { changes, reset } of other!.watch('k', { after: 0n })) {
      // Shorten the TTL only after the watch has started.
      if (reset) await db!.touch('k', 50)
      if (changes[0]?.value === null) break
    }
    expect(await db!.get('k')).toBe(null)
    expect((await db!.run('put "k" 2; return version "k";')).value).toBe(0)
  })

  test('notifies watches of every change, whichever connection made it', async () => {
    const [db, other] = await connections(2)
    await db!.put('first', 0)
    const batches = other!.watch('', { after: 0n })[Symbol.asyncIterator]()
    expect((await batches.next()).value).toMatchObject({ reset: true, changes: [{ key: 'first' }] })
    // A watch may merge concurrent transactions, so wait for each change before making the next one.
    for (const writer of [db!, other!]) {
      for (const value of [1, 2, 2, null]) {
        const { revision } = await (value === null ? writer.delete('k') : writer.put('k', value))
        expect((await batches.next()).value).toMatchObject({ reset: false, changes: [{ key: 'k', value, revision }] })
      }
    }
    await batches.return?.()
  })

  test('brings a watch up to date if keys change while it lists several pages of entries', async () => {
    const [db, other] = await connections(2)
    await db!.load(Array.from({ length: 2_500 }, (_, n) => [`old ${n}`, n]))
    const state = new Map<string, unknown>()
    const watch = other!.watch('', { after: 0n })
    const done = (async () => {
      for await (const { changes, reset } of watch) {
        if (reset) state.clear()
        for (const { key, value } of changes) value === null ? state.delete(key) : state.set(key, value)
        if (state.get('last') === true) return
      }
    })()
    const writes = Array.from({ length: 300 }, (_, n) =>
      (n % 2 === 0 ? db! : other!).run('put $k $n; delete $old;', { k: `new ${n % 50}`, n, old: `old ${n}` }),
    )
    await Promise.all(writes)
    await db!.put('last', true)
    await done
    const entries = new Map<string, unknown>()
    for await (const { key, value } of db!.scan('')) entries.set(key, value)
    expect(entries.size).toBe(2_500 - 300 + 50 + 1)
    expect(new Map([...state].toSorted())).toEqual(new Map([...entries].toSorted()))
  })

  test('keeps working while another application has a long-running transaction', async () => {
    const [db, other] = await connections(2)
    const stranger = new Client(server.url('template1'))
    await stranger.connect()
    try {
      await stranger.query('BEGIN ISOLATION LEVEL SERIALIZABLE')
      await stranger.query('SELECT pg_current_xact_id()')
      const { revision } = await db!.put('k', 0)
      // The store's revision must advance despite the open transaction. Wait until it does, so that the watch below
      // starts after the `put` above.
      await waitFor('the revision', async () => {
        const read = await other!.run('return 1;')
        return read.status === 'committed' && read.revision > revision
      })
      const delivered: unknown[] = []
      const following = (async () => {
        for await (const { changes } of other!.watch('k')) {
          delivered.push(...changes.map(({ value }) => value))
          if (delivered.at(-1) === 2) return
        }
      })()
      await waitFor('the watch', async () => (await db!.put('k', 1)) && delivered.includes(1))
      await db!.load(Array.from({ length: 2_500 }, (_, n) => [`other ${n}`, n]))
      await db!.put('k', 2)
      await following
      expect(delivered).not.toContain(0)
      const engine = await PostgresEngine.open({ url: server.url(), schema: `store ${schemas}` })
      const pieces: BackupPiece[] = []
      for await (const piece of engine.backup()) pieces.push(BackupPiece.decode(piece))
      await engine.stop()
      expect(pieces.flatMap(({ entries }) => entries)).toHaveLength(2_501)
    } finally {
      await stranger.end()
    }
  })

  describe('transact, while an older transaction on the store is still open,', () => {
    /**
     * Creates a store with the accounts `a` and `c`, then starts a SQL transaction and leaves it open. While the
     * transaction is open, the revision returned by reads cannot advance.
     */
    async function openStalledStore(): Promise<Database> {
      const [db] = await connections(1)
      const older = new Client(server.url())
      await older.connect()
      onTestFinished(() => older.end())
      await db!.run('put "a" 100; put "c" 0;')
      // Select from `meta` to lock that table, so that Decree mistakes this transaction for one of its own.
      await older.query(`BEGIN; SELECT pg_current_xact_id() FROM "store ${schemas}".meta`)
      return db!
    }
    const get = async (tx: Transaction, key: string) => Number(await tx.get(key))
    const scan = async (tx: Transaction, prefix: string) => {
      let sum = 0
      for await (const { value } of tx.scan(prefix)) sum += Number(value)
      return sum
    }

    test.each([
      ['a key that was created', get, 'put "a" 50; put "b" 50;', 'b'],
      ['a key that was overwritten', get, 'put "a" 50; put "c" 50;', 'c'],
      ['a scan', scan, 'put "a" 50; put "b" 50;', 'b'],
    ])('never shows its callback an inconsistent state: %s', async (_, read, transfer, target) => {
      const db = await openStalledStore()
      const sums: number[] = []
      let attempts = 0
      await db.transact(async (tx) => {
        const first = await read(tx, 'a')
        if (attempts++ === 0) await db.run(transfer)
        sums.push(first + (await read(tx, target)))
      })
      expect({ sums, attempts }).toEqual({ sums: [100], attempts: 2 })
    })

    test('notices that a key was deleted between two reads', async () => {
      const db = await openStalledStore()
      let attempts = 0
      const sum = await db.transact(async (tx) => {
        const first = await get(tx, 'c')
        if (attempts++ === 0) await db.run('delete "a"; put "c" 100;')
        return first + (await get(tx, 'a'))
      })
      expect(sum).toBe(100)
    })

    test('commits after a scan of entries that are newer than the open transaction', async () => {
      const db = await openStalledStore()
      await db.put('a', 7)
      await db.transact(async (tx) => tx.put('sum', await scan(tx, 'a')), { timeoutMs: 5_000 })
      expect(await db.get('sum')).toBe(7)
    })
  })

  test.each<[string, (db: Database) => Promise<Lock>]>([
    ['a lock', (db) => db.lock('l')],
    ['an election', (db) => db.elect('e', 'me')],
  ])('makes the second caller of %s wait until the first releases it', async (_, acquire) => {
    const [db, other] = await connections(2)
    const first = await acquire(db!)
    const waiting = acquire(other!).then(({ token }) => ({ token, wasReleased: first.signal.aborted }))
    await waitFor('the second caller to queue', async () => (await other!.run('return len(scan "lock/");')).value === 2)
    // A caller that does not wait needs at most one more write, which finishes before these do.
    for (const n of [1, 2]) await other!.put('k', n)
    await first.release()
    const second = await waiting
    expect(second.wasReleased).toBe(true)
    expect(second.token).toBeGreaterThan(first.token)
  })

  test('announces the winner of an election to other connections', async () => {
    const [db, other] = await connections(2)
    await using _ = await db!.elect('e', 'me')
    for await (const leader of other!.leader('e')) {
      if (leader === null) continue
      expect(leader.value).toBe('me')
      break
    }
  })
})

test.each(['postgres', 'cockroach', 'yugabyte'] as const)(
  'on %s, a second backup can be restored after the first',
  async (kind) => {
    const engine = await PostgresEngine.open({ url: server.url(), schema: `restored on ${kind}`, engine: kind })
    await using db = await clientOf(engine)
    const restore = async (revision: number): Promise<bigint> => {
      const entries = Array.from({ length: 1_500 }, (_, n) => {
        return {
          key: `k${1_000 + n}`,
          value: encodeValue(n, '$n'),
          version: 0,
          revision: n + 1,
          expiresMs: n === 1 ? 1_000 : 0,
          created: 0,
          owner: '',
        }
      })
      const backup = {
        head: { cluster: 'lost', revision, timeMs: Date.now() },
        trailer: { entries: entries.length, sha256: `backup ${revision}` },
        read: async function* () {
          yield entries
        },
      }
      const send = async (request: RestoreRequest): Promise<number> => {
        const { restored, why } = await engine.restore(request)
        expect(why).toBe('')
        return restored
      }
      await restoreBackup(backup, send, () => undefined)
      return (await db.put('k1000', 'written later')).revision
    }
    const first = await restore(1_000_000_000_000)
    for (let page = 0; page < 2; page += 1) await db.run('for k, v in scan "" limit 1000 { delete k; }')
    // The second backup has a much lower revision than the first, but the store's revision must still increase.
    expect(await restore(5_000)).toBeGreaterThan(first)
    // A backup in CockroachDB's dialect needs a function that PostgreSQL lacks.
    if (kind !== 'cockroach') {
      const pieces: BackupPiece[] = []
      for await (const piece of engine.backup()) pieces.push(BackupPiece.decode(piece))
      expect(pieces[0]?.state?.restoredFrom).toEqual({ cluster: 'lost', revision: 5_000 })
    }
    const expired = `SELECT value IS NULL FROM "restored on ${kind}".entries WHERE key = 'k1001'`
    await waitFor('a sweep to delete the key that expired long before the restore', () => server.query(expired) === 't')
  },
)

/** Opens a store that uses the SQL statements for `kind`. */
async function openAs(kind: Engine, schema: string, more: Partial<EngineOptions> = {}): Promise<Database> {
  const engine = await PostgresEngine.open({ url: server.url(), schema, engine: kind, ...more })
  const db = await clientOf(engine)
  open.push(db)
  return db
}

test.each(['postgres', 'cockroach'] as const)(
  'on %s, programs that create and delete the same key commit in revision order',
  async (kind) => {
    const schema = `ordered_${kind}`
    const slow = await openAs(kind, schema)
    const fast = await openAs(kind, schema)
    const draw = (db: Database, own: string) =>
      db.run<number>('put "q" 1; put $own revision "q"; delete "q"; return get $own;', { own }, PATIENT)
    await slow.put('slow', 0)
    // Hold back the results of the slow program's first fetch, when its barrier or transaction id is already fixed.
    const query = Client.prototype.query as (sent: unknown) => Promise<unknown>
    let overtaking: ReturnType<typeof draw> | undefined
    const spy = vi.spyOn(Client.prototype, 'query').mockImplementation(async function (this: Client, sent: unknown) {
      const result = await query.call(this, sent)
      if (overtaking === undefined && String((sent as { values?: unknown }).values).includes('slow')) {
        overtaking = draw(fast, 'fast').then(() => draw(fast, 'fast'))
        await overtaking
      }
      return result
    })
    onTestFinished(() => spy.mockRestore())
    expect((await draw(slow, 'slow')).value).toBeGreaterThan((await overtaking!).value)
  },
)

test('finding expired keys and old tombstones reads only the rows that are due', async () => {
  await (await PostgresEngine.open({ url: server.url(), schema: 'expiry' })).stop()
  server.query(`INSERT INTO expiry.entries SELECT n::text::bytea, 'x', 0, 1, 4e12 + n FROM generate_series(1, 20000) AS n;
    INSERT INTO expiry.entries SELECT ('gone' || n)::bytea, NULL, 0, n, n FROM generate_series(1, 3) AS n`)
  const { settings, expired, oldTombstones } = statementsFor('postgres', 'expiry', REVISIONS_PER_TRANSACTION)
  const execute = (sql: string, how = '') =>
    server.query(`${settings.join(';')}; PREPARE it AS ${sql}; ${how} EXECUTE it(0, 2e12, 2)`)
  const skipped = (sql: string) =>
    Array.from(execute(sql, 'EXPLAIN ANALYZE').matchAll(/Rows Removed by Filter: (\d+)/g), ([, rows]) => Number(rows))
  expect(Math.max(...skipped(expired.text))).toBe(3)
  expect(execute(oldTombstones.text).match(/\|\d+/g)).toEqual(['|1', '|2'])
  expect(Math.max(0, ...skipped(oldTombstones.text))).toBe(0)
})

test.each(['postgres', 'cockroach'] as const)('on %s, a schema name may contain quotes', async (kind) => {
  const db = await openAs(kind, `${kind}'s "own"`)
  expect(await db.change('n', () => 1)).toBe(1)
})

describe('with the statements for distributed databases', () => {
  /**
   * Overrides some of PostgreSQL's built-ins. Runs the SQL in `definitions` to create the replacements in a new schema,
   * and returns a connection URL that puts this schema first in the search path.
   */
  const imitating = (schema: string, definitions: string): string => {
    server.query(`CREATE SCHEMA ${schema}; SET search_path = ${schema}; ${definitions}`)
    return `${server.url()}?options=-c%20search_path%3D${schema},pg_catalog`
  }

  test('no statement relies on integer division, or on gen_random_uuid', async () => {
    const url = imitating(
      'lacking',
      `CREATE FUNCTION gen_random_uuid() RETURNS uuid LANGUAGE plpgsql AS 'BEGIN RAISE ''missing''; END';
      CREATE FUNCTION divide(int8, int4) RETURNS numeric LANGUAGE plpgsql AS 'BEGIN RAISE ''decimal''; END';
      CREATE OPERATOR / (LEFTARG = int8, RIGHTARG = int4, FUNCTION = divide)`,
    )
    await (await openAs('cockroach', 'divided', { url })).put('k', 1)
    expect(await (await openAs('cockroach', 'divided', { url })).get('k')).toBe(1)
  })

  test("a process starts without reading the entries or the clients' sessions", async () => {
    await openAs('cockroach', 'large')
    // Make a row of each table unreadable. Startup reads only the range of sessions that record restores.
    server.query(`ALTER TABLE large.entries RENAME TO stored;
      CREATE VIEW large.entries AS SELECT key, value, version, revision / version AS revision, expires FROM large.stored;
      INSERT INTO large.stored VALUES ('k', NULL, 0, 1, NULL);
      ALTER TABLE large.sessions RENAME TO opened;
      CREATE VIEW large.sessions AS SELECT id, changed / changed AS changed, substr(record, 1 / changed::int) AS record FROM large.opened;
      INSERT INTO large.opened VALUES ('s1', 0, '')`)
    const engine = await PostgresEngine.open({ url: server.url(), schema: 'large', engine: 'cockroach' })
    expect((await engine.status()).role).toBe('leader')
    await engine.stop()
  })

  test.each([
    ['version 0.3.0', 5_000, 1],
    ['a preview', 0, 5_000],
  ])('a store of %s is converted, which locks out older processes', async (_, base, sequence) => {
    const schema = `counter_${base}`
    await (await openAs('postgres', schema)).put('k', 0)
    const revision = 5_000n * 1_024n + 520n
    server.query(`SET search_path = ${schema}; DROP TABLE turn; DROP INDEX entries_revision;
      CREATE SEQUENCE revisions; SELECT setval('revisions', ${sequence});
      UPDATE meta SET base = ${base}, format = 2, store = 'id, format 2'; UPDATE entries SET revision = ${revision}`)
    const [db, other] = await Promise.all([openAs('cockroach', schema), openAs('cockroach', schema)])
    expect(server.query(`SELECT format, store FROM ${schema}.meta`)).toBe('102|striped id, format 2')
    expect((await db.put('new', 1)).revision).toBeGreaterThan(revision)
    for await (const batch of other.watch('k', { after: 5_000n * 1_024n - 1n })) {
      expect(batch).toMatchObject({ reset: true, changes: [{ key: 'k', value: 0, revision }] })
      break
    }
  })

  test.each(['put "k" 1;', 'put (get "name") 1;'])(
    '%s exceeds a revision that is newer than its barrier',
    async (text) => {
      const db = await openAs('cockroach', 'overtaken')
      await db.run('put "k" 0; put "name" "k";')
      server.query(`UPDATE overtaken.entries SET revision = revision + 1000000 WHERE key = 'k'`)
      const stored = () => Number(server.query(`SELECT revision FROM overtaken.entries WHERE key = 'k'`))
      const before = stored()
      await db.run(text)
      expect(stored()).toBeGreaterThan(before)
    },
  )

  test('on YugabyteDB, primary keys are created range-sharded, and a hash-sharded one causes a warning', async () => {
    const url = imitating(
      'yb',
      `CREATE FUNCTION version() RETURNS text LANGUAGE sql AS $$SELECT 'PostgreSQL 11.2-YB-2024.2.0.0-b0'$$;
      CREATE TABLE setting AS SELECT 'yb_use_hash_splitting_by_default' AS name, 'on' AS value;
      CREATE FUNCTION current_setting(text, bool) RETURNS text LANGUAGE sql AS 'SELECT value FROM setting WHERE name = $1';
      CREATE FUNCTION set_config(text, text, bool) RETURNS text LANGUAGE sql
        AS $$UPDATE setting SET value = $2 WHERE name = $1 AND to_regclass('ordered.entries') IS NULL RETURNING value$$;
      CREATE VIEW pg_indexes AS SELECT schemaname, tablename,
        replace(indexdef, '(key)', CASE value WHEN 'on' THEN '(key HASH)' ELSE '(key ASC)' END) AS indexdef
        FROM pg_catalog.pg_indexes, setting`,
    )
    const warnings: string[] = []
    const start = async () =>
      (await connectPostgres(url, { schema: 'ordered', warn: (text) => warnings.push(text) })).close()
    await start()
    expect(warnings).toEqual([])
    server.query(`UPDATE yb.setting SET value = 'on'`)
    await start()
    expect(warnings).toEqual([expect.stringContaining('every scan reads all keys')])
  })
})
