import { join } from 'node:path'
import { Client, credentials, loadPackageDefinition, type ServiceClientConstructor } from '@grpc/grpc-js'
import { loadSync } from '@grpc/proto-loader'
import { protoPath as healthProto } from 'grpc-health-check'
import { expect } from 'vitest'
import { ROOT } from './blocks.ts'

/**
 * Emulates `grpcurl -plaintext [-d JSON] ADDRESS [list | describe NAME | SERVICE/METHOD]`, because grpcurl may not be
 * installed. Services and methods are looked up in the .proto files. Server reflection is tested separately.
 */
export async function callAsGrpcurl(command: string): Promise<void> {
  const match = /^grpcurl -plaintext (?:-d '([^']*)' )?(\S+) (?:(list)|describe (\S+)|(\S+)\/(\w+))$/.exec(command)
  if (match === null) throw new Error(`unsupported grpcurl command: ${command}`)
  const [, json = '{}', address = '', list, described, service, method = ''] = match
  const name = described ?? service
  if (list !== undefined) return callMethod(address, serviceNamed('grpc.health.v1.Health'), 'Check', {})
  if (name === undefined) throw new Error(`no service is named: ${command}`)
  const Service = serviceNamed(name)
  if (service !== undefined) await callMethod(address, Service, method, JSON.parse(json) as object)
}

function serviceNamed(name: string): ServiceClientConstructor {
  const files = ['decree/v1/store.proto', 'client.proto', healthProto]
  let found: unknown = loadPackageDefinition(loadSync(files, { includeDirs: [join(ROOT, 'proto')], keepCase: true }))
  for (const part of name.split('.')) found = (found as Record<string, unknown> | undefined)?.[part]
  if (typeof found !== 'function') throw new Error(`there is no service ${name}`)
  return found as ServiceClientConstructor
}

/** Calls the gRPC method `name`. Like grpcurl, fails if the request contains unknown fields. */
async function callMethod(
  address: string,
  Service: ServiceClientConstructor,
  name: string,
  request: object,
): Promise<void> {
  const client = new Service(address, credentials.createInsecure())
  const method = Service.service[name]
  if (method === undefined) throw new Error(`the service has no method ${name}`)
  const understood: unknown = method.requestDeserialize(method.requestSerialize(request))
  expect(understood).toMatchObject(request)
  const { path, requestSerialize, responseDeserialize } = method
  const answer = await new Promise((resolve, reject) => {
    Client.prototype.makeUnaryRequest.call(
      client,
      path,
      requestSerialize,
      responseDeserialize,
      request,
      (error, value) => (error === null ? resolve(value) : reject(error)),
    )
  })
  client.close()
  expect(answer).toBeTypeOf('object')
}
