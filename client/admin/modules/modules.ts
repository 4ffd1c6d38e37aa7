import { abbreviate } from '../../../lang/diagnostics/abbreviate.ts'
import { definitionOf } from '../../../lang/indexes/definition.ts'
import { formatSignature } from '../../../lang/module/signature.ts'
import type { StoredModule } from '../../../proto/gen/decree/v1/store.ts'
import { CALL_OPTIONS, checkOptions, invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { checkRange } from '../../program/scan.ts'
import type { CallOptions } from '../../session/call.ts'
import type { WithSession } from '../background.ts'
import { cancellable } from '../cancellable.ts'
import { newRequestId } from '../leader-client.ts'
import { compile, normalizeSource } from './compile.ts'
import { type Deployment, type DeployOptions, deployModule } from './deploy.ts'
import { describedPrograms } from './description.ts'
import type { ModuleContext } from './findings.ts'
import { INDEX_OPTIONS, type IndexOptions, listIndexes, type Send, type StoredIndex, withIndexes } from './indexes.ts'
import { OmissionCounter, withRecordCounts } from './omissions.ts'
import { checkHash, readModule } from './stored-module.ts'
import { TrialBuild } from './trial-build.ts'
import { type Verification, type VerifyOptions, verifyRecords } from './verify.ts'

/**
 * Manages the stored modules. Each method's `timeoutMs` option sets how long to wait for a leader (default 10,000). All
 * methods throw `DecreeError` on failure.
 */
export interface AdminModules {
  /**
   * Compiles a module and atomically replaces any stored module of the same name. It first builds the module's new
   * indexes, while the store stays in use. Repeat an interrupted call to resume it. Redeploying the same source has no
   * other effect.
   *
   * Throws the compiler's error if compilation fails. Throws `invalid_argument` in these cases:
   * - The compiler warns about probable mistakes.
   * - The module has type errors, or a node is too old to run it.
   * - The module could break its callers or cannot read some stored records, and no option allows that.
   * - The stored records violate a new unique index, or exceed a limit of indexes. The new indexes are then removed.
   * - The deployment has `risks`, and `onRisks` does not accept them.
   * - A concurrent deployment changed the module first.
   */
  deploy(source: string, options?: DeployOptions): Promise<Deployment>
  /**
   * Checks the stored records against a module's declared keys, and counts those that the module cannot read. The module
   * need not be deployed, and the token needs only read access to the keys. Also compares the module's indexes with the
   * records, which needs an administrator's token, unless `previous` or `prefix` is set.
   */
  verify(source: string, options?: VerifyOptions): Promise<Verification>
  /** Returns all modules, sorted by name. */
  list(options?: CallOptions): Promise<readonly ModuleSummary[]>
  /** Returns a module with its source and signatures, or null if it is not deployed. */
  get(name: string, options?: CallOptions): Promise<DeployedModule | null>
  /**
   * Removes a module, and returns whether it existed. Removing a module does not revoke any access token's permission
   * to call its programs.
   */
  remove(name: string, options?: RemoveModuleOptions): Promise<boolean>
  /** Returns all indexes, including those that no deployed module declares any longer. */
  listIndexes(options?: CallOptions): Promise<readonly StoredIndex[]>
  /**
   * Removes an index, given its id or its name, and returns whether it existed. Throws `invalid_argument` if a deployed
   * module declares the index. Repeat an interrupted call to resume it.
   */
  removeIndex(index: string | number, options?: IndexOptions): Promise<boolean>
}

/** Options for `AdminModules.remove`. */
export interface RemoveModuleOptions extends CallOptions {
  /** Removes the module only if it has this hash. Default: no condition. */
  readonly ifHash?: string | undefined
}

/** A stored module, without its source. */
export interface ModuleSummary {
  readonly name: string
  /** The SHA-256 of the source (in UTF-8, with LF line endings), in hexadecimal. */
  readonly hash: string
  readonly deployed: Date
  readonly programs: readonly Pick<DeployedProgram, 'name' | 'canWrite'>[]
}

/** A stored module. */
export interface DeployedModule extends ModuleSummary {
  readonly programs: readonly DeployedProgram[]
  readonly source: string
}

/** An exported program of a stored module. */
export interface DeployedProgram {
  /** The program's name, without the module name. */
  readonly name: string
  readonly canWrite: boolean
  /** The program's signature, such as `balance(name: string): int`. */
  readonly signature: string
  /** The text of the `///` comments before the program. */
  readonly doc: string
}

/** Creates the API for managing stored modules. It reads records through `withSession`. */
export function administerModules(send: Send, withSession: WithSession): AdminModules {
  const context: ModuleContext = { send, withSession, others: new Map() }
  return {
    deploy: (source, options = {}) => deployModule(context, source, options),
    async verify(source, options = {}) {
      checkOptions(options, { ...INDEX_OPTIONS, previous: true, prefix: true, rebuild: true, onProgress: true })
      return cancellable(options, () => verifyModule(context, source, options))
    },
    async listIndexes(options = {}) {
      checkOptions(options, CALL_OPTIONS)
      const stored = await withIndexes(send, withSession, options, (indexes) => indexes.list())
      return stored.map(({ definition, ...index }) => index)
    },
    async removeIndex(given, options = {}) {
      checkOptions(options, INDEX_OPTIONS)
      return withIndexes(send, withSession, options, (indexes) => indexes.removeNamed(given))
    },
    async list(options = {}) {
      checkOptions(options, CALL_OPTIONS)
      return (await send({ type: 'list' }, options)).modules.map(summarize)
    },
    async get(name, options = {}) {
      checkOptions(options, CALL_OPTIONS)
      const { current } = await readModule(send, name, options)
      return current === undefined ? null : decode(current)
    },
    async remove(name, options = {}) {
      checkOptions(options, { ...CALL_OPTIONS, ifHash: true })
      const { current, revision } = await readModule(send, name, options).catch((error: unknown) => {
        // The cluster rejects the read if the module is damaged, and removing the module is the remedy for that.
        if (error instanceof DecreeError && error.code === 'invalid_argument' && options.ifHash === undefined)
          return { current: null, revision: undefined }
        throw error
      })
      if (current === undefined) return false
      if (current !== null) checkHash(name, current.hash, options.ifHash)
      // Send the conditions, so that a retried request cannot remove a version that was deployed in the meantime.
      const conditions = { expectedHash: current?.hash, unchangedSince: revision }
      await send({ type: 'remove', name, ...conditions, requestId: newRequestId() }, options)
      return true
    },
  }
}

async function verifyModule(
  { send, withSession }: ModuleContext,
  source: string,
  options: VerifyOptions,
): Promise<Verification> {
  const { prefix = '' } = options
  checkRange(prefix, {})
  const module = await compile(normalizeSource(source))
  const previous = options.previous === undefined ? undefined : await compile(normalizeSource(options.previous))
  const rebuild =
    module.indexes.find(({ name }) => `${module.name}.${name}` === options.rebuild)?.name ?? options.rebuild
  const compared = previous === undefined && prefix === '' ? module.indexes : []
  if (rebuild !== undefined && !compared.some(({ name }) => name === rebuild))
    throw invalid(
      compared === module.indexes
        ? `${module.name} declares no index ${abbreviate(String(rebuild))}`
        : 'rebuild cannot be combined with previous or prefix',
    )
  if (compared.length === 0) return verifyRecords(withSession, module.keys, previous?.keys, options)
  const ready = (await listIndexes(send, options)).filter(({ state }) => state === 'ready')
  const trial = new TrialBuild(
    compared.filter((index) => !ready.some((each) => each.definition === definitionOf(index))),
  )
  const counter = new OmissionCounter(compared)
  const { conflicts, ...records } = await verifyRecords(withSession, module.keys, undefined, options, [trial, counter])
    .then((verified) => ({ ...verified, conflicts: trial.finish() }))
    .finally(() => trial.close())
  const omissions = counter.omissions()
  const isDeployed = (await readModule(send, module.name, options)).current?.source === normalizeSource(source)
  const results = await withIndexes(send, withSession, withRecordCounts(options, counter), (indexes) =>
    indexes.verify(compared, rebuild, isDeployed),
  )
  const indexes = results.map((each) => (each.state === 'ready' ? each : { ...each, ...conflicts.get(each.name) }))
  return { ...records, indexes, ...(omissions.length > 0 && { omissions }) }
}

function decode(stored: StoredModule): DeployedModule {
  const programs = describedPrograms(stored.description).map((program) => {
    const { name, canWrite, doc } = program
    return { name, canWrite, signature: formatSignature(program), doc }
  })
  return { ...summarize(stored), programs, source: stored.source }
}

function summarize({ name, hash, deployedMs, programs }: StoredModule): ModuleSummary {
  return {
    name,
    hash,
    deployed: new Date(deployedMs),
    programs: programs.map(({ name, canWrite }) => ({ name, canWrite })),
  }
}
