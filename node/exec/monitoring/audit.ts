import { isInternalKey } from '../../shared/sorted-keys.ts'
import type { ExecutionContext } from '../host.ts'
import type { LeaderState } from '../leader-state.ts'
import type { Execution } from '../programs/run-program.ts'
import type { Respond } from '../requests.ts'
import type { Work } from '../scheduling/work-queue.ts'

type AuditedRespond = Respond & { readonly report?: (isUnknown: boolean) => void }

/** Reports a write that may have committed, but whose `respond` will not be called. */
export function auditUnknownOutcome(respond: AuditedRespond): void {
  respond.report?.(true)
}

/** Wraps `respond` so that it reports a write to the audit log. A retry is answered without this wrapper. */
export function withAudit(
  respond: Respond,
  { layers, tokens }: LeaderState,
  work: Work,
  { writes }: Execution,
  context: ExecutionContext,
): Respond {
  const { audit } = context.options
  if (audit === undefined || writes.size === 0) return respond
  const { caller, kind } = work.request
  const timeMs = context.timeMs(layers.building.timeMs)
  const revision = layers.revision + 1
  const token = caller === undefined || tokens === null ? null : (tokens.of(caller)?.name ?? 'a data directory')
  const isStored = kind.type === 'call'
  const program = isStored ? kind.name : (work.program?.name ?? null)
  const keys = [...writes.keys()].filter((key) => !isInternalKey(key))
  const deleted = keys.filter((key) => writes.get(key)?.value === null)
  const report = (isUnknown: boolean) => audit({ timeMs, revision, token, program, isStored, keys, deleted, isUnknown })
  const audited: Respond = (response, encoded) => {
    // If this node loses the leadership after proposing the write, the next leader may still commit it.
    const isUnknown = response.type === 'redirect' && response.proposed
    if (isUnknown || response.type === 'committed') report(isUnknown)
    respond(response, encoded)
  }
  return Object.assign(audited, { report })
}
