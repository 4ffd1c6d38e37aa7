import '../proto/transport/load-grpc.ts'

export * from '../node/conformance/index.ts'
