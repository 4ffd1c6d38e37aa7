// Generates proto/gen from the .proto files.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { posix } from 'node:path'
import { WIRE_VALUE } from './layout.mjs'
import { run } from './steps.mjs'
import { generateTagModules } from './tags.mjs'

const OUTPUT = 'proto/gen'

/** The directories in which protoc looks for our .proto files and for those of gRPC's standard services. */
const INCLUDE_PATHS = ['proto', 'node_modules/grpc-health-check/proto', 'node_modules/@grpc/reflection/build/proto']

const MESSAGE_FILES = ['decree/v1/store.proto', 'decree/v1/record.proto', 'decree/v1/peer.proto']

const TS_PROTO_DEFAULTS = {
  env: 'node',
  esModuleInterop: true,
  exportCommonSymbols: false,
  forceLong: 'number',
  importSuffix: '.ts',
  oneof: 'unions-value',
  outputJsonMethods: false,
  outputPartialMethods: false,
  outputServices: 'grpc-js',
  useMapType: true,
  useOptionals: 'none',
}

export function generateProtos() {
  rmSync(OUTPUT, { recursive: true, force: true })
  mkdirSync(OUTPUT, { recursive: true })

  // These messages use a handwritten `Value` codec that passes values through without decoding them. The `Value` codec
  // generated below is only a reference implementation for tests.
  generateCodecs(MESSAGE_FILES, { 'Mdecree/v1/value.proto': posix.relative(`${OUTPUT}/decree/v1`, WIRE_VALUE) })
  // Users can put any 64-bit integer in these messages, so use bigint.
  //
  // Order matters: the call above also generates value.ts, without bigint, and we must overwrite that file.
  generateCodecs(['client.proto', 'decree/v1/value.proto'], { forceLong: 'bigint' })
  generateCodecs(['health/v1/health.proto', 'grpc/reflection/v1/reflection.proto'])
  // etcd also has a JSON API, which spells field names exactly as the .proto files do.
  generateCodecs(['etcd.proto', 'etcd-lock.proto', 'etcd-election.proto'], {
    forceLong: 'bigint',
    outputJsonMethods: true,
    outputServices: 'generic-definitions',
    protoJsonFormat: false,
    snakeToCamel: 'keys',
  })

  for (const { path, code } of generateTagModules(compileDescriptors([...MESSAGE_FILES, 'client.proto']))) {
    writeFileSync(`${OUTPUT}/${path}`, code)
  }

  // The reflection service returns these descriptors.
  const services = compileDescriptors(['decree/v1/store.proto', 'client.proto', 'health/v1/health.proto'])
  writeFileSync(`${OUTPUT}/services.ts`, `export const SERVICES = '${services.toString('base64')}'\n`)
}

/**
 * @param {readonly string[]} files
 * @param {Record<string, string | boolean>} options Options to pass to ts-proto.
 */
function generateCodecs(files, options = {}) {
  const flags = Object.entries({ ...TS_PROTO_DEFAULTS, ...options }).map(([name, value]) => `${name}=${value}`)
  protoc(files, [
    '--plugin=protoc-gen-ts_proto=node_modules/.bin/protoc-gen-ts_proto',
    `--ts_proto_out=${OUTPUT}`,
    `--ts_proto_opt=${flags.join(',')}`,
  ])
}

/**
 * Returns an encoded `FileDescriptorSet` of the files and their imports.
 * @param {readonly string[]} files
 */
function compileDescriptors(files) {
  const temporary = `${OUTPUT}/descriptors.binpb`
  protoc(files, ['--include_imports', `--descriptor_set_out=${temporary}`])
  const descriptors = readFileSync(temporary)
  rmSync(temporary)
  return descriptors
}

/**
 * @param {readonly string[]} files
 * @param {readonly string[]} flags
 */
function protoc(files, flags) {
  run('node_modules/.bin/protoc', [...flags, ...INCLUDE_PATHS.map((path) => `-I${path}`), ...files])
}
