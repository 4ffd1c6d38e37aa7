import type { handleBidiStreamingCall, Server } from '@grpc/grpc-js'
import {
  type ServerReflectionResponse,
  ServerReflectionService,
} from '../../proto/gen/grpc/reflection/v1/reflection.ts'
import { RAW_REQUESTS } from '../shared/frames.ts'
import { decode, short } from './unary.ts'

/**
 * Serves gRPC's reflection, versions v1 and v1alpha, so that tools such as grpcurl can list and describe the services
 * for clients. `decree.v1.Peer` is not included: it is internal to the cluster and may change with every version.
 *
 * The descriptions are loaded at the first request, because most nodes never get one, and loading would delay their
 * start.
 */
export function serveReflection(server: Server): void {
  const { requestDeserialize } = short(ServerReflectionService.serverReflectionInfo)
  let loading: Promise<typeof import('./descriptions.ts')> | undefined
  const serverReflectionInfo: handleBidiStreamingCall<Buffer, ServerReflectionResponse> = (call) => {
    const refuse = (refusal: object): void => void call.emit('error', refusal)
    // Responses stay in request order, because callbacks on the same promise run in order.
    const afterwards = (act: (descriptions: typeof import('./descriptions.ts')) => void): void => {
      loading ??= import('./descriptions.ts')
      loading.then(act).catch(refuse)
    }
    call.on('data', (question: Buffer) => {
      decode(
        () => requestDeserialize(question),
        refuse,
        (request) => afterwards(({ answer }) => call.write(answer(request))),
      )
    })
    call.on('end', () => afterwards(() => call.end()))
  }
  // The messages of both versions are the same.
  for (const version of ['v1', 'v1alpha']) {
    const path = `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`
    const method = { ...ServerReflectionService.serverReflectionInfo, ...RAW_REQUESTS, path }
    server.addService({ serverReflectionInfo: method }, { serverReflectionInfo })
  }
}
