import { fileURLToPath } from 'node:url'
import {
  create,
  createFileRegistry,
  type FileRegistry,
  fromBinary,
  fromJson,
  type JsonValue,
  toBinary,
  toJson,
} from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt'
import { Client, type ClientDuplexStream, credentials, loadPackageDefinition, status } from '@grpc/grpc-js'
import { load } from '@grpc/proto-loader'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ProcessCluster } from '../support/cluster.ts'

interface ReflectionResponse {
  readonly messageResponse: string
  readonly listServicesResponse?: { readonly service: readonly { readonly name: string }[] }
  readonly fileDescriptorResponse?: { readonly fileDescriptorProto: readonly Uint8Array[] }
  readonly errorResponse?: { readonly errorCode: number; readonly errorMessage: string }
}

type ReflectionStream = ClientDuplexStream<object, ReflectionResponse>

interface Versions {
  readonly grpc: {
    readonly reflection: Record<
      string,
      {
        ServerReflection: new (
          address: string,
          credentials: unknown,
        ) => Client & { ServerReflectionInfo(): ReflectionStream }
      }
    >
  }
}

describe.each(['v1', 'v1alpha'])('gRPC server reflection %s', (version) => {
  let cluster: ProcessCluster
  let address: string
  let client: Client & { ServerReflectionInfo(): ReflectionStream }

  beforeAll(async () => {
    cluster = await ProcessCluster.start(1)
    address = cluster.addresses[0]!
    const description = `@grpc/reflection/build/proto/grpc/reflection/${version}/reflection.proto`
    const protocol = await load(fileURLToPath(import.meta.resolve(description)), { oneofs: true })
    const { grpc } = loadPackageDefinition(protocol) as unknown as Versions
    client = new grpc.reflection[version]!.ServerReflection(address, credentials.createInsecure())
  })

  afterAll(async () => {
    client?.close()
    await cluster?.stop()
  })

  /** Sends the requests on one stream, and returns the responses in order. */
  async function ask(...questions: readonly object[]): Promise<readonly ReflectionResponse[]> {
    const stream = client.ServerReflectionInfo()
    for (const question of questions) stream.write(question)
    stream.end()
    const answers: ReflectionResponse[] = []
    for await (const answer of stream) answers.push(answer as ReflectionResponse)
    return answers
  }

  /** Builds a registry from the file descriptors for a symbol. Throws if a reference cannot be resolved. */
  async function describeSymbol(symbol: string): Promise<FileRegistry> {
    const [answer] = await ask({ fileContainingSymbol: symbol })
    const files = answer?.fileDescriptorResponse?.fileDescriptorProto ?? []
    // Reverse the list, because the registry requires each file to come after its dependencies.
    const file = files.map((bytes) => fromBinary(FileDescriptorProtoSchema, bytes)).reverse()
    return createFileRegistry(create(FileDescriptorSetSchema, { file }))
  }

  it('lists the client services, but not the peer service', async () => {
    const [answer] = await ask({ listServices: '*' })
    expect(answer?.listServicesResponse?.service.map(({ name }) => name).sort()).toEqual([
      'client.KV',
      'decree.v1.Admin',
      'decree.v1.Near',
      'decree.v1.Store',
      'grpc.health.v1.Health',
    ])
    const [unknown] = await ask({ fileContainingSymbol: 'decree.v1.Peer' })
    expect(unknown?.errorResponse?.errorCode).toBe(status.NOT_FOUND)
  })

  it('responds to the requests on a stream in order', async () => {
    const answers = await ask({ listServices: '' }, { fileContainingSymbol: 'nobody' }, { listServices: '' })
    expect(answers.map(({ messageResponse }) => messageResponse)).toEqual([
      'listServicesResponse',
      'errorResponse',
      'listServicesResponse',
    ])
  })

  it.each([
    ['decree.v1.Store', ['session', 'execute', 'watch', 'status']],
    ['decree.v1.Near', ['report']],
    [
      'decree.v1.Admin',
      [
        'handOff',
        'changeMembers',
        'backup',
        'restore',
        'addToken',
        'revokeToken',
        'listTokens',
        'addTokenWithGrants',
        'updateToken',
        'setTokenValidity',
        'deployModule',
        'removeModule',
        'getModule',
        'listModules',
        'manageIndexes',
        'compact',
      ],
    ],
    ['client.KV', ['execute']],
    ['grpc.health.v1.Health', ['check', 'watch', 'list']],
  ])('describes %s', async (name, methods) => {
    const service = (await describeSymbol(name)).getService(name)
    expect(service?.methods.map(({ localName }) => localName)).toEqual(methods)
  })

  it.each([
    'decree.v1.Store.Execute',
    'decree.v1.Value.int',
    'decree.v1.Value.kind',
    'grpc.health.v1.HealthCheckResponse.ServingStatus.SERVING',
  ])('finds the file that defines %s', async (symbol) => {
    expect([...(await describeSymbol(symbol))]).not.toEqual([])
  })

  it('lets a client run a program without the .proto files', async () => {
    const execute = (await describeSymbol('decree.v1.Store.Execute')).getService('decree.v1.Store')?.method.execute
    expect(execute?.input.fields.map(({ name }) => name)).toEqual(['program', 'timeout_ms', 'request_id'])
    const parameters = [{ name: 'by', value: { map: { pairs: [{ key: 'a', value: { int: '7' } }] } } }]
    const request = fromJson(execute!.input, { program: { text: 'put "k" $by; get "k";', parameters } })
    const answer = await new Promise<JsonValue>((resolve, reject) => {
      new Client(address, credentials.createInsecure()).makeUnaryRequest(
        '/decree.v1.Store/Execute',
        (message: Uint8Array) => Buffer.from(message),
        (bytes: Buffer) => toJson(execute!.output, fromBinary(execute!.output, bytes)),
        toBinary(execute!.input, request),
        (error, json) => (error === null ? resolve(json ?? null) : reject(error)),
      )
    })
    expect(answer).toMatchObject({ committed: { revision: '1', value: { null: true } } })
  })

  it('rejects malformed requests and keeps serving', async () => {
    const raw = new Client(address, credentials.createInsecure())
    const path = `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`
    const same = (bytes: Buffer) => bytes
    const stream = raw.makeBidiStreamRequest(path, same, same)
    const refused = new Promise((resolve) => stream.on('error', resolve))
    stream.on('data', () => {})
    stream.write(Buffer.from([0xff, 0xff, 0xff]))
    expect(await refused).toMatchObject({
      code: status.INVALID_ARGUMENT,
      details: expect.stringMatching(/^the request cannot be decoded: .+\.$/),
    })
    raw.close()
    await expect(ask({ fileContainingSymbol: '.'.repeat(100_000) })).rejects.toMatchObject({
      code: status.INVALID_ARGUMENT,
    })
    expect(await ask({ listServices: '' })).toHaveLength(1)
  })
})
