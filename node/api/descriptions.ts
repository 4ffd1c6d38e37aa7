import { createFileRegistry, type DescFile, fromBinary, toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt'
import { status } from '@grpc/grpc-js'
import type {
  ServerReflectionRequest,
  ServerReflectionResponse,
} from '../../proto/gen/grpc/reflection/v1/reflection.ts'
import { SERVICES } from '../../proto/gen/services.ts'

type ReflectionResponse = ServerReflectionResponse['messageResponse']

const REGISTRY = createFileRegistry(fromBinary(FileDescriptorSetSchema, Buffer.from(SERVICES, 'base64')))

/** Answers a reflection request about the client-facing services. */
export function respond(request: ServerReflectionRequest): ServerReflectionResponse {
  return { validHost: request.host, originalRequest: request, messageResponse: responseTo(request.messageRequest) }
}

function responseTo(question: ServerReflectionRequest['messageRequest']): ReflectionResponse {
  switch (question?.$case) {
    case 'listServices': {
      const services = [...REGISTRY].filter(({ kind }) => kind === 'service')
      return { $case: 'listServicesResponse', value: { service: services.map(({ typeName: name }) => ({ name })) } }
    }
    case 'fileByFilename':
      return describe(REGISTRY.getFile(question.value))
    case 'fileContainingSymbol':
      return describe(findDeclaringFile(question.value))
    default:
      // The remaining request types ask about protobuf extensions, which these services do not use.
      return describe(undefined)
  }
}

/** Finds the .proto file that declares `symbol`. The symbol can name a type or a member, such as a method. */
function findDeclaringFile(symbol: string): DescFile | undefined {
  const dot = Math.max(0, symbol.lastIndexOf('.'))
  const within = REGISTRY.get(symbol.slice(0, dot))
  const part = symbol.slice(dot + 1)
  return (REGISTRY.get(symbol) ?? (membersOf(within).some(({ name }) => name === part) ? within : undefined))?.file
}

function membersOf(within: ReturnType<typeof REGISTRY.get>): readonly { readonly name: string }[] {
  if (within?.kind === 'service') return within.methods
  if (within?.kind === 'enum') return within.values
  return within?.kind === 'message' ? [...within.fields, ...within.oneofs] : []
}

/**
 * Builds a reflection response that contains a .proto file's descriptor, followed by the descriptors of all its
 * dependencies.
 */
function describe(file: DescFile | undefined): ReflectionResponse {
  if (file === undefined) {
    return { $case: 'errorResponse', value: { errorCode: status.NOT_FOUND, errorMessage: 'not found.' } }
  }
  const files = new Set([file])
  for (const { dependencies } of files) for (const needed of dependencies) files.add(needed)
  const encode = ({ proto }: DescFile): Buffer => Buffer.from(toBinary(FileDescriptorProtoSchema, proto))
  return { $case: 'fileDescriptorResponse', value: { fileDescriptorProto: Array.from(files, encode) } }
}
