import { Client, credentials } from '@grpc/grpc-js'
import type { Codec } from '../../client/frontends/etcd/call.ts'
import { KVDefinition, LeaseDefinition } from '../../proto/gen/etcd.ts'

interface Method<Request, Response> {
  readonly name: string
  readonly requestType: Codec<Request>
  readonly responseType: Codec<Response>
}

/** A gRPC client that sends requests to etcd's KV service exactly as given. Calls reject with a `ServiceError`. */
export function connectKv(address: string) {
  const client = new Client(address, credentials.createInsecure(), { 'grpc.max_receive_message_length': -1 })
  const callOf =
    <Request, Response>(service: string, { name, requestType, responseType }: Method<Request, Response>) =>
    (request: Request) =>
      new Promise<Response>((resolve, reject) => {
        client.makeUnaryRequest(
          `/${service}/${name}`,
          (message: Request) => Buffer.from(requestType.encode(message).finish()),
          (bytes) => responseType.decode(bytes),
          request,
          (error, response) => (response === undefined ? reject(error) : resolve(response)),
        )
      })
  const { fullName, methods } = KVDefinition
  return {
    range: callOf(fullName, methods.range),
    put: callOf(fullName, methods.put),
    deleteRange: callOf(fullName, methods.deleteRange),
    txn: callOf(fullName, methods.txn),
    compact: callOf(fullName, methods.compact),
    leaseGrant: callOf(LeaseDefinition.fullName, LeaseDefinition.methods.leaseGrant),
    close: () => client.close(),
  }
}

export type KvClient = ReturnType<typeof connectKv>
