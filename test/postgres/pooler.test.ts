import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { connectPostgres } from '../../client/postgres.ts'
import { freePort } from '../../proto/testing/addresses.ts'
import { killAndWait } from '../support/commands.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { openStore } from './open-store.ts'

let server: PostgresServer
let directory: string

beforeAll(async () => {
  server = await PostgresServer.start()
  directory = mkdtempSync(join(tmpdir(), 'decree-pooler-'))
})

afterAll(async () => {
  await server.stop()
  rmSync(directory, { recursive: true })
})

/** Calls `use` with the URL of a PgBouncer in front of the server. */
async function withPooler(mode: string, use: (url: string) => Promise<void>): Promise<void> {
  const port = await freePort('127.0.0.1')
  const settings = {
    listen_addr: '127.0.0.1',
    listen_port: port,
    unix_socket_dir: '',
    auth_type: 'any',
    pool_mode: mode,
    // PgBouncer refuses to run as root.
    user: process.getuid?.() === 0 ? 'postgres' : '',
  }
  const lines = Object.entries(settings).map(([name, value]) => `${name} = ${value}`)
  const file = join(directory, `${mode}.ini`)
  writeFileSync(
    file,
    `[databases]\n* = host=127.0.0.1 port=${server.port} user=postgres\n[pgbouncer]\n${lines.join('\n')}\n`,
  )
  const pooler = spawn('pgbouncer', [file])
  try {
    let said = ''
    while (!said.includes('process up')) said += String(await once(pooler.stderr, 'data'))
    await use(`postgres://postgres@127.0.0.1:${port}/postgres`)
  } finally {
    await killAndWait(pooler)
  }
}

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
