import type { handleUnaryCall, Server } from '@grpc/grpc-js'
import { type NearRequest, type NearResponse, NearService } from '../../proto/gen/decree/v1/store.ts'
import { limitRequestSize } from './unary.ts'

/** The maximum number of round-trip times accepted from one report. A well-behaved client sends one per node. */
const NODES_MAX = 64

/**
 * Serves the `Near` service, through which clients report their call count and their round-trip time to each node (in
 * ms, keyed by address). Each report is passed to `near`.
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
