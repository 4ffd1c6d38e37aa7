import type { DeployModuleRequest, GetModuleRequest, RemoveModuleRequest } from '../gen/decree/v1/store.ts'

/** What an administrator does with stored modules. Each type corresponds to a method of the service `Admin`. */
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
   * Maximum size of an encoded `StoredModule`, which is written in one decree. Each exported program includes a copy of
   * its helpers.
   */
  storedBytesMax: 1024 * 1024,
} as const

/**
 * Marks a call as a read, as in `readonly call bank.balance`. The marker is part of the text because an older node
 * would drop a new field when it forwards the request.
 */
export const READ_ONLY_PREFIX = 'readonly '

/**
 * In a client's session, a call that may write must have this prefix. Client libraries that predate stored programs
 * treat an unprefixed call as a read, and would retry it under a new request number.
 */
export const WRITE_PREFIX = 'write '
