import '../proto/transport/load-grpc.ts'

import {
  type EmbeddedServer,
  type ServerEnd as End,
  type Log,
  type Network,
  PostgresRejection,
  type SettingOptions,
  type Storage,
  startEmbedded,
  UsageError,
  withOptionNames,
} from '../node/server/embedded.ts'
import { checkObject, invalid } from './arguments.ts'
import { DecreeError } from './errors.ts'
import { checkComponents } from './in-process/parts.ts'
import { startError } from './in-process/start-error.ts'

export type { Log, Network, Storage } from '../node/server/embedded.ts'

/** Options of `startServer`: the settings of the `server` command in camelCase, plus custom components. */
export interface ServerOptions extends SettingOptions {
  /** Custom storage for the node's data, used instead of `dataDir`. */
  readonly storage?: Storage
  /**
   * A custom transport between nodes, used instead of gRPC. It must be the same on all nodes. Clients still use gRPC.
   */
  readonly network?: Network
  /** A custom logger. By default, messages are printed to standard output, according to `logLevel` and `logFormat`. */
  readonly log?: Log
}

/** Why a server shut down. */
export interface ServerEnd {
  /**
   * Why the server shut down:
   * - `stopped`: `stop` was called.
   * - `removed`: the node is no longer a member of its cluster.
   * - `failed`: the node could not continue, for example because its disk was full. The reason remains `failed` even if
   *   `stop` is called afterwards.
   */
  readonly reason: 'stopped' | 'removed' | 'failed'
  /** The reason in one sentence; empty for `stopped`. */
  readonly message: string
  /** The error that caused the shutdown, if any. */
  readonly cause?: unknown
}

/** A node that runs in this process and serves clients, started by `startServer`. */
export interface Server extends AsyncDisposable {
  /** The id of the node: 16 hexadecimal digits. */
  readonly id: string
  /** The `ip:port` address at which clients and other nodes reach this node. */
  readonly address: string
  /** Resolves once the server has shut down for any reason and closed its ports and storage. Never rejects. */
  readonly ended: Promise<ServerEnd>
  /**
   * Stops the server gracefully, like sending SIGTERM to the `server` command. The node hands off leadership and tries
   * to respond to pending requests. Resolves once the server has closed its ports and storage. May be called
   * repeatedly.
   *
   * Throws `DecreeError` with code `internal` if a resource could not be released, for example because custom storage
   * failed to close.
   */
  stop(): Promise<void>
}

/**
 * Starts a node in this process, with all the features of the `server` command. Resolves once the node is serving
 * clients. The cluster is not available until a majority of its nodes are running.
 *
 * Throws `DecreeError`:
 * - `invalid_argument` if an option is invalid, or if an address or the stored data cannot be used.
 * - `version_mismatch` if the data was written by a newer version.
 * - `internal` if the data is corrupt or a write fails.
 */
export async function startServer(options: ServerOptions): Promise<Server> {
  checkObject(options, 'the options')
  const { storage, network, log, ...settings } = options
  checkComponents(options)
  checkStorageOptions(options)
  let server: EmbeddedServer
  try {
    server = await startEmbedded(settings, {
      ...(storage === undefined ? {} : { storage }),
      ...(network === undefined ? {} : { network }),
      ...(log === undefined ? {} : { log }),
    })
  } catch (error) {
    throw convertStartError(error)
  }
  const { id, address } = server
  const stop = () =>
    server.stop().catch((error: unknown) => {
      throw DecreeError.from(error)
    })
  return { id, address, ended: server.ended.then(endOf), stop, [Symbol.asyncDispose]: stop }
}

function checkStorageOptions({ storage, ...settings }: ServerOptions): void {
  if (storage === undefined) return
  const other = (['dataDir', 'store', 'memory'] as const).find((name) => settings[name] !== undefined)
  if (other !== undefined) throw invalid(`storage and ${other} cannot be used together`)
}

function convertStartError(error: unknown): DecreeError {
  if (error instanceof UsageError) return new DecreeError('invalid_argument', error.message, { cause: error })
  if (error instanceof PostgresRejection) return new DecreeError(error.code, error.message, { cause: error })
  const { code, message } = startError(error)
  return new DecreeError(code, withOptionNames(message), { cause: error })
}

function endOf(end: End | null): ServerEnd {
  if (end === null) return { reason: 'stopped', message: '' }
  if (end.type === 'usage') return { reason: 'failed', message: withOptionNames(end.error.message), cause: end.error }
  if (end.type === 'removed') return { reason: 'removed', message: withOptionNames(end.why) }
  return {
    reason: 'failed',
    message: withOptionNames(end.why),
    ...(end.error === undefined ? {} : { cause: end.error }),
  }
}
