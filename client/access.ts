import type { ChannelCredentials } from '@grpc/grpc-js'
import { credentialsFor } from '../proto/transport/channel.ts'
import {
  contextOf,
  readIdentity,
  TlsError,
  type TlsNames,
  type TlsOptions,
} from '../proto/transport/tls/credentials.ts'
import { checkObject, checkOptions, invalid } from './arguments.ts'

/** How a client authenticates to the servers. */
export interface AccessOptions {
  /**
   * Enables TLS. The certificate and key files are reread for each new connection, so renewed certificates take effect
   * without a restart.
   */
  readonly tls?: TlsOptions | undefined
  /**
   * The access token, if the cluster requires one. If tokens are rotated while the application runs, pass a function
   * that returns the current token.
   */
  readonly token?: string | TokenSource | undefined
}

/** Returns the current access token. Surrounding whitespace is ignored. */
export type TokenSource = () => string | Promise<string>

/** Fetches the token from `source`. Errors from `source` propagate unchanged. */
export async function tokenFrom(source: TokenSource): Promise<string> {
  const token: unknown = await source()
  if (typeof token === 'string') return token.trim()
  throw invalid('the token function must return the access token as a string')
}

const NAMES: TlsNames = { ca: 'tls.ca', cert: 'tls.cert', key: 'tls.key' }

/**
 * Returns the gRPC channel credentials. `token` must not be a function, so resolve it with `tokenFrom` first. `names`
 * contains the option names to use in error messages. Throws a DecreeError `invalid_argument` if a certificate or the
 * token is invalid.
 */
export function credentialsOf({ tls, token }: AccessOptions, names: TlsNames = NAMES): ChannelCredentials {
  if (token !== undefined && (typeof token !== 'string' || !/^[\x21-\x7e]+$/.test(token))) {
    throw invalid('token must be a string of printable characters without spaces')
  }
  if (tls === undefined) return credentialsFor({ tls: null, token: token ?? null })
  checkSources(tls, names)
  const context = () => contextOf(readIdentity(tls, names))
  try {
    context()
  } catch (error) {
    if (error instanceof TlsError) throw invalid(error.message)
    throw error
  }
  return credentialsFor({ tls: context, token: token ?? null })
}

/** Validates the TLS options at run time, for callers that do not use TypeScript. */
function checkSources(tls: unknown, names: TlsNames): void {
  const { ca, cert, key, ...other } = checkObject(tls, 'tls')
  checkOptions<object>(other, { ca: true, cert: true, key: true })
  if (ca === undefined) {
    throw invalid(`${names.ca} is missing: specify the CA certificates used to verify servers`)
  }
  for (const [name, source] of Object.entries({ ca, cert, key })) {
    if (source === undefined || typeof source === 'string' || source instanceof Uint8Array) continue
    throw invalid(`tls.${name} must be a path, or text or bytes in PEM format`)
  }
}
