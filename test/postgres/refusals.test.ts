import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { DecreeError } from '../../client/index.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { TestAuthority } from '../support/certificates.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { waitFor } from '../support/wait.ts'

let server: PostgresServer
beforeAll(async () => {
  server = await PostgresServer.start()
  server.query(`CREATE USER asker PASSWORD 'geheim'`)
  server.query('CREATE USER guest')
  server.query('CREATE USER reader')
  server.query('GRANT CREATE ON DATABASE postgres TO reader')
  server.query('ALTER USER reader SET default_transaction_read_only = on')
  server.query('CREATE DATABASE newer')
})
afterAll(() => server.stop())

async function connectError(url: string, options = {}): Promise<DecreeError> {
  const thrown = await connectPostgres(url, { timeoutMs: 2_000, ...options }).then(
    () => null,
    (error: unknown) => error,
  )
  expect(thrown).toBeInstanceOf(DecreeError)
  return thrown as DecreeError
}

describe('connectPostgres', () => {
  test('rejects a string that is not a PostgreSQL URL', async () => {
    for (const url of ['http://h/db', 'postgres', '']) {
      expect(await connectError(url)).toMatchObject({
        code: 'invalid_argument',
        message: expect.stringMatching(/postgres:\/\//),
      })
    }
  })

  test('rejects tables that Citus distributes by a column or by schema', async () => {
    await (await connectPostgres(server.url(), { schema: 'sharded' })).close()
    // These are the columns of Citus's catalog that Decree reads.
    server.query('CREATE TABLE pg_dist_partition (logicalrelid regclass, partkey text)')
    onTestFinished(() => void server.query('DROP TABLE pg_dist_partition'))
    server.query(`INSERT INTO pg_dist_partition VALUES ('pg_dist_partition', 'id')`)
    await (await connectPostgres(server.url(), { schema: 'sharded' })).close()
    server.query(`INSERT INTO pg_dist_partition VALUES ('sharded.entries', NULL)`)
    expect(await connectError(server.url(), { schema: 'sharded' })).toMatchObject({
      code: 'invalid_argument',
      message: expect.stringContaining("citus_schema_undistribute('sharded')"),
    })
    server.query(`UPDATE pg_dist_partition SET partkey = 'key'`)
    expect(await connectError(server.url(), { schema: 'sharded' })).toMatchObject({
      code: 'invalid_argument',
      message: expect.stringContaining("undistribute_table('sharded.entries')"),
    })
  })

  test('rejects a URL with several hosts', async () => {
    const patient = { timeoutMs: 300_000 }
    for (const url of ['postgres://a:1,b:2/db', 'postgres://u:p@a,b/db', 'postgres://a/db?host=a,b']) {
      expect(await connectError(url, patient)).toMatchObject({
        code: 'invalid_argument',
        message: 'the PostgreSQL URL must name one host: a proxy, or an address that follows the primary server.',
      })
    }
    // A comma in the password or in `options` must not be mistaken for a separator between hosts.
    const { code } = await connectError('postgres://u:a,b@127.0.0.1:1/db?options=-c%20search_path=a,b')
    expect(code).toBe('unreachable')
  })

  test('reports an unreachable server when the timeout expires', async () => {
    const { code, message } = await connectError('postgres://u:geheim@127.0.0.1:1/db')
    expect(code).toBe('unreachable')
    expect(message).toMatch(/^postgres:\/\/127\.0\.0\.1:1\/db cannot be reached: .*ECONNREFUSED/)
  })

  test('reports a wrong password without revealing it', async () => {
    const { code, message } = await connectError(`postgres://asker:falsch@127.0.0.1:${server.port}/postgres`)
    expect(code).toBe('not_allowed')
    expect(message).toMatch(
      /rejected the user: password authentication failed for user "asker"\. Check the URL, or set PGPASSWORD\.$/,
    )
    expect(message).not.toContain('falsch')
  })

  test('reads the password from PGPASSWORD', async () => {
    vi.stubEnv('PGPASSWORD', 'geheim')
    try {
      const { message } = await connectError(server.url('postgres', 'asker'))
      expect(message).toMatch(/permission denied for database/)
    } finally {
      vi.unstubAllEnvs()
    }
  })

  test('reports a database that does not exist', async () => {
    expect(await connectError(server.url('nowhere'))).toMatchObject({
      code: 'invalid_argument',
      message: expect.stringMatching(/database "nowhere" does not exist\. Create it first\.$/),
    })
  })

  test('rejects a user who may not create the tables', async () => {
    expect(await connectError(server.url('postgres', 'guest'))).toMatchObject({
      code: 'not_allowed',
      message: expect.stringMatching(
        /permission denied .*\. Let the user create the schema "decree" and use its tables\.$/,
      ),
    })
  })

  test('rejects a read-only user', async () => {
    expect(await connectError(server.url('postgres', 'reader'))).toMatchObject({
      code: 'invalid_argument',
      message: expect.stringMatching(/default_transaction_read_only is on/),
    })
  })

  test('uses verified TLS for another machine, unless the URL or PGSSLMODE says otherwise', async () => {
    onTestFinished(() => void vi.unstubAllEnvs())
    // Decree takes this spelling of 127.0.0.1 for a host name.
    const url = server.url().replace('127.0.0.1', '127.1')
    for (const mode of [undefined, 'verify_full']) {
      vi.stubEnv('PGSSLMODE', mode)
      await expect(connectPostgres(url)).rejects.toThrow(/does not support SSL.*add sslmode=disable/)
    }
    await (await connectPostgres(`${url}?sslmode=disable`)).close()
    vi.stubEnv('PGSSLMODE', 'disable')
    await (await connectPostgres(url)).close()
  })

  test('rejects a server without fsync, unless the URL accepts that', async () => {
    await using unsafe = await PostgresServer.start('fsync = off')
    await expect(connectPostgres(unsafe.url().replace('?fsync=off', ''))).rejects.toThrow('runs without fsync')
    expect(unsafe.query("SELECT to_regnamespace('decree')").trim()).toBe('')
    await (await connectPostgres(unsafe.url())).close()
  })

  test('rejects an untrusted certificate immediately, and suggests a fix', async () => {
    const patient = { timeoutMs: 300_000 }
    const url = `${server.url()}?sslmode=verify-full`
    const tls = (why: RegExp) => ({ code: 'not_allowed', message: expect.stringMatching(why) })
    expect(await connectError(url, patient)).toMatchObject(
      tls(/over TLS: The server does not support SSL connections\. Correct/),
    )
    const directory = mkdtempSync(join(tmpdir(), 'decree-postgres-tls-'))
    try {
      const authority = await TestAuthority.create(directory, 'ca')
      const { cert, key, ca } = await authority.certify('server', { type: 'node', hosts: ['127.0.0.1'] })
      server.enableTls(cert, key)
      expect(await connectError(url, patient)).toMatchObject(
        tls(/certificate.* Correct the certificates, or sslrootcert/),
      )
      expect(await connectError(`${url}&sslrootcert=${ca}-none`, patient)).toMatchObject(tls(/ENOENT/))
      await using db = await connectPostgres(`${url}&sslrootcert=${ca}`)
      await db.put('k', 1)
    } finally {
      rmSync(directory, { recursive: true })
    }
  })

  test('fails immediately if the user may not connect, or the URL has an invalid setting', async () => {
    server.query('CREATE DATABASE closed')
    server.query('REVOKE CONNECT ON DATABASE closed FROM PUBLIC')
    const patient = { timeoutMs: 300_000 }
    expect(await connectError(server.url('closed', 'guest'), patient)).toMatchObject({
      code: 'not_allowed',
      message: expect.stringMatching(/permission denied for database "closed"\. Grant the user CONNECT on it\.$/),
    })
    expect(await connectError(`${server.url()}?options=-c%20work_mem=none`, patient)).toMatchObject({
      code: 'invalid_argument',
      message: expect.stringMatching(/work_mem/),
    })
  })

  test('rejects tables in a newer format', async () => {
    await (await connectPostgres(server.url('newer'))).close()
    server.query('UPDATE decree.meta SET format = 99', 'newer')
    expect(await connectError(server.url('newer'))).toMatchObject({
      code: 'version_mismatch',
      message: expect.stringMatching(
        /have the format 99, and this server supports formats up to 9\. Use a newer version\.$/,
      ),
    })
  })
})

test('commits are durable even if the database has synchronous_commit off', async () => {
  server.query('CREATE DATABASE hasty')
  server.query('ALTER DATABASE hasty SET synchronous_commit = off')
  await using db = await connectPostgres(server.url('hasty'))
  await db.put('k', 1)
  await server.kill()
  await server.start()
  await expect(waitFor('the server', () => db.get('k').catch(() => false))).resolves.toBe(1)
})

test('revisions keep increasing if the data was copied from a server with higher revisions', async () => {
  server.query('CREATE DATABASE copy')
  const db = await connectPostgres(server.url('copy'))
  await db.put('k', 1)
  await db.close()
  server.query('UPDATE decree.entries SET revision = revision + 1000000000', 'copy')
  await using again = await connectPostgres(server.url('copy'))
  const before = await again.run('return revision "k";')
  const { revision } = await again.put('k', 2)
  expect(revision).toBeGreaterThan(BigInt(before.value as number))
  // Revisions must keep increasing even if the data is replaced while the store is open.
  server.query('UPDATE decree.entries SET revision = revision + 1000000000', 'copy')
  expect((await again.put('k', 3)).revision).toBeGreaterThan(revision + 1_000_000_000n)
})

test('data that vanishes is not mistaken for an empty store', async () => {
  server.query('CREATE DATABASE lost')
  await using db = await connectPostgres(server.url('lost'))
  await db.put('k', 1)
  server.query('DROP SCHEMA decree CASCADE', 'lost')
  await Promise.all(
    [db.get('k'), db.put('k', 2)].map((call) => expect(call).rejects.toMatchObject({ code: 'internal' })),
  )
  // Another client now creates a new store in the same schema. The first client must not mistake it for the old one.
  await using other = await connectPostgres(server.url('lost'))
  expect(await other.get('k')).toBe(null)
  await expect(db.get('k')).rejects.toMatchObject({
    code: 'internal',
    message: expect.stringMatching(/now contains a different store/),
  })
  await expect(db.put('k', 2)).rejects.toMatchObject({ code: 'internal', outcome: 'none' })
})

test('a server logs why it cannot start, without revealing the password', async () => {
  await using gateways = ProcessCluster.gateways(
    await freeAddresses(1),
    `postgres://asker:falsch@127.0.0.1:${server.port}/postgres`,
  )
  const output = () => gateways.output(gateways.addresses[0] ?? '')
  await waitFor('the reason', () => output().includes('password authentication failed'))
  expect(output()).not.toContain('falsch')
})
