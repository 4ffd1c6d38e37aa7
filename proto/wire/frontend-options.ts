import type { TlsSettings } from '../transport/tls/credentials.ts'
import type { ThreadCall } from './thread-call.ts'

/** The settings with which a node serves the HTTP API or the etcd API. */
export interface ServingOptions {
  /** `host:port` to listen on. */
  readonly address: string
  /** The `host:port` address of each node. The local node's address comes first. */
  readonly servers: readonly string[]
  /**
   * The node's TLS settings, or null if TLS is off. If the settings make TLS optional for clients, HTTP is served
   * unencrypted.
   */
  readonly tls: TlsSettings | null
  /** The origins from which browsers may make cross-origin (CORS) requests, such as `https://ops.example.org`. */
  readonly origins: readonly string[]
  readonly connectionsMax: number
  /**
   * Whether the server keeps a history of recent revisions. Defaults to true. A server backed by PostgreSQL sets this
   * to false.
   */
  readonly hasHistory?: boolean
  /** The Decree version. */
  readonly version: string
  /**
   * A one-element shared array in which the node stores how long it has been without a leader, in ms. If omitted, the
   * node is assumed to always have a leader.
   */
  readonly leaderlessMs?: Int32Array
}

/** Messages that the HTTP or etcd frontend thread sends to the node. */
export type FrontendMessage =
  | { readonly type: 'listening' }
  /** The thread has run a full garbage collection; see `node/server/heap-headroom.ts`. */
  | { readonly type: 'collected' }
  /**
   * The thread failed to start: either it could not listen on the address, or an option was invalid. `why` is the
   * reason, as a sentence fragment.
   */
  | { readonly type: 'refused'; readonly why: string }
  | { readonly type: 'call'; readonly call: ThreadCall }
  | {
      readonly type: 'log'
      readonly level: 'info' | 'warn' | 'error'
      readonly fields: object
      readonly message: string
    }

/** A logger that writes to the node's log. */
export interface ServingLog {
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
}
