import type { DeclaredKey } from '../../../lang/ast.ts'
import { abbreviate } from '../../../lang/diagnostics/abbreviate.ts'
import { definitionOf, parseDefinition } from '../../../lang/indexes/definition.ts'
import { findDisagreements } from '../../../lang/module/disagreements.ts'
import type { Module } from '../../../lang/module/module.ts'
import { formatSignature } from '../../../lang/module/signature.ts'
import { escapeInvisible } from '../../../lang/tools/visible.ts'
import type { DeployModuleRequest, StoredModule } from '../../../proto/gen/decree/v1/store.ts'
import { FEATURES } from '../../../proto/wire/features.ts'
import { NO_MODULE, syntaxOf } from '../../../proto/wire/modules.ts'
import { checkFlag, invalid, rejectDryRun, validateCallOptions } from '../../arguments.ts'
import { DecreeError, type Note } from '../../errors.ts'
import { warn } from '../../program/note-warnings.ts'
import { unexpectedResponse } from '../../program/requests.ts'
import { checkRange } from '../../program/scan.ts'
import type { CallOptions } from '../../session/call.ts'
import type { WithSession } from '../background.ts'
import { cancellable } from '../cancellable.ts'
import { AdminRejection, newRequestId } from '../leader-client.ts'
import { breakingChanges } from './breaking-changes.ts'
import { checkString, compile, compileChecked, deployedKeys, normalizeSource } from './compile.ts'
import { describedPrograms } from './description.ts'
import {
  describeUnused,
  type Indexes,
  type IndexOptions,
  listIndexesIfSupported,
  type Send,
  type StoredIndex,
  withIndexes,
} from './indexes.ts'
import { describeMissingFiles } from './missing-files.ts'
import { type Omission, OmissionCounter } from './omissions.ts'
import { storedFormOf } from './stored-form.ts'
import { TrialBuild } from './trial-build.ts'
import {
  describeUnreadable,
  type KeyVerification,
  type Verification,
  type VerifyOptions,
  verifyRecords,
} from './verify.ts'

const CHANGE_ADVICE =
  'Deploy a version that accepts both shapes, then migrate or delete these records. See docs/changing-data.md.'
const DISAGREEMENT_ADVICE =
  'Calls can fail or miss records until the declarations agree. See docs/changing-data.md#keys-that-modules-share.'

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
   * - The module uses declared keys, named types, unions, quoted fields or typed variables, and either has type errors or
   *   a node is too old to run it.
   * - The module replaces another version, could break its callers or make stored records unreadable, and no option allows that.
   * - The stored records violate a new unique index, or exceed a limit of indexes. The new indexes are then removed.
   * - The deployment has `risks`, and `strict` is set.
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

/** Options for `AdminModules.deploy`. */
export interface DeployOptions extends IndexOptions, Pick<VerifyOptions, 'onProgress'> {
  /**
   * Deploys only if the stored module has this hash. Pass null to deploy only if the module does not exist yet. By
   * default, the deployment is unconditional.
   */
  readonly ifHash?: string | null | undefined
  /** Accepts signatures that could break existing callers. The stored records are still checked. Default false. */
  readonly allowBreaking?: boolean | undefined
  /** Accepts a version that cannot read some stored records, and reports them in `unreadable`. Default false. */
  readonly allowUnreadable?: boolean | undefined
  /** Skips the checks of signatures, stored records and other modules' keys. Default false. */
  readonly force?: boolean | undefined
  /** Rejects a deployment that has `risks`, and a first one that has `unreadable` records. Excludes `force`. Default false. */
  readonly strict?: boolean | undefined
  /** Receives the `risks`, in place of process warnings, before anything changes. Throw to stop the deployment. */
  readonly onRisks?: ((risks: readonly string[]) => void | Promise<void>) | undefined
  /** Whether to report the deployment's `warnings`, `risks`, `unreadable` and `unusedIndexes` as process warnings too. Default true. */
  readonly noteWarnings?: boolean | undefined
}

/** Options for `AdminModules.remove`. */
export interface RemoveModuleOptions extends CallOptions {
  /** Removes the module only if it has this hash. Default: no condition. */
  readonly ifHash?: string | undefined
}

