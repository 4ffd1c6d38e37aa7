import type { Client, ClientConfig } from 'pg'
import { isLoopback } from '../../proto/transport/address.ts'
import {
  describeDatabaseError,
  failureKindOf,
  INSUFFICIENT_PRIVILEGE,
  isTlsError,
  PostgresRejection,
  sqlStateOf,
} from './failures.ts'

/** Loads the `pg` package on demand, because it is installed only by applications that use PostgreSQL. */
export async function loadClient(): Promise<typeof Client> {
  try {
    // Keep the package name as a string literal, so that bundlers can find and include the package.
    return (await import('pg')).Client
  } catch (error) {
    throw new PostgresRejection('invalid_argument', 'PostgreSQL needs the package pg: run npm install pg.', error)
  }
}

/**
 * Creates an unconnected client. Another machine is reached over verified TLS, unless the URL or `PGSSLMODE` says
 * otherwise. Throws if the URL refers to an unreadable file, such as a missing certificate.
 */
export function createClient(type: typeof Client, url: string, config: ClientConfig): Client {
  let client = new type({ ...config, connectionString: url })
  const isLocal = client.host.startsWith('/') || isLoopback(client.host)
  // The URL's settings take precedence over `ssl`. `pg` would read a misspelled `PGSSLMODE` as `disable`.
  if (!isLocal && !client.ssl && process.env.PGSSLMODE !== 'disable')
    client = new type({ ...config, connectionString: url, ssl: true })
  // The same errors also reject the queries. Without a listener, the event would crash the process.
  client.on('error', () => undefined)
  return client
}

/** Explains why connecting has failed. The code is `unreachable` if a later attempt may succeed. */
export function rejectionToConnect(address: string, error: unknown): PostgresRejection {
  const state = sqlStateOf(error)
  const why = describeDatabaseError(error)
  const rejection = (code: PostgresRejection['code'], what: string) =>
    new PostgresRejection(code, address + what, error)
  if (state?.startsWith('28') === true || /password/i.test(why)) {
    return rejection('not_allowed', ` rejected the user: ${why}. Check the URL, or set PGPASSWORD.`)
  }
  if (state === '3D000') return rejection('invalid_argument', `: ${why}. Create it first.`)
  if (state === INSUFFICIENT_PRIVILEGE) return rejection('not_allowed', `: ${why}. Grant the user CONNECT on it.`)
  if (isTlsError(error)) {
    const remedy = 'Correct the certificates, or sslrootcert in the URL. To connect without TLS, add sslmode=disable'
    return rejection('not_allowed', ` cannot be reached over TLS: ${why}. ${remedy}.`)
  }
  if (state !== null && failureKindOf(error) === 'failed') {
    return rejection('invalid_argument', ` refuses the connection: ${why}.`)
  }
  return rejection('unreachable', ` cannot be reached: ${why}.`)
}
