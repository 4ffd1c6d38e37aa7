import type { handleBidiStreamingCall, Server } from '@grpc/grpc-js'
import {
  type ServerReflectionResponse,
  ServerReflectionService,
} from '../../proto/gen/grpc/reflection/v1/reflection.ts'
import { RAW_REQUESTS } from '../shared/frames.ts'
import { decode, limitRequestSize } from './unary.ts'

/**
 * Serves gRPC reflection (v1 and v1alpha), so that tools such as grpcurl can list and describe the client-facing
 * services. `decree.v1.Peer` is not included, because it is internal to the cluster and may change in any release.
 *
 * The service descriptors are loaded lazily, because loading them would delay startup and most nodes never receive a
 * reflection request.
 */
export function serveReflection(server: Server): void {
  const { requestDeserialize } = limitRequestSize(ServerReflectionService.serverReflectionInfo)
  let loading: Promise<typeof import('./descriptions.ts')> | undefined
  const serverReflectionInfo: handleBidiStreamingCall<Buffer, ServerReflectionResponse> = (call) => {
    const reject = (rejection: object): void => void call.emit('error', rejection)
    // Responses stay in request order, because callbacks on the same promise run in order.
    const whenLoaded = (act: (descriptions: typeof import('./descriptions.ts')) => void): void => {
      loading ??= import('./descriptions.ts')
      loading.then(act).catch(reject)
    }
    call.on('data', (question: Buffer) => {
      decode(
        () => requestDeserialize(question),
        reject,
        (request) => whenLoaded(({ respond }) => call.write(respond(request))),
      )
    })
    call.on('end', () => whenLoaded(() => call.end()))
  }
  // Both protocol versions use the same message types, so one handler serves both.
  for (const version of ['v1', 'v1alpha']) {
    const path = `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`
    const method = { ...ServerReflectionService.serverReflectionInfo, ...RAW_REQUESTS, path }
    server.addService({ serverReflectionInfo: method }, { serverReflectionInfo })
  }
}
