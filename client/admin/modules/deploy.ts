import { INVALID_DEFINITION } from '../../../lang/indexes/definition.ts'
import type { Module } from '../../../lang/module/module.ts'
import { escapeInvisible } from '../../../lang/tools/visible.ts'
import type { StoredModule } from '../../../proto/gen/decree/v1/store.ts'
import { NO_MODULE } from '../../../proto/wire/modules.ts'
import { checkFlag, checkOptions, invalid, type OptionNames } from '../../arguments.ts'
import { DecreeError, type Note } from '../../errors.ts'
import { warn } from '../../program/note-warnings.ts'
import { unexpectedResponse } from '../../program/requests.ts'
import { AdminRejection, newRequestId } from '../leader-client.ts'
import { compileChecked, normalizeSource } from './compile.ts'
import { checkArchives, compareWithOthers, examineVersion, type ModuleContext } from './findings.ts'
import {
  describeUnused,
  INDEX_OPTIONS,
  type IndexOptions,
  listIndexes,
  type StoredIndex,
  withIndexes,
} from './indexes.ts'
import { describeMissingFiles } from './missing-files.ts'
import { type Omission, withRecordCounts } from './omissions.ts'
import { storedFormOf } from './stored-form.ts'
import { checkHash, readModule } from './stored-module.ts'
import { describeUnreadable, type KeyVerification, type VerifyOptions } from './verify.ts'

const CHANGE_ADVICE =
  'Deploy a version that accepts both shapes, then migrate or delete these records. See docs/changing-data.md.'

/** Options for `AdminModules.deploy`. */
export interface DeployOptions extends IndexOptions, Pick<VerifyOptions, 'onProgress'> {
  /**
   * Deploys only if the stored module has this hash. Pass null to deploy only if the module does not exist yet. By
   * default, the deployment is unconditional.
   */
  readonly ifHash?: string | null | undefined
  /** Accepts signatures that could break existing callers. The stored records are still checked. Default false. */
  readonly allowBreaking?: boolean | undefined
  /** Accepts a version that changes or removes the layout of an archived key. Default false. */
  readonly allowLayoutChange?: boolean | undefined
  /** Accepts a new unique index, count or sum that ignores archived records. Default false. */
  readonly allowPartialIndexes?: boolean | undefined
  /** Accepts a version that cannot read some stored records, and reports them in `unreadable`. Default false. */
  readonly allowUnreadable?: boolean | undefined
  /** Skips the checks of signatures, stored records, archives and other modules' keys. Default false. */
  readonly force?: boolean | undefined
  /** Accepts keys that another deployed module declares differently. Default false. */
  readonly allowDisagreement?: boolean | undefined
  /**
   * Decides about the `risks` before anything changes: return to accept them, or throw to stop the deployment. By
   * default, a deployment with risks is rejected.
   */
  readonly onRisks?: ((risks: readonly string[]) => void | Promise<void>) | undefined
  /** Rejects `risks` without calling `onRisks`. Excludes `force`. Default false. */
  readonly strict?: boolean | undefined
  /** Whether to report the deployment's `warnings`, `unreadable` and `unusedIndexes` as process warnings too. Default true. */
  readonly noteWarnings?: boolean | undefined
}

const DEPLOY_OPTIONS: OptionNames<DeployOptions> = {
  ...INDEX_OPTIONS,
  onProgress: true,
  ifHash: true,
  allowLayoutChange: true,
  allowPartialIndexes: true,
  allowBreaking: true,
  allowUnreadable: true,
  allowDisagreement: true,
  force: true,
  strict: true,
  onRisks: true,
  noteWarnings: true,
}

