import { describeTlsError } from '../../proto/transport/tls/errors.ts'

/** Maps operating system and grpc-js error messages to plain explanations. */
const reasons = (expected: string): readonly (readonly [RegExp, string])[] => [
  [/ECONNREFUSED/, 'connection refused'],
  [/Name resolution failed|ENOTFOUND|EAI_AGAIN/, 'unknown host'],
  [/established in time|ETIMEDOUT/, 'connection timed out'],
  [/Last error: (?:null|undefined|)\./, 'the connection closed before the server responded'],
  [/EHOSTUNREACH|ENETUNREACH/, 'no route to host'],
  [/protocol error|HTTP\/2/i, `the server is not ${expected}`],
  [
    /Failed to connect|ECONNRESET|socket hang up/,
    `the server closed the connection without responding: it is stopping, or is not ${expected}`,
  ],
]

/**
 * Explains in plain words why a connection failed, falling back to the grpc-js message. `expected` describes the kind
 * of server that the client was trying to reach.
 */
export function describeConnectError(details: string, expected = 'a Decree node'): string {
  const [, httpStatus] = /^Received HTTP status code (\d+)$/.exec(details) ?? []
  if (httpStatus !== undefined) return `a proxy or web server responded with HTTP status ${httpStatus}`
  const plain = describeTlsError(details) ?? reasons(expected).find(([pattern]) => pattern.test(details))?.[1]
  if (plain !== undefined) return plain
  return /Last error: (?:Error: )?(.*?)\.? Resolution note/.exec(details)?.[1] ?? details
}
