import type { CallerLoad } from '../../proto/gen/decree/v1/store.ts'
import type { ServerStatus } from './fetch-status.ts'

/** A caller's totals on all nodes. */
export type CallerTotals = Omit<CallerLoad, 'id'>

/** Adds up the loads that have the same caller. The first load of each caller supplies the other fields. */
export function mergeCallers(loads: readonly CallerTotals[]): readonly CallerTotals[] {
  const merged = new Map<string, CallerTotals>()
  for (const load of loads) {
    const key = `${load.kind} ${load.label} ${load.name}`
    const first = merged.get(key)
    if (first === undefined) {
      merged.set(key, { ...load })
      continue
    }
    for (const field of ['calls', 'cost', 'failed', 'rejected', 'rejectedRecently', 'connections'] as const)
      first[field] += load[field]
    if (first.problem === '') Object.assign(first, { problem: load.problem, expiresMs: load.expiresMs })
    for (const field of ['calledAgoMs', 'rejectedAgoMs'] as const) {
      const agoMs = load[field]
      if (agoMs !== undefined) first[field] = Math.min(agoMs, first[field] ?? agoMs)
    }
  }
  return [...merged.values()]
}

/** Returns the callers that the servers report. Only an administrator receives any. */
export function callersOf(servers: readonly ServerStatus[]): readonly CallerTotals[] {
  return mergeCallers(servers.flatMap((server) => (server.reached ? (server.status.load?.callers ?? []) : [])))
}

/** The caller's name in a table. */
export function callerName({ kind, name }: Pick<CallerLoad, 'kind' | 'name'>): string {
  return name || (kind === 'token' ? '(unknown token)' : '(no token)')
}

/** The caller's name in a sentence. */
export function callerText({ kind, name }: Pick<CallerLoad, 'kind' | 'name'>): string {
  if (kind === 'address') return name === '' ? 'a client without a token' : `the client at ${name}`
  if (kind === 'certificate') return `the client certificate ${JSON.stringify(name)}`
  return name === '' ? 'an unknown token' : `the token ${name}`
}
