import { tlsTrouble } from '../../proto/transport/tls/trouble.ts'

/** Error messages of the operating system and grpc-js, with plain explanations. */
const REASONS: readonly (readonly [RegExp, string])[] = [
  [/ECONNREFUSED/, 'nothing listens there'],
  [/Name resolution failed|ENOTFOUND|EAI_AGAIN/, 'no host of this name is known'],
  [/established in time|ETIMEDOUT/, 'nobody answers there'],
  [/Last error: (?:null|undefined|)\./, 'the connection ended before a word'],
  [/EHOSTUNREACH|ENETUNREACH/, 'no way leads there'],
  [/protocol error|HTTP\/2/i, 'what listens there is no Decree node'],
  [
    /Failed to connect|ECONNRESET|socket hang up/,
    'what listens there ends the connection before a word: it is stopping, or no Decree node',
  ],
]

/** Explains in plain words why a connection failed. Falls back to the message of grpc-js. */
export function plainTrouble(details: string): string {
  const [, httpStatus] = /^Received HTTP status code (\d+)$/.exec(details) ?? []
  if (httpStatus !== undefined) return `a proxy or web server responded with HTTP status ${httpStatus}`
  const plain = tlsTrouble(details) ?? REASONS.find(([pattern]) => pattern.test(details))?.[1]
  if (plain !== undefined) return plain
  return /Last error: (?:Error: )?(.*?)\.? Resolution note/.exec(details)?.[1] ?? details
}
