import type { TlsSettings } from '../../../proto/transport/tls/credentials.ts'
import type { ThreadCall } from '../../../proto/wire/thread-call.ts'

/** How a node serves HTTP, or the API of etcd. */
export interface ServingOptions {
  /** `host:port` to listen on. */
  readonly address: string
  /** `host:port` of nodes, first that of the node itself. */
  readonly servers: readonly string[]
  /**
   * The certificates of the node. `isOptional`: clients may still connect without TLS, so HTTP has none yet. Null: without TLS.
   */
  readonly tls: TlsSettings | null
  /** The origins of other web pages that may use the API, such as `https://ops.example.org`. */
  readonly origins: readonly string[]
  readonly connectionsMax: number
  /** False for a server on PostgreSQL. Default true. */
  readonly hasHistory?: boolean
  /** The version of the software. */
  readonly version: string
  /** Shared memory with one element, which the node updates: the time for which it has known no leader, in ms. Default: always 0. */
  readonly leaderlessMs?: Int32Array
}

/** What the thread that serves clients tells its node. */
export type ServingNews =
  | { readonly type: 'listening' }
  /** It cannot listen, or an option is wrong. `why`: part of a sentence. */
  | { readonly type: 'refused'; readonly why: string }
  | { readonly type: 'call'; readonly call: ThreadCall }
  | {
      readonly type: 'log'
      readonly level: 'info' | 'warn' | 'error'
      readonly fields: object
      readonly message: string
    }

/** Receives messages for the log of the node. */
export interface ServingLog {
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
}
