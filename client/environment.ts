import { nearestName } from '../lang/diagnostics/suggestion.ts'
import type { TlsOptions } from '../proto/transport/tls/credentials.ts'
import { type AccessOptions, credentialsOf } from './access.ts'
import { checkObject, invalid } from './arguments.ts'

/** The environment variables that the `client` command reads. `connect` reads only the connection settings. */
export const VARIABLES = {
  serverIp: 'DECREE_SERVER_IP',
  timeout: 'DECREE_TIMEOUT',
  history: 'DECREE_HISTORY',
  // The server reads the same TLS variables, so a client and a server on the same machine can share their settings.
  ca: 'DECREE_TLS_CA',
  cert: 'DECREE_TLS_CERT',
  key: 'DECREE_TLS_KEY',
  token: 'DECREE_TOKEN',
  copyFrom: 'DECREE_COPY_FROM',
  copyTo: 'DECREE_COPY_TO',
} as const

/** The value of a variable; undefined if it is unset or empty. */
export function variable(name: keyof typeof VARIABLES): string | undefined {
  const text = process.env[VARIABLES[name]]
  return text === '' ? undefined : text
}

/** Returns the server addresses from the environment, defaulting to this machine. */
export function serversInEnvironment(): string {
  return variable('serverIp') ?? '127.0.0.1'
}

/**
 * Returns an error message if one of the client's environment variables seems to be misspelled. Without this check, a
 * typo would make the client silently use a default, e.g. connect to 127.0.0.1.
 */
export function misspelledVariable(): string | undefined {
  const known: readonly string[] = Object.values(VARIABLES)
  for (const name of Object.keys(process.env)) {
    if (!name.startsWith('DECREE_') || known.includes(name)) continue
    const meant = nearestName(name, known)
    if (meant !== undefined) return `${name} in the environment is unknown; did you mean ${meant}?`
  }
  return undefined
}

/** The argument of a connect function: either the server addresses or an options object. */
export type ConnectArgument<T extends { readonly servers: unknown }> = T | T['servers'] | Omit<T, 'servers'>

/**
 * Converts the arguments of a connect function to an options object. If `servers` is omitted, environment variables
 * supply the addresses, as well as defaults for the certificates and the token.
 *
 * `connect()` is valid, but `connect(undefined)` is an error. This catches mistakes such as `connect(config.servers)`
 * with a missing setting.
 */
export function withServers<T extends AccessOptions & { readonly servers: string | readonly string[] }>(
  args: readonly ConnectArgument<T>[],
  what: string,
): T {
  const [options] = args.length === 0 ? [{}] : args
  if (typeof options === 'string' || Array.isArray(options)) {
    // The second argument need not be an object: `addresses.map(connect)` passes an index.
    return { ...Object(args[1]), servers: options }
  }
  if ('servers' in checkObject(options, what)) return options as T
  const misspelled = misspelledVariable()
  if (misspelled !== undefined) throw invalid(misspelled)
  const access = accessInEnvironment(options as AccessOptions)
  return { ...(options as object), ...access, servers: serversInEnvironment() } as T
}

/** Reads the certificates and the token from the environment, unless `given` specifies them. */
function accessInEnvironment(given: AccessOptions): AccessOptions {
  const ca = variable('ca')
  const cert = variable('cert')
  const key = variable('key')
  const isNamed = given.tls === undefined && (ca ?? cert ?? key) !== undefined
  const access = {
    // The cast is safe because `credentialsOf` below rejects a missing `ca`.
    ...(isNamed && { tls: { ca, cert, key } as TlsOptions }),
    ...(given.token === undefined && { token: variable('token') }),
  }
  // Validate the settings now, so that error messages name the environment variables rather than the equivalent
  // `connect` options.
  credentialsOf(access, VARIABLES)
  return access
}
