import type { handleUnaryCall, Server } from '@grpc/grpc-js'
import { type NearRequest, type NearResponse, NearService } from '../../proto/gen/decree/v1/store.ts'
import { short } from './unary.ts'

/** Maximum number of distances in a report. A correct caller sends one per node. */
const NODES_MAX = 64

/**
 * Receives callers' reports of their call count and their distance to each node (round-trip time in ms, keyed by
 * address).
 */
export function serveNear(
  server: Server,
  near: (report: { readonly calls: number; readonly distances: ReadonlyMap<string, number> }) => void,
): void {
  const report: handleUnaryCall<NearRequest, NearResponse> = ({ request: { calls, distances } }, send) => {
    near({ calls, distances: new Map(distances.slice(0, NODES_MAX).map(({ address, ms }) => [address, ms])) })
    send(null, {})
  }
  server.addService({ report: short(NearService.report) }, { report })
}
