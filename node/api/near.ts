import type { handleUnaryCall, Server } from '@grpc/grpc-js'
import { type NearRequest, type NearResponse, NearService } from '../../proto/gen/decree/v1/store.ts'
import { limitRequestSize } from './unary.ts'

/** The maximum number of round-trip times accepted from one report. A well-behaved client sends one per node. */
const NODES_MAX = 64

/**
 * Serves the `Near` service, which helps the cluster place the leader near its clients. Each client reports its call
 * count and its round-trip time to each node, in ms. The reports are passed to `near`.
 */
export function serveNear(
  server: Server,
  near: (report: { readonly calls: number; readonly distances: ReadonlyMap<string, number> }) => void,
): void {
  const report: handleUnaryCall<NearRequest, NearResponse> = ({ request: { calls, distances } }, send) => {
    near({ calls, distances: new Map(distances.slice(0, NODES_MAX).map(({ address, ms }) => [address, ms])) })
    send(null, {})
  }
  server.addService({ report: limitRequestSize(NearService.report) }, { report })
}