/** The result of `AdminModules.deploy`. */
export interface Deployment {
  readonly name: string
  readonly hash: string
  /** The module's hash before this deployment, or null if the module is new. Equal to `hash` if nothing changed. */
  readonly previousHash: string | null
  /** The type checker's warnings. Absent if there are none. */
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

/** Implements `AdminModules.deploy`. */
export async function deployModule(context: ModuleContext, text: string, options: DeployOptions): Promise<Deployment> {
  const { send, withSession } = context
  const source = normalizeSource(text)
  checkOptions(options, DEPLOY_OPTIONS)
  checkFlag(options.strict, 'strict')
  if (options.strict && options.force) throw invalid('strict cannot be combined with force, which skips the checks')
  const module = await compileChecked(source, 'deployed')
  const { name, findings } = module
  const found = findings.length > 0 && { warnings: findings }
  if (found && options.noteWarnings !== false) warn(`${name} contains probable mistakes:${listNotes(findings)}`)
  const { current, revision } = await readModule(send, name, options)
  const previousHash = current?.hash ?? null
  const isUnchanged = current?.source === source
  const missing = describeMissingFiles(current?.source ?? '', module, source)
  if (missing !== undefined && options.force !== true)
    throw invalid(`${missing}\nDeploy the directory. To remove them, use deploy --force, or the option force.`)
  if (missing !== undefined) warn(missing)
  // An earlier version or an interrupted deployment may have left indexes behind.
  const findUnused = async () =>
    (await listIndexes(send, options))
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
  const stopMirrors = isUnchanged ? undefined : await checkArchives(context, current, module, options)
  const checked =
    options.force === true || isUnchanged ? undefined : await checkCompatible(context, current, module, options)
  const { unreadable = [], omissions = [], risks = [], counter } = checked ?? {}
  const built =
    module.indexes.length === 0
      ? []
      : await withIndexes(send, withSession, withRecordCounts(options, counter), (indexes) =>
          indexes.build(module),
        ).catch((error: unknown) => Promise.reject(blameOldLeader(error)))
  // The conditions make the deployment fail if the stored module has changed since the checks above.
  const conditions = { expectedHash: previousHash ?? '', unchangedSince: revision }
  const contents = storedFormOf(module, source).request
  const request = { type: 'deploy', ...contents, ...conditions, requestId: newRequestId() } as const
  const explain = async (error: unknown) => {
    if (!(error instanceof DecreeError)) throw error
    const explained = blameOldLeader(error)
    if (!(error instanceof AdminRejection) || built.length === 0) throw explained
    throw invalid([explained.message, ...(await findUnused()).map(describeUnused)].join('\n'))
  }
  await stopMirrors?.()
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
}

/** Reports the problems with signatures and records at once, because `force` overrides both. */
async function checkCompatible(
  context: ModuleContext,
  current: StoredModule | undefined,
  next: Module,
  options: DeployOptions,
) {
  const { changes, unreadable, counter } = await examineVersion(context, current, next, options)
  const harmsData = unreadable.length > 0 && options.allowUnreadable !== true
  if (changes.length === 0 && !harmsData) {
    const disagreements = options.allowDisagreement === true ? [] : await compareWithOthers(context, next, options)
    const risks = [...counter.risks(next.sparseIndexes), ...disagreements]
    if (risks.length > 0) {
      const { strict, onRisks } = options
      if (strict === true || onRisks === undefined)
        throw invalid([`${next.name} was not deployed:`, ...risks].join('\n'))
      await onRisks(risks)
    }
    return { unreadable, omissions: counter.omissions(), risks, counter }
  }
  const subject = current === undefined ? next.name : `the new version of ${next.name}`
  const problems = [
    changes.length > 0 && [`${subject} could break its callers:`, ...changes].join('\n  '),
    harmsData && `${describeUnreadable(subject, unreadable)}\n${CHANGE_ADVICE}`,
    changes.length > 0 && 'To accept the signatures, use deploy --allow-breaking, or the option allowBreaking.',
    harmsData && 'To accept unreadable records, use deploy --allow-unreadable, or the option allowUnreadable.',
    options.strict !== true && 'To skip both checks, use deploy --force, or the option force.',
  ]
  throw invalid(problems.filter(Boolean).join('\n'))
}

function listNotes(notes: readonly Note[]): string {
  return escapeInvisible(notes.map(({ message }) => `\n  ${message}`).join(''))
}

/** The leader of the previous release calls a module or an index invalid if it does not know the syntax. */
function blameOldLeader<T>(error: T): T | DecreeError {
  const isUnknown = error instanceof DecreeError && [NO_MODULE, `${INVALID_DEFINITION}.`].includes(error.message)
  return isUnknown ? invalid('the leader is too old for this module; upgrade all nodes first') : error
}