/** The result of `AdminModules.deploy`. */
export interface Deployment {
  readonly name: string
  readonly hash: string
  /** The module's hash before this deployment, or null if the module is new. Equal to `hash` if nothing changed. */
  readonly previousHash: string | null
  /** The type errors that did not prevent the deployment. Absent if there are none. */
  readonly warnings?: readonly Note[]
  /** The declarations that cannot read some existing records. Absent if there are none. */
  readonly unreadable?: readonly KeyVerification[]
  /** Warnings about indexes that unexpectedly leave records out, and about keys that other modules declare differently. Absent if there are none. */
  readonly risks?: readonly string[]
  /** The records that this version's new indexes and their sums leave out. Absent if there are none. */
  readonly omissions?: readonly Omission[]
  /** The names of the indexes that this call has built. Absent if there are none. */
  readonly builtIndexes?: readonly string[]
  /** The indexes that an earlier version or an interrupted deployment has left behind. They remain in effect until they are removed. Absent if there are none. */
  readonly unusedIndexes?: readonly StoredIndex[]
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
  const read = async (name: string, options: CallOptions) => {
    checkString(name, 'the name of a module')
    const { modules, revision } = await send({ type: 'get', name }, options)
    return { current: modules[0], revision }
  }
  /** The other modules by hash, so that `dev` does not fetch them on every save. */
  const others = new Map<
    string,
    { readonly source: string; readonly keys: readonly DeclaredKey[]; compiled?: Module | undefined }
  >()
  const compareWithOthers = async (next: Module, options: CallOptions) => {
    if (next.keys.length === 0) return []
    const listed = (await send({ type: 'list' }, options).catch(ignoreDamage))?.modules ?? []
    for (const hash of others.keys()) if (!listed.some((module) => module.hash === hash)) others.delete(hash)
    const messages: string[] = []
    for (const { name, hash } of listed.filter(({ name }) => name !== next.name)) {
      let other = others.get(hash)
      if (other === undefined) {
        const stored = (await read(name, options).catch(ignoreDamage))?.current
        if (stored === undefined) continue
        other = { source: stored.source, keys: await deployedKeys(stored.source) }
        others.set(stored.hash, other)
      }
      const declared = { name, keys: other.keys }
      if (findDisagreements(next, declared).length === 0) continue
      // Only a compilation, which is slow, shows which keys the module really writes.
      other.compiled ??= await compile(other.source).catch(() => undefined)
      for (const { message } of findDisagreements(next, other.compiled ?? declared))
        messages.push(escapeInvisible(`${message}\n  ${DISAGREEMENT_ADVICE}`))
    }
    return messages
  }
  /**
   * Reports all problems at once, because `force` overrides all of them. A first deployment breaks no call that worked
   * before, so its unreadable records are returned instead, unless `strict` is set.
   */
  const checkCompatible = async (current: StoredModule | undefined, next: Module, options: DeployOptions) => {
    const changes =
      options.allowBreaking === true
        ? []
        : breakingChanges(describedPrograms(current?.description ?? ''), next.programs)
    const previous = await deployedKeys(current?.source ?? '')
    const stored = next.indexes.length === 0 ? [] : await listIndexesIfSupported(send, options)
    const inUse = stored.filter(({ id }) => current?.indexes.includes(id))
    // An index that a rollback has left behind needs no build, but is new to the programs.
    const added = next.indexes.filter((index) => !inUse.some(({ definition }) => definition === definitionOf(index)))
    const indexes = new Map(
      inUse.map(({ name, definition }) => [name.replace(/.*\./, ''), parseDefinition(definition)]),
    )
    const kept = new Set(next.indexes.map(definitionOf))
    const dropped = inUse.flatMap(({ definition }) => (kept.has(definition) ? [] : parseDefinition(definition)))
    const counter = new OmissionCounter(added, { keys: previous, indexes, dropped })
    const { keys } = await cancellable(options, () =>
      verifyRecords(withSession, next.keys, previous, options, [counter]),
    )
    const unreadable = keys.filter((key) => key.misfits > 0)
    const harmsData = unreadable.length > 0 && options.allowUnreadable !== true
    if ((current === undefined && options.strict !== true) || (changes.length === 0 && !harmsData)) {
      const risks = [...counter.risks(next.sparseIndexes), ...(await compareWithOthers(next, options))]
      if (risks.length > 0) await reportRisks(next.name, risks, options)
      return { unreadable, omissions: counter.omissions(), risks, counter }
    }
    const subject = `the new version of ${next.name}`
    const problems = [
      changes.length > 0 && [`${subject} could break its callers:`, ...changes].join('\n  '),
      harmsData && `${describeUnreadable(subject, unreadable)}\n${CHANGE_ADVICE}`,
      changes.length > 0 && 'To accept the signatures, use deploy --allow-breaking, or the option allowBreaking.',
      harmsData && 'To accept unreadable records, use deploy --allow-unreadable, or the option allowUnreadable.',
      options.strict !== true && 'To skip both checks, use deploy --force, or the option force.',
    ]
    throw invalid(problems.filter(Boolean).join('\n'))
  }
  const onIndexes = <T>(options: IndexOptions, act: (indexes: Indexes) => Promise<T>) =>
    withIndexes(send, withSession, options, act)
  const listIndexes = async (options: CallOptions = {}) =>
    (await onIndexes(options, (indexes) => indexes.list())).map(({ definition, ...index }) => index)
  return {
    async deploy(text, options = {}) {
      const source = normalizeSource(text)
      rejectDryRun(options)
      validateCallOptions(options, 'the options')
      checkFlag(options.strict, 'strict')
      if (options.strict && options.force) throw invalid('strict cannot be combined with force, which skips the checks')
      const module = await compileChecked(source, 'deployed')
      const { name, findings } = module
      const found = findings.length > 0 && { warnings: findings }
      if (found && options.noteWarnings !== false) warn(`${name} contains probable mistakes:${listNotes(findings)}`)
      const { current, revision } = await read(name, options)
      const previousHash = current?.hash ?? null
      const isUnchanged = current?.source === source
      const missing = describeMissingFiles(current?.source ?? '', module, source)
      if (missing !== undefined && options.force !== true)
        throw invalid(`${missing}\nDeploy the directory. To remove them, use deploy --force, or the option force.`)
      if (missing !== undefined) warn(missing)
      // An earlier version or an interrupted deployment may have left indexes behind.
      const findUnused = async () =>
        (await listIndexesIfSupported(send, options))
          .filter((index) => index.modules.length === 0)
          .filter((index) => index.name.startsWith(`${name}.`) || current?.indexes.includes(index.id))
          .map(({ definition, ...index }) => index)
      const finish = async (hash: string): Promise<Deployment> => {
        const unusedIndexes = await findUnused().catch((error: unknown) => {
          // The deployment has committed, so it must not be reported as failed.
          warn(`${name} is deployed, but its unused indexes could not be listed: ${DecreeError.from(error).message}`)
          return []
        })
        if (options.noteWarnings !== false) for (const index of unusedIndexes) warn(describeUnused(index))
        return { name, hash, previousHash, ...found, ...(unusedIndexes.length > 0 && { unusedIndexes }) }
      }
      if (isUnchanged && module.indexes.length === 0) return finish(current.hash)
      if (!isUnchanged) checkHash(name, previousHash, options.ifHash)
      const checked =
        options.force === true || isUnchanged ? undefined : await checkCompatible(current, module, options)
      const { unreadable = [], omissions = [], risks = [], counter } = checked ?? {}
      const built =
        module.indexes.length === 0
          ? []
          : await onIndexes(withRecordCounts(options, counter), (indexes) => indexes.build(module))
      // The conditions make the deployment fail if the stored module has changed since the checks above.
      const conditions = { expectedHash: previousHash ?? '', unchangedSince: revision }
      const contents = storedFormOf(module, source).request
      const request = { type: 'deploy', ...contents, ...conditions, requestId: newRequestId() } as const
      const explain = async (error: unknown) => {
        if (!(error instanceof DecreeError)) throw error
        const explained = explainOldLeader(error, request)
        if (!(error instanceof AdminRejection) || built.length === 0) throw explained
        throw invalid([explained.message, ...(await findUnused()).map(describeUnused)].join('\n'))
      }
      const [deployed] = (await send(request, options).catch(explain)).modules
      if (deployed === undefined) throw unexpectedResponse('a deployment')
      if (unreadable.length > 0 && options.noteWarnings !== false) warn(describeUnreadable(name, unreadable))
      return {
        ...(await finish(deployed.hash)),
        ...(unreadable.length > 0 && { unreadable }),
        ...(risks.length > 0 && { risks }),
        ...(omissions.length > 0 && { omissions }),
        ...(built.length > 0 && { builtIndexes: built }),
      }
    },
    verify: (source, options = {}) =>
      cancellable(options, async () => {
        const { prefix = '' } = options
        checkRange(prefix, {})
        if (options.rebuild !== undefined) rejectDryRun(options)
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
        const ready = (await listIndexesIfSupported(send, options)).filter(({ state }) => state === 'ready')
        const trial = new TrialBuild(
          compared.filter((index) => !ready.some((each) => each.definition === definitionOf(index))),
        )
        const counter = new OmissionCounter(compared)
        const { conflicts, ...records } = await verifyRecords(withSession, module.keys, undefined, options, [
          trial,
          counter,
        ])
          .then((verified) => ({ ...verified, conflicts: trial.finish() }))
          .finally(() => trial.close())
        const omissions = counter.omissions()
        const isDeployed = (await read(module.name, options)).current?.source === normalizeSource(source)
        const results = await onIndexes(withRecordCounts(options, counter), (indexes) =>
          indexes.verify(compared, rebuild, isDeployed),
        )
        const indexes = results.map((each) =>
          each.state === 'ready' ? each : { ...each, ...conflicts.get(each.name) },
        )
        return { ...records, indexes, ...(omissions.length > 0 && { omissions }) }
      }),
    listIndexes,
    async removeIndex(given, options = {}) {
      rejectDryRun(options)
      return onIndexes(options, (indexes) => indexes.removeNamed(given))
    },
    async list(options = {}) {
      return (await send({ type: 'list' }, options)).modules.map(summarize)
    },
    async get(name, options = {}) {
      const { current } = await read(name, options)
      return current === undefined ? null : decode(current)
    },
    async remove(name, options = {}) {
      rejectDryRun(options)
      const { current, revision } = await read(name, options).catch((error: unknown) => {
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

function withRecordCounts(options: IndexOptions, counter: OmissionCounter | undefined): IndexOptions {
  return {
    ...options,
    onIndexProgress: (step) =>
      options.onIndexProgress?.({ ...step, records: counter?.recordsOf(step.name.replace(/.*\./, '')) }),
  }
}

async function reportRisks(name: string, risks: readonly string[], options: DeployOptions): Promise<void> {
  if (options.strict === true)
    throw invalid(
      [`${name} was not deployed, because a strict deployment rejects these warnings:`, ...risks].join('\n'),
    )
  if (options.onRisks !== undefined) await options.onRisks(risks)
  else if (options.noteWarnings !== false) for (const risk of risks) warn(risk)
}

/** The cluster rejects the read of a damaged module. That must not prevent the deployment of another module. */
function ignoreDamage(error: unknown): undefined {
  if (!(error instanceof DecreeError && error.code === 'invalid_argument')) throw error
}

function listNotes(notes: readonly Note[]): string {
  return escapeInvisible(notes.map(({ message }) => `\n  ${message}`).join(''))
}

function explainOldLeader(error: DecreeError, request: DeployModuleRequest): DecreeError {
  if (error.message !== NO_MODULE) return error
  return invalid(
    `the leader runs a version without ${FEATURES[syntaxOf(request) ?? 'modules'].name}; upgrade all nodes first`,
  )
}

function checkHash(name: string, actual: string | null, expected: string | null | undefined): void {
  if (expected === undefined || expected === actual) return
  if (actual === null) throw invalid(`${name} is not deployed, so it does not have the expected hash`)
  if (expected === null) throw invalid(`${name} is already deployed, with the hash ${actual}`)
  throw invalid(`${name} has the hash ${actual}, not ${abbreviate(String(expected), actual.length)}`)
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
