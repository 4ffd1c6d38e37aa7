import type {
  DeployModuleRequest,
  GetModuleRequest,
  IndexRequest,
  RemoveModuleRequest,
  StoredModule,
} from '../gen/decree/v1/store.ts'
import { FEATURES, SYNTAX_FEATURES, type SyntaxFeature } from './features.ts'

/** A request to manage stored modules. Each `type` corresponds to a method of the `Admin` service. */
export type ModuleRequest =
  | { readonly type: 'list' }
  | ({ readonly type: 'get' } & GetModuleRequest)
  | ({ readonly type: 'deploy' } & DeployModuleRequest)
  | ({ readonly type: 'remove' } & RemoveModuleRequest)
  | ({ readonly type: 'index' } & IndexRequest)

/** The rejection of a deployment without a module. Older versions also respond with it to a field that they lack. */
export const NO_MODULE = 'The request contains no module.'

/** The feature that a deployment needs in addition to `modules`. Undefined, too, if this release does not know it. */
export function syntaxOf({ typedModule, keyedModule, leveledModule }: DeployModuleRequest): SyntaxFeature | undefined {
  if (leveledModule) return SYNTAX_FEATURES.find((name) => FEATURES[name].level === leveledModule.level)
  return keyedModule ? 'declaredKeys' : typedModule ? 'types' : undefined
}

export function moduleIn(request: Partial<DeployModuleRequest>): StoredModule | undefined {
  return request.module ?? request.typedModule ?? request.keyedModule ?? request.leveledModule?.module
}

/** Puts a module in a field that only the releases with its syntax read. `indexes` contains definitions. */
export function deploymentOf(
  module: StoredModule,
  syntax: SyntaxFeature | undefined,
  indexes: string[],
): DeployModuleRequest {
  if (syntax === undefined) return { module }
  if (syntax === 'types') return { module: undefined, typedModule: module }
  if (syntax === 'declaredKeys') return { module: undefined, keyedModule: module }
  return { module: undefined, leveledModule: { module, level: FEATURES[syntax].level, indexes } }
}

/** The leader enforces these limits when a module is deployed. */
export const MODULE_LIMITS = {
  /** Maximum number of modules in a cluster. The summaries of all modules must fit into one response. */
  modulesMax: 256,
  /** Maximum size of an encoded `StoredModule`. The limit ensures that a module fits in one value and one decree. */
  storedBytesMax: 2 * 1024 * 1024,
  /** The limits of 0.6.0. A module beyond them is packed, which needs the feature `calendars`. */
  unpacked: { storedBytesMax: 1024 * 1024, sourceBytesMax: 256 * 1024, exportsMax: 128 },
  /** Maximum total size of the summaries after a packed module is deployed. Unpacked ones can add up to 2.4 MiB. */
  summariesBytesMax: 1024 * 1024,
} as const

/**
 * The prefix for calling a stored program in read-only mode, as in `readonly call bank.balance`.
 *
 * Using a new protobuf field instead would be unsafe: an older node would drop the field when forwarding the request,
 * and the program would be allowed to write.
 */
export const READ_ONLY_PREFIX = 'readonly '

/**
 * The prefix for calling a stored program that may write, as in `write call bank.transfer`.
 *
 * In a client session, the server rejects a `call` without a prefix. This rule protects older client libraries, which
 * mistake a `call` for a read. They would retry it as a new request, and the program could write twice.
 */
export const WRITE_PREFIX = 'write '

/**
 * The prefix that makes a program or call a dry run. No program can begin this way, so every older node rejects the
 * request, whereas it would ignore a new field and commit.
 */
export const DRY_RUN_PREFIX = 'dry run '

/** The program that `migrate` adds to a module, to process one batch of keys. */
export const MIGRATION_PROGRAM = 'migrationBatch'
