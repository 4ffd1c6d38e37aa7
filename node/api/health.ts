import { type handleServerStreamingCall, type handleUnaryCall, type Server, status } from '@grpc/grpc-js'
import {
  HealthCheckResponse_ServingStatus as Health,
  type HealthCheckRequest,
  type HealthCheckResponse,
  type HealthListResponse,
  HealthService,
} from '../../proto/gen/health/v1/health.ts'
import { RAW_REQUESTS } from '../shared/frames.ts'
import { decode, limitRequestSize } from './unary.ts'

/** The service names that a health check can ask about. The empty name stands for the whole server. */
const SERVICES = ['', 'decree.v1.Store']

/**
 * Serves gRPC's health checking protocol for the node as a whole and for `decree.v1.Store`. The initial status is
 * NOT_SERVING.
 */
export function serveHealth(server: Server): { setServing(serving: boolean): void } {
  let health = Health.NOT_SERVING
  const watchers = new Set<() => void>()
  const { requestDeserialize } = limitRequestSize(HealthService.check)
  const read = (request: Buffer) => (): HealthCheckRequest => requestDeserialize(request)
  const check: handleUnaryCall<Buffer, HealthCheckResponse> = ({ request }, send) => {
    decode(read(request), send, ({ service }) => {
      if (SERVICES.includes(service)) send(null, { status: health })
      else send({ code: status.NOT_FOUND, details: `there is no service ${service}.` })
    })
  }
  const list: handleUnaryCall<Buffer, HealthListResponse> = (_, send) => {
    send(null, { statuses: new Map(SERVICES.map((name) => [name, { status: health }])) })
  }
  const watch: handleServerStreamingCall<Buffer, HealthCheckResponse> = (call) => {
    const reject = (rejection: object): void => void call.emit('error', rejection)
    decode(read(call.request), reject, ({ service }) => {
      if (!SERVICES.includes(service)) return void call.write({ status: Health.SERVICE_UNKNOWN })
      const notify = (): void => void call.write({ status: health })
      watchers.add(notify)
      call.on('cancelled', () => watchers.delete(notify))
      notify()
    })
  }
  const definition = {
    check: { ...HealthService.check, ...RAW_REQUESTS },
    list: { ...HealthService.list, ...RAW_REQUESTS },
    watch: { ...HealthService.watch, ...RAW_REQUESTS },
  }
  server.addService(definition, { check, list, watch })
  return {
    setServing: (serving) => {
      const before = health
      health = serving ? Health.SERVING : Health.NOT_SERVING
      // Notify watchers only when the status changes.
      if (health !== before) for (const notify of watchers) notify()
    },
  }
}
