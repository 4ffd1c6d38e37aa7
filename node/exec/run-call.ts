// Runs the program of a request against the leader's state. Nothing here adds the program's writes to a batch.

import type { Guard, Program, RunOptions } from '../../lang/index.ts'
import type { Usage } from '../../proto/gen/decree/v1/store.ts'
import type { TokenGuard } from '../access/index.ts'
import { withSubject } from '../codec/result.ts'
import { LOST_CATALOG, needsLostCatalog } from './admin/manage-indexes.ts'
import { type OverdueKeys, withoutOverdue } from './expiry/overdue-keys.ts'
import { awaitingDeletions, blockingOnOwners } from './expiry/owner-deletion.ts'
import type { ExecutionContext } from './host.ts'
import type { LeaderState } from './leader-state.ts'
import { limitWarning, nearLimit } from './monitoring/heavy-programs.ts'
import { ENTRY_FIELDS_BYTES } from './pending/patch-size.ts'
import { PROFILE_NEEDS_ADMIN } from './programs/dry-run.ts'
import { runRecorded } from './programs/record-read-set.ts'
import { argumentFailure, type Execution, run, runWithoutWrites } from './programs/run-program.ts'
import { failed, type NamedCall, type ProgramCall, type Request, type Result } from './requests.ts'
import type { Work } from './scheduling/work-queue.ts'
import { withoutUsage } from './sessions/result-encoding.ts'

/** A call of a program that is either sent as text or stored. */
export type Call = ProgramCall | NamedCall

/** `guard` is undefined for an unrestricted caller. Throws if the request must wait; see `execute`. */
export function runCall(
  leaderState: LeaderState,
  work: Work,
  call: Call,
  guard: TokenGuard | undefined,
  context: ExecutionContext,
): Execution {
  const { request, program } = work
  if (call.type === 'call') return runStored(leaderState, work, call, guard, context)
  if (program === null) throw new Error('a program was not compiled before its execution')
  return runCompiled(leaderState, request, call, program, guard, context)
}

/**
 * Runs the current version of a stored program, with access to all keys. We check the caller's permission first, so
 * that unauthorized callers cannot discover which programs exist.
 *
 * Failures such as `unknown_program` are recorded like any other result. Otherwise a duplicate of the failed call could
 * succeed after the program is deployed.
 */
function runStored(
  leaderState: LeaderState,
  work: Work,
  call: NamedCall,
  guard: TokenGuard | undefined,
  context: ExecutionContext,
): Execution {
  const { name } = call
  const redact = (result: Result) =>
    context.stored.redactor.redact(result, name, context.timeMs(leaderState.layers.building.timeMs), context)
  if (guard?.mayCall(name) === false)
    return runWithoutWrites(failed('not_allowed', `the access token may not call ${name}`))
  // A profile reveals the program's structure, like the errors that are redacted.
  if (guard !== undefined && call.isProfiled) return runWithoutWrites(PROFILE_NEEDS_ADMIN)
  const program = context.stored.current(leaderState, call, work.program)
  if (program === null) return runWithoutWrites(failed('unknown_program', `the program ${name} is not deployed`))
  if ('code' in program)
    return { ...runWithoutWrites(guard === undefined ? program : redact(program)), redactedPosition: program.position }
  if (call.mode === 'readonly' && program.canWrite) {
    return runWithoutWrites(failed('protocol_error', `${name} can write, so it cannot be called as read-only`))
  }
  const ran = runCompiled(leaderState, work.request, call, program, undefined, context)
  if (guard === undefined) return ran
  work.request.onUnredacted?.(ran.result)
  const invalid = ran.result.type === 'failed' ? argumentFailure(program, call.parameters) : null
  // The usage reveals how much data the program has read.
  const visible = 'usage' in ran.result && !guard.mayScan('') ? withoutUsage(ran.result) : ran.result
  const result =
    invalid === null ? redact(visible) : withSubject(failed(invalid.code, invalid.message), invalid.subject)
  if (ran.result.type === 'failed') return { ...ran, result, redactedPosition: ran.result.position }
  return result === ran.result ? ran : { ...ran, result }
}

