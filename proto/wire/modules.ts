import type { DeployModuleRequest, GetModuleRequest, RemoveModuleRequest } from '../gen/decree/v1/store.ts'

/** A request to manage stored modules. Each `type` corresponds to a method of the `Admin` service. */
export type ModuleRequest =
  | { readonly type: 'list' }
  | ({ readonly type: 'get' } & GetModuleRequest)
  | ({ readonly type: 'deploy' } & DeployModuleRequest)
  | ({ readonly type: 'remove' } & RemoveModuleRequest)

/** The leader enforces these limits when a module is deployed. */
export const MODULE_LIMITS = {
  /** Maximum number of modules in a cluster. The summaries of all modules must fit into one response. */
  modulesMax: 256,
  /**
   * Maximum size of an encoded `StoredModule`. The limit ensures that a module fits in one decree. Each exported
   * program is stored with a copy of the programs that it calls, so shared code counts several times.
   */
  storedBytesMax: 1024 * 1024,
} as const

/**
 * The prefix for calling a stored program in read-only mode, as in `readonly call bank.balance`. We use a prefix
 * because an older node would drop a new protobuf field when forwarding the request. The program could then write.
 */
export const READ_ONLY_PREFIX = 'readonly '

/**
 * The prefix for calling a stored program that may write, as in `write call bank.transfer`.
 *
 * A client library that predates stored programs would mistake a bare `call` for a read. The library would retry the
 * call as a new request, and the program could write twice. The server therefore rejects a bare `call` in a client
 * session.
 */
export const WRITE_PREFIX = 'write '
