import { fileURLToPath } from 'node:url'
import { fromBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { Client, type ClientDuplexStream, credentials, loadPackageDefinition, Metadata } from '@grpc/grpc-js'
import { load } from '@grpc/proto-loader'

/** A call's final status, and all data that the server sent. */
export interface GrpcOutcome {
  readonly code: number
  readonly details: string
  readonly received: Buffer
}

/** Returns call metadata that carries `secret` as a bearer token. If `secret` is empty, no token is added. */
export function bearerMetadata(secret: string): Metadata {
  const metadata = new Metadata()
  if (secret !== '') metadata.set('authorization', `Bearer ${secret}`)
  return metadata
}

/**
 * Calls a unary or streaming gRPC method. Sends the pre-encoded messages, and then half-closes the stream. If the
 * server leaves the stream open, the call fails with DEADLINE_EXCEEDED after `openMs`.
 */
export function callAny(
  address: string,
  path: string,
  messages: readonly Uint8Array[],
  secret: string,
  openMs = 2_000,
): Promise<GrpcOutcome> {
  const client = new Client(address, credentials.createInsecure())
  const identity = (bytes: Buffer): Buffer => bytes
  const call = client.makeBidiStreamRequest(path, identity, identity, bearerMetadata(secret), {
    deadline: Date.now() + openMs,
  })
  const received: Buffer[] = []
  return new Promise((resolve) => {
    call.on('data', (message: Buffer) => received.push(message))
    call.on('error', () => undefined)
    call.on('status', ({ code, details }) => {
      client.close()
      resolve({ code, details, received: Buffer.concat(received) })
    })
    for (const message of messages) call.write(Buffer.from(message))
    call.end()
  })
}

interface ReflectionResponse {
  readonly listServicesResponse?: { readonly service: readonly { readonly name: string }[] }
  readonly fileDescriptorResponse?: { readonly fileDescriptorProto: readonly Uint8Array[] }
}

interface Reflection extends Client {
  ServerReflectionInfo(metadata: Metadata): ClientDuplexStream<object, ReflectionResponse>
}

/** Returns the paths of all methods listed by gRPC server reflection, including the reflection service's own. */
export async function allMethods(address: string, secret: string): Promise<readonly string[]> {
  const file = '@grpc/reflection/build/proto/grpc/reflection/v1/reflection.proto'
  const loaded = loadPackageDefinition(await load(fileURLToPath(import.meta.resolve(file)), { oneofs: true }))
  const { ServerReflection } = (
    loaded as unknown as {
      grpc: { reflection: { v1: { ServerReflection: new (address: string, by: unknown) => Reflection } } }
    }
  ).grpc.reflection.v1
  const client = new ServerReflection(address, credentials.createInsecure())
  const ask = async (...questions: readonly object[]): Promise<readonly ReflectionResponse[]> => {
    const stream = client.ServerReflectionInfo(bearerMetadata(secret))
    for (const question of questions) stream.write(question)
    stream.end()
    const answers: ReflectionResponse[] = []
    for await (const answer of stream) answers.push(answer as ReflectionResponse)
    return answers
  }
  try {
    const [list] = await ask({ listServices: '*' })
    const services = list?.listServicesResponse?.service.map(({ name }) => name) ?? []
    const described = await ask(...services.map((name) => ({ fileContainingSymbol: name })))
    const paths = new Set(['v1', 'v1alpha'].map((v) => `/grpc.reflection.${v}.ServerReflection/ServerReflectionInfo`))
    for (const bytes of described.flatMap((answer) => answer.fileDescriptorResponse?.fileDescriptorProto ?? [])) {
      const { package: scope, service } = fromBinary(FileDescriptorProtoSchema, bytes)
      for (const { name, method } of service) {
        if (services.includes(`${scope}.${name}`))
          for (const each of method) paths.add(`/${scope}.${name}/${each.name}`)
      }
    }
    return [...paths].sort()
  } finally {
    client.close()
  }
}