/** The time that `now()` returns is never later than the decree's timestamp. */
function runCompiled(
  leaderState: LeaderState,
  request: Request,
  call: Call,
  program: Program,
  guard: Guard | undefined,
  context: ExecutionContext,
): Execution {
  const { layers } = leaderState
  const nowMs = context.timeMs(layers.building.timeMs)
  if (guard !== undefined) layers.metadata.resetBudget(context.options.metadataBytesMax)
  const ran = withoutOverdue(layers, nowMs, context, (overdue) => {
    const options = runOptions(leaderState, request, call, program, { guard, nowMs, overdue }, context)
    const view = blockingOnOwners(layers.markedOwners, guard === undefined ? layers : layers.guardedBy(guard))
    const current = overdue?.skippedIn(view) ?? view
    return request.recordsReads
      ? runRecorded(program, current, call, options)
      : run(program, current, call.parameters, options)
  })
  const usage = observe(ran, request, call, program, context)
  if (needsLostCatalog(layers, ran.writes)) return runWithoutWrites(LOST_CATALOG)
  if (ran.gaps !== undefined && !call.isDryRun) for (const gap of ran.gaps) context.monitor.foundGap(gap)
  const logs = ran.report?.logs
  const result = logs === undefined ? ran.result : { ...ran.result, logs }
  if (usage !== undefined && result.type !== 'failed') return { ...ran, result: { ...result, usage } }
  // Other failures do not reveal their cost.
  if (usage?.profile !== undefined && result.type === 'failed' && result.subject === 'costMax')
    return { ...ran, result: { ...result, profile: usage.profile } }
  return result === ran.result ? ran : { ...ran, result }
}

function runOptions(
  { layers, tokens }: LeaderState,
  { caller }: Request,
  call: Call,
  { canWrite }: Program,
  { guard, nowMs, overdue }: { guard: Guard | undefined; nowMs: number; overdue: OverdueKeys | null },
  context: ExecutionContext,
): RunOptions {
  const limits = caller?.limits
  const mayDefer = canWrite && layers.owned !== undefined && context.storesOwners
  return {
    nowMs,
    guard,
    uuid: context.uuid,
    indexes: layers.indexes,
    caller: caller && tokens?.of(caller)?.name,
    omitsReads: call.type === 'call' || call.omitsReads === true,
    isProfiled: call.isProfiled,
    costMax: limits?.costMax ?? context.options.costMax,
    scanEntriesMax: limits?.scanEntriesMax,
    // Pass the real overhead per write, because the interpreter's default estimate is too low. Otherwise a
    // request with many writes could pass the size check but be too large for a decree.
    writeLimit: limits && { keysMax: limits.writesMax, entryBytes: ENTRY_FIELDS_BYTES },
    ownedMax: mayDefer ? context.options.programOwnedMax : undefined,
    awaitDeletions: layers.markedOwners.size > 0 ? awaitingDeletions(layers.markedOwners, layers) : undefined,
    // An SQL store notices that a record has expired only by fetching it.
    isExpired: context.mayExpire && ((key) => overdue?.includes(key) === true),
    onProgress: context.keepAlive,
    onDiscarded: context.onDiscarded,
  }
}

/** Reports a run to the monitor and to the request's observer. Returns the usage, if the client should receive it. */
function observe(
  { report }: Execution,
  request: Request,
  call: Call,
  program: Program,
  { monitor, charge }: ExecutionContext,
): Usage | undefined {
  if (report === undefined) return undefined
  const { warnsOfLimits = call.type === 'call', isDryRun } = call
  const { usage, findAbort, profile } = report
  const near = warnsOfLimits ? nearLimit(usage) : undefined
  monitor.ran(program, usage.cost, isDryRun ? undefined : near)
  charge(request, usage.cost, program)
  if (findAbort !== undefined) request.onAbort?.(findAbort())
  if (!isDryRun && near === undefined) return undefined
  return {
    cost: isDryRun && usage.cost,
    warning: near && limitWarning(near, program),
    abortedAt: isDryRun && findAbort?.(),
    profile: profile && { lines: [...profile.lines], helpers: [...profile.helpers] },
  }
}
