import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../../proto/testing/addresses.ts'
import { killAndWait } from './commands.ts'
import type { PostgresServer } from './postgres-server.ts'

/** Calls `use` with the URL of a PgBouncer in front of the server. */
export async function withPoolerOf(
  server: PostgresServer,
  mode: string,
  use: (url: string) => Promise<void>,
  more = {},
): Promise<void> {
  const port = await freePort('127.0.0.1')
  const settings = {
    listen_addr: '127.0.0.1',
    listen_port: port,
    unix_socket_dir: '',
    auth_type: 'any',
    admin_users: 'postgres',
    pool_mode: mode,
    ...more,
    // PgBouncer refuses to run as root.
    user: process.getuid?.() === 0 ? 'postgres' : '',
  }
  const lines = Object.entries(settings).map(([name, value]) => `${name} = ${value}`)
  const directory = mkdtempSync(join(tmpdir(), 'decree-pooler-'))
  const file = join(directory, `${mode}.ini`)
  writeFileSync(
    file,
    `[databases]\n* = host=127.0.0.1 port=${server.port} user=postgres\n[pgbouncer]\n${lines.join('\n')}\n`,
  )
  const pooler = spawn('pgbouncer', [file])
  try {
    await new Promise<void>((resolve, reject) => {
      let log = ''
      pooler.on('error', reject)
      pooler.on('close', () => reject(new Error(`PgBouncer exited: ${log}`)))
      pooler.stderr.on('data', (chunk) => {
        log += chunk
        if (log.includes('process up')) resolve()
      })
    })
    await use(`postgres://postgres@127.0.0.1:${port}/postgres`)
  } finally {
    await killAndWait(pooler)
    rmSync(directory, { recursive: true })
  }
}
