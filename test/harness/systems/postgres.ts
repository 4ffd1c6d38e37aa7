import { spawnSync } from 'node:child_process'
import { stopOnError } from '../../support/commands.ts'
import { PostgresServer } from '../../support/postgres-server.ts'
import { waitFor } from '../../support/wait.ts'
import { runningPid, type System } from './system.ts'

/** Extra connections for the benchmark harness and the standby, on top of one connection per caller. */
const EXTRA_CONNECTIONS = 20

/** Returns the newest version installed from Debian's packages, or null if there is none. */
export function postgresVersion(): string | null {
  const { status, stdout } = spawnSync(
    'sh',
    ['-c', '$(ls -v /usr/lib/postgresql/*/bin/postgres | tail -1) --version'],
    {
      encoding: 'utf8',
    },
  )
  return status === 0 ? (/\d[\d.]*/.exec(stdout)?.[0] ?? 'of unknown version') : null
}

/**
 * Starts a PostgreSQL server with one synchronous standby, so each commit reaches both disks before it is acknowledged.
 * `callersMax` is the number of concurrent connections.
 */
export async function startPostgres(version: string, callersMax: number): Promise<System & { readonly url: string }> {
  const primary = await PostgresServer.start(
    [
      `max_connections = ${callersMax + EXTRA_CONNECTIONS}`,
      "default_transaction_isolation = 'serializable'",
      'max_wal_size = 4GB',
      'shared_buffers = 128MB',
    ].join('\n'),
  )
  const standby = await stopOnError(primary, () => startStandby(primary))
  return {
    title: `PostgreSQL ${version}: one synchronous standby, serializable, on both disks before responding`,
    addresses: [`127.0.0.1:${primary.port}`],
    url: primary.url(),
    // List only the two main processes. Their measured CPU time already includes their children, such as the
    // per-connection backends.
    processes: () => [primary, standby].map(({ pid }) => runningPid(pid)),
    // Progress is measured in consensus log slots, which PostgreSQL does not have.
    progress: async () => null,
    stop: async () => {
      await Promise.all([primary.stop(), standby.stop()])
    },
  }
}

async function startStandby(primary: PostgresServer): Promise<PostgresServer> {
  primary.query('CREATE TABLE entries (key text PRIMARY KEY, value text NOT NULL)')
  // Use a lower isolation level than on the primary, because a standby cannot run serializable transactions.
  const standby = await PostgresServer.start("default_transaction_isolation = 'repeatable read'", primary)
  primary.query("ALTER SYSTEM SET synchronous_standby_names = '*'")
  primary.query('SELECT pg_reload_conf()')
  const count = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'"
  await waitFor('the PostgreSQL standby', () => primary.query(count) === '1')
  return standby
}
