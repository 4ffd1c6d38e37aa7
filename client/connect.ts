import { type AccessOptions, credentialsOf, type TokenSource, tokenFrom } from './access.ts'
import {
  CALL_OPTIONS,
  checkFlag,
  checkOptions,
  checkServers,
  checkTimeout,
  type OptionNames,
  parseAddresses,
} from './arguments.ts'
import { addCallerStack, withCallerStack } from './caller-stack.ts'
import { Database } from './database.ts'
import { type ConnectArgument, withServers } from './environment.ts'
import { DecreeError } from './errors.ts'
import { LIMITS } from './limits.ts'
import type { NoteWarningsOption } from './program/note-warnings.ts'
import type { CallOptions } from './session/call.ts'
import type { Dial } from './session/channel.ts'
import type { CallTimeoutOption } from './session/connection.ts'
import { Deadline } from './session/deadline.ts'
import { dialGrpc } from './session/grpc.ts'
import { KnownClusters } from './session/known-clusters.ts'
import { RenewableSession } from './session/renewable-session.ts'
import { createServerListener, type ServerEvent, type ServerListener } from './session/server-listener.ts'
import { Session } from './session/session.ts'

/** Options for `connect`, including the server addresses, credentials and timeout. */
export interface ConnectOptions extends AccessOptions, NoteWarningsOption, CallTimeoutOption {
  /**
   * One or more server addresses, each as `ip`, `host` or `ip:port` (default port 50051). List several, so that the
   * client can connect even if one is down. The client discovers the remaining nodes automatically. If the servers run
   * with `--forward`, calls go to the first listed server as long as it responds, so put the nearest server first.
   */
  readonly servers: string | readonly string[]
  /** Milliseconds until `connect` fails with `unreachable`. Default 5,000. */
  readonly timeoutMs?: number | undefined
  /** Aborting this signal makes `connect` fail with `cancelled`. */
  readonly signal?: AbortSignal | undefined
  /** Called whenever the client finds or loses a server, even before `connect` has resolved. */
  readonly onServer?: (event: ServerEvent) => void
}

export const CONNECT_OPTIONS: OptionNames<Omit<ConnectOptions, 'servers'>> = {
  ...CALL_OPTIONS,
  callTimeoutMs: true,
  tls: true,
  token: true,
  onServer: true,
  noteWarnings: true,
}

/**
 * Connects to a cluster, and resolves once a server has responded. Takes server addresses, an options object, or both.
 * If `servers` is omitted, the addresses, certificates and token come from the environment, as they do for the `client`
 * command. An open connection keeps the process alive, so call `close` or declare the database with `await using`.
 *
 * Throws a `DecreeError` with one of these codes:
 * - `unreachable` if no server responds in time. The error lists each server that was tried and why it failed.
 * - `invalid_argument` if an address or option is invalid.
 * - `version_mismatch` or `protocol_error` if a server uses an incompatible version or protocol.
 * - `cancelled` if `signal` is aborted.
 */
export function connect(): Promise<Database>
export function connect(servers: ConnectOptions['servers'], options: Omit<ConnectOptions, 'servers'>): Promise<Database>
export function connect(
  options: ConnectOptions | ConnectOptions['servers'] | Omit<ConnectOptions, 'servers'>,
): Promise<Database>
export async function connect(...args: readonly ConnectArgument<ConnectOptions>[]): Promise<Database> {
  const options = withServers<ConnectOptions>(args, ARGUMENT_NAME)
  checkOptions(options, { servers: true, ...CONNECT_OPTIONS })
  const { token } = options
  const session = await (typeof token === 'function' ? connectRenewably(options, token) : connectSession(options))
  return new Database(session, undefined, options)
}

/** Connects with the token that `source` returns, and reconnects whenever the token changes. */
async function connectRenewably(options: ConnectOptions, source: TokenSource): Promise<RenewableSession> {
  const listener = createServerListener(options)
  const clusters = new KnownClusters()
  const join = (given: ConnectOptions) => connectSession(given, undefined, undefined, undefined, listener, clusters)
  const ask = (waiting: CallOptions) => new Deadline(waiting).wait(() => tokenFrom(source))
  let token = await withCallerStack(ask(options))
  const session = await join({ ...options, token })
  return new RenewableSession(session, async (known, signal) => {
    const waiting = { timeoutMs: LIMITS.timeoutMs, signal }
    const next = await ask(waiting)
    if (next === token) return undefined
    const renewed = await join({
      ...options,
      ...waiting,
      servers: [...checkServers(options.servers), ...known],
      token: next,
    })
    token = next
    return renewed
  })
}

const ARGUMENT_NAME = 'the argument of connect'

/**
 * Like `connect`, but returns the underlying session, which gives callers inside this package access to undecoded
 * responses.
 *
 * - `note` receives messages about redirects.
 * - `dial` replaces the default transport.
 * - `willWrite` opens the write session immediately instead of at the first write.
 * - `serverListener` is notified when a server is found or lost.
 * - `clusters` lets several sessions share their knowledge of replaced clusters.
 */
export async function connectSession(
  options: ConnectOptions | ConnectOptions['servers'],
  note?: (what: string) => void,
  dial?: Dial,
  willWrite?: boolean,
  serverListener?: ServerListener,
  clusters?: KnownClusters,
): Promise<Session> {
  const given = withServers<ConnectOptions>([options], ARGUMENT_NAME)
  checkFlag(given.noteWarnings, 'noteWarnings')
  if (given.callTimeoutMs !== undefined) checkTimeout(given.callTimeoutMs, 'callTimeoutMs')
  const { servers, timeoutMs = LIMITS.timeoutMs, signal } = given
  const addresses = parseAddresses(checkServers(servers))
  if (signal?.aborted) throw new DecreeError('cancelled', 'the call was cancelled', { cause: signal.reason })

  let onConnected = (_error?: DecreeError) => {}
  const connected = new Promise<void>((resolve, reject) => {
    onConnected = (error) => (error === undefined ? resolve() : reject(error))
  })
  const transport = dial ?? dialGrpc(credentialsOf(given))
  const session = new Session(
    addresses,
    onConnected,
    note,
    transport,
    willWrite,
    serverListener ?? createServerListener(given),
    clusters,
  )
  const explainTimeout = (error: DecreeError) => {
    if (error.code !== 'timeout') return error
    const tried = session.routes.all.map(({ address, lastError }) => lastError?.message ?? `${address} did not answer`)
    return new DecreeError('unreachable', `no server answered within ${timeoutMs} ms: ${tried.join('; ')}`)
  }
  try {
    await new Deadline({ timeoutMs, signal }).wait(() => connected, explainTimeout)
    return session
  } catch (error) {
    session.close()
    throw await addCallerStack(error)
  }
}
