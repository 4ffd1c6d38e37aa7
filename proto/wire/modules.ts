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
   * Maximum size of an encoded `StoredModule`, which must fit in one decree. Helpers can count several times toward
   * this limit, because each exported program includes a copy of the helpers that it uses.
   */
  storedBytesMax: 1024 * 1024,
} as const

/**
 * Marks a stored program call as read-only, as in `readonly call bank.balance`. The marker is part of the program text
 * because an older node would drop a new protobuf field when forwarding the request.
 */
export const READ_ONLY_PREFIX = 'readonly '

/**
 * Marks a stored program call that may write. Within a client session, such calls must have this prefix. Client
 * libraries that predate stored programs treat an unprefixed call as a read and would retry it under a new request
 * number, which could apply the write twice.
 */
export const WRITE_PREFIX = 'write '
