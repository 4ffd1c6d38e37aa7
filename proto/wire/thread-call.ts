import type { IncomingHttpHeaders } from 'node:http'
import type { MessagePort } from 'node:worker_threads'

/**
 * A call from another thread to the node in the same process. It replaces a gRPC call of the method, with the same frames. The
 * client sends frames, and returns each null that it receives. The call ends when its port is closed.
 */
export interface ThreadCall {
  readonly method: 'session' | 'watch'
  /** The access token; empty: none. */
  readonly token: string
  /** Whether the call comes from the etcd port, whose programs have higher limits and may use leases. Default: false. */
  readonly isEtcd?: boolean
  readonly port: MessagePort
}

/**
 * What the node sends: the response headers, then frames, and the status of a call that it ends (`ending` null: OK). With null it asks
 * whether the client has received the frames before.
 */
export type NodeMessage =
  | Uint8Array
  | null
  | { readonly headers: IncomingHttpHeaders }
  | { readonly ending: { readonly code: number; readonly details: string } | null }
