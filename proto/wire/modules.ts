import type { DeployModuleRequest, GetModuleRequest, RemoveModuleRequest } from '../gen/decree/v1/store.ts'

/** What an administrator does with stored modules. Each type corresponds to a method of the service `Admin`. */
export type ModuleRequest =
  | { readonly type: 'list' }
  | ({ readonly type: 'get' } & GetModuleRequest)
  | ({ readonly type: 'deploy' } & DeployModuleRequest)
  | ({ readonly type: 'remove' } & RemoveModuleRequest)

/** The leader enforces these limits when a module is deployed. */
export const MODULE_LIMITS = {
  /** Modules in a cluster. The summaries of all modules must fit into one response. */
  modulesMax: 256,
  /** An encoded `StoredModule`, in which each exported program repeats its helpers. It is written in one decree. */
  storedBytesMax: 1024 * 1024,
} as const

/**
 * Put before `call bank.balance`, this makes the call a read. It is part of the text because an older node would drop a new field
 * when it forwards the request.
 */
export const READ_ONLY_PREFIX = 'readonly '

/**
 * In a client's session, a call that may write must have this prefix. Libraries that predate stored programs take a plain call for a
 * read, and would retry it under a new request number.
 */
export const WRITE_PREFIX = 'write '
