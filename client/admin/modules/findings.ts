// Compares a new version of a module with the deployed version, the stored records and the other modules.
import type { DeclaredKey } from '../../../lang/ast.ts'
import { definitionOf, parseDefinition } from '../../../lang/indexes/definition.ts'
import { findDisagreements } from '../../../lang/module/disagreements.ts'
import type { Module } from '../../../lang/module/module.ts'
import { escapeInvisible } from '../../../lang/tools/visible.ts'
import type { StoredModule } from '../../../proto/gen/decree/v1/store.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { createRequester, type Request } from '../../program/requests.ts'
import type { CallOptions } from '../../session/call.ts'
import type { WithSession } from '../background.ts'
import { cancellable } from '../cancellable.ts'
import { findArchiveChanges, readArchives, writeNewLayouts } from './archives.ts'
import { breakingChanges } from './breaking-changes.ts'
import { compile, deployedKeys, deployedModel } from './compile.ts'
import { describedPrograms } from './description.ts'
import { listIndexes, type Send } from './indexes.ts'
import { OmissionCounter } from './omissions.ts'
import { readModule } from './stored-module.ts'
import { type KeyVerification, type VerifyOptions, verifyRecords } from './verify.ts'

const DISAGREEMENT_ADVICE =
  'Calls can fail or miss records until the declarations agree. To accept that, use deploy --allow-disagreement, or the option allowDisagreement. See docs/changing-data.md#keys-that-modules-share.'

interface OtherModule {
  readonly source: string
  readonly keys: readonly DeclaredKey[]
  compiled?: Module | undefined
}

/** What the operations on one store's modules share. */
export interface ModuleContext {
  readonly send: Send
  readonly withSession: WithSession
  /** The other modules by hash, so that `dev` does not fetch them on every save. */
  readonly others: Map<string, OtherModule>
}

/** What would change for callers and records if a version were deployed. */
export interface Findings {
  /** The changes of signatures that could break callers. Empty with `allowBreaking`. */
  readonly changes: readonly string[]
  readonly unreadable: readonly KeyVerification[]
  /** Has counted the records that the new indexes leave out. */
  readonly counter: OmissionCounter
}

/** Reads the affected records, and changes nothing. `current` is undefined for a first deployment. */
export async function examineVersion(
  { send, withSession }: ModuleContext,
  current: StoredModule | undefined,
  next: Module,
  options: VerifyOptions & { readonly allowBreaking?: boolean | undefined },
): Promise<Findings> {
  const changes =
    options.allowBreaking === true ? [] : breakingChanges(describedPrograms(current?.description ?? ''), next.programs)
  const previous = await deployedKeys(current?.source ?? '')
  const stored = next.indexes.length === 0 ? [] : await listIndexes(send, options)
  const inUse = stored.filter(({ id }) => current?.indexes.includes(id))
  // An index that a rollback has left behind needs no build, but is new to the programs.
  const added = next.indexes.filter((index) => !inUse.some(({ definition }) => definition === definitionOf(index)))
  const indexes = new Map(inUse.map(({ name, definition }) => [name.replace(/.*\./, ''), parseDefinition(definition)]))
  const kept = new Set(next.indexes.map(definitionOf))
  const dropped = inUse.flatMap(({ definition }) => (kept.has(definition) ? [] : parseDefinition(definition)))
  const counter = new OmissionCounter(added, { keys: previous, indexes, dropped })
  const { keys } = await cancellable(options, () => verifyRecords(withSession, next.keys, previous, options, [counter]))
  return { changes, unreadable: keys.filter((key) => key.misfits > 0), counter }
}

/**
 * Throws if a version would harm an archive of any module, and no option allows that. Call the result just before the
 * deployment, to stop the mirrors of the archives whose layout changes.
 */
export async function checkArchives(
  { withSession }: ModuleContext,
  current: StoredModule | undefined,
  next: Module,
  options: CallOptions & {
    readonly force?: boolean | undefined
    readonly allowLayoutChange?: boolean | undefined
    readonly allowUnreadable?: boolean | undefined
    readonly allowPartialIndexes?: boolean | undefined
  },
): Promise<(() => Promise<unknown>) | undefined> {
  if (next.keys.length === 0 && current === undefined) return undefined
  const waiting = { timeoutMs: options.timeoutMs, signal: options.signal }
  const request: Request = (program) => withSession(waiting, (session) => createRequester(session)(program, waiting))
  const { archives } = await readArchives(request)
  if (archives.length === 0) return undefined
  const { layouts, indexes, defaults, affected } = findArchiveChanges(
    archives,
    next.name,
    await deployedModel(current?.source ?? ''),
    next,
  )
  const unless = (isAllowed: boolean | undefined, problems: readonly string[], flag: string, option: string) =>
    isAllowed === true || options.force === true || problems.length === 0
      ? []
      : [...problems, `To accept that, use deploy ${flag}, or the option ${option}.`]
  const lines = [
    ...unless(options.allowLayoutChange, layouts, '--allow-layout-change', 'allowLayoutChange'),
    ...unless(options.allowPartialIndexes, indexes, '--allow-partial-indexes', 'allowPartialIndexes'),
    ...unless(options.allowUnreadable, defaults, '--allow-unreadable', 'allowUnreadable'),
  ]
  if (lines.length > 0)
    throw invalid(escapeInvisible([`${next.name} was not deployed (see docs/archive.md):`, ...lines].join('\n')))
  return () => Promise.all(affected.map((archive) => writeNewLayouts(request, archive)))
}

/** Returns a warning for each key that another deployed module declares differently. */
export async function compareWithOthers(
  { send, others }: ModuleContext,
  next: Module,
  options: CallOptions,
): Promise<readonly string[]> {
  if (next.keys.length === 0) return []
  const listed = (await send({ type: 'list' }, options).catch(ignoreDamage))?.modules ?? []
  for (const hash of others.keys()) if (!listed.some((module) => module.hash === hash)) others.delete(hash)
  const messages: string[] = []
  for (const { name, hash } of listed.filter(({ name }) => name !== next.name)) {
    let other = others.get(hash)
    if (other === undefined) {
      const stored = (await readModule(send, name, options).catch(ignoreDamage))?.current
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

/** The cluster rejects the read of a damaged module. That must not prevent the deployment of another module. */
function ignoreDamage(error: unknown): undefined {
  if (!(error instanceof DecreeError && error.code === 'invalid_argument')) throw error
}
