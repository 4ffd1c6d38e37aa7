import { PostgresRejection } from './failures.ts'

/**
 * Detects a connection string that lists several hosts, by matching a comma in the host part or in the `host`
 * parameter. A regular expression is needed because a string with several ports cannot be parsed as a URL.
 */
const SEVERAL_HOSTS = /^\w+:\/\/([^/?]*@)?(?![^/?]*@)[^/?]*,|[?&]host=[^&]*(,|%2C)/i

/**
 * Returns the URL's address without the user name and password, so that it is safe to show in messages. Throws a
 * `PostgresRejection` if the URL is invalid.
 */
export function addressIn(text: string): string {
  if (SEVERAL_HOSTS.test(text)) {
    throw new PostgresRejection(
      'invalid_argument',
      'the PostgreSQL URL must name one host: a proxy, or an address that follows the primary server.',
    )
  }
  const url = URL.canParse(text) ? new URL(text) : null
  if (url === null || !/^postgres(ql)?:$/.test(url.protocol)) {
    throw new PostgresRejection(
      'invalid_argument',
      'this is not the address of a PostgreSQL server. It should look like postgres://user:password@host:5432/database.',
    )
  }
  return `postgres://${url.host || url.searchParams.get('host') || 'localhost'}${url.pathname}`
}
