import type { IncomingHttpHeaders } from 'node:http'
import type { MessagePort } from 'node:worker_threads'

/**
 * A call to the node from another thread in the same process. It carries the same frames as the equivalent gRPC call,
 * and ends when its port is closed.
 *
 * For flow control, the node occasionally sends null. The client echoes it to acknowledge all earlier frames.
 */
export interface ThreadCall {
  readonly method: 'session' | 'watch'
  /** The access token, or an empty string. */
  readonly token: string
  /**
   * Whether the call comes from the etcd frontend, whose programs have higher limits and may use leases. Default:
   * false.
   */
  readonly isEtcd?: boolean
  readonly port: MessagePort
}

/**
 * A message from the node to the client:
 * - `{ headers }` carries the response headers, and is sent first.
 * - A `Uint8Array` is a frame.
 * - Null asks the client to acknowledge the preceding frames.
 * - `{ ending }` finishes the call with an error status, or successfully if `ending` is null.
 */
export type NodeMessage =
  | Uint8Array
  | null
  | { readonly headers: IncomingHttpHeaders }
  | { readonly ending: { readonly code: number; readonly details: string } | null }
