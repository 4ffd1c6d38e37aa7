import type {
  DeployModuleRequest,
  GetModuleRequest,
  IndexRequest,
  RemoveModuleRequest,
  StoredModule,
} from '../gen/decree/v1/store.ts'

/** A request to manage stored modules. Each `type` corresponds to a method of the `Admin` service. */
export type ModuleRequest =
  | { readonly type: 'list' }
  | ({ readonly type: 'get' } & GetModuleRequest)
  | ({ readonly type: 'deploy' } & DeployModuleRequest)
  | ({ readonly type: 'remove' } & RemoveModuleRequest)
  | ({ readonly type: 'index' } & IndexRequest)

/** The prefix of the keys that describe archives. A token that can read it can also read the declarations of modules. */
export const ARCHIVES_PREFIX = 'archive-progress/'

/** The rejection of a deployment without a module, or with a module whose level is above the leader's. */
export const NO_MODULE = 'The request contains no module.'

export function moduleIn(request: Partial<DeployModuleRequest>): StoredModule | undefined {
  return request.module ?? request.typedModule ?? request.keyedModule ?? request.leveledModule?.module
}

/** The leader enforces these limits when a module is deployed. */
export const MODULE_LIMITS = {
  /** Maximum number of modules in a cluster. The summaries of all modules must fit into one response. */
  modulesMax: 256,
  /** Maximum size of an encoded `StoredModule`. The limit ensures that a module fits in one value and one decree. */
  storedBytesMax: 2 * 1024 * 1024,
  /** Maximum total size of the summaries. */
  summariesBytesMax: 3.5 * 1024 * 1024,
} as const

/** The prefix for calling a stored program in read-only mode, as in `readonly call bank.balance`. */
export const READ_ONLY_PREFIX = 'readonly '

/**
 * The prefix for calling a stored program that may write, as in `write call bank.transfer`.
 *
 * In a client session, the server rejects a `call` without a prefix. A client that mistook it for a read would retry it
 * as a new request, and the program could write twice.
 */
export const WRITE_PREFIX = 'write '

/** The prefix that makes a program or call a dry run. No program can begin this way. */
export const DRY_RUN_PREFIX = 'dry run '

/** Follows `DRY_RUN_PREFIX` to ask for a profile. No program can begin this way, so 0.9.0 reports a syntax error. */
export const PROFILE_PREFIX = 'with profile '

/** The program that `migrate` adds to a module, to process one batch of keys. */
export const MIGRATION_PROGRAM = 'migrationBatch'
