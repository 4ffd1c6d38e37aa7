import { once } from 'node:events'
import { status } from '@grpc/grpc-js'
import {
  HealthCheckResponse_ServingStatus as Health,
  HealthCheckRequest,
  HealthCheckResponse,
} from '../../../proto/gen/health/v1/health.ts'
import type { EtcdCall, Send } from './call.ts'
import { EtcdError } from './errors.ts'

const TYPES: object = { requestType: HealthCheckRequest, responseType: HealthCheckResponse }

export const HealthDefinition = {
  fullName: 'grpc.health.v1.Health',
  methods: {
    check: { name: 'Check', responseStream: false, ...TYPES },
    watch: { name: 'Watch', responseStream: true, ...TYPES },
  },
}

/** gRPC's health service. As in etcd, it knows only the empty service name, and needs neither a token nor a leader. */
export const health = {
  async check(_: EtcdCall, { service }: HealthCheckRequest): Promise<HealthCheckResponse> {
    if (service !== '') throw new EtcdError(status.NOT_FOUND, 'unknown service', '')
    return { status: Health.SERVING }
  },

  async watch({ signal }: EtcdCall, requests: AsyncIterable<HealthCheckRequest>, send: Send<HealthCheckResponse>) {
    for await (const { service } of requests)
      await send({ status: service === '' ? Health.SERVING : Health.SERVICE_UNKNOWN })
    if (!signal.aborted) await once(signal, 'abort')
  },
}
