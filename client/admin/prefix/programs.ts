import { LIMITS } from '../../limits.ts'
import { createRequester, type Request } from '../../program/requests.ts'
import type { CallOptions } from '../../session/call.ts'
import type { Session } from '../../session/session.ts'
import { BackgroundSession, type CountCalls, leaderCallCounter } from '../background.ts'
import { BatchSize } from '../batch-size.ts'
import { withCluster } from '../diagnosis.ts'
import { type ClusterAccess, fetchClusterStatus } from '../fetch-status.ts'
import { authoritativeStatus } from '../health.ts'
import { timeAheadMs } from '../remarks.ts'

/** Default timeout per program, in ms. It is generous because the cluster may have to elect a leader first. */
const DEFAULT_TIMEOUT_MS = 60_000

/** A request function that may limit how many entries the next program should handle. */
export type BulkRequest = Request & { readonly pageEntries?: () => number }

/** Runs programs on behalf of a bulk command, such as a prefix restore. */
export interface BulkRunner {
  readonly request: BulkRequest
  /** How far the cluster's clock is ahead of real time, in ms. Key expiry is based on the cluster's clock. */
  readonly aheadMs: number
  /** The id of the cluster, if it is known. */
  readonly cluster?: string | undefined
}

/**
 * Connects to a cluster, creates a `BulkRunner`, and passes the runner to `act`. Throws a DecreeError if connecting
 * fails.
 */
export function withBulkRunner<T>(
  access: ClusterAccess,
  timeoutMs: number | undefined,
  act: (programs: BulkRunner) => Promise<T>,
): Promise<T> {
  return withCluster(access, timeoutMs, async (session, all) => {
    const servers = await fetchClusterStatus(all)
    const request = createThrottledRequest(session, { timeoutMs, signal: access.signal }, leaderCallCounter(all))
    return act({ request, aheadMs: timeAheadMs(servers), cluster: authoritativeStatus(servers)?.cluster })
  })
}

/** Returns a request function that leaves room for other clients. See `BackgroundSession`. */
export function createThrottledRequest(
  session: Pick<Session, 'execute'>,
  { timeoutMs = DEFAULT_TIMEOUT_MS, signal }: CallOptions = {},
  countCalls?: CountCalls,
): Request & { readonly pageEntries: () => number } {
  const background = new BackgroundSession(session, countCalls)
  const ask = createRequester(background)
  const size = new BatchSize()
  /** The size of the page that the next request handles, or 0 if that request is not a page. */
  let entries = 0
  const request: Request = async (program) => {
    const response = await ask(program, { timeoutMs, signal })
    if (entries > 0) size.succeeded(entries, background.tookMs, background.isBusy)
    entries = 0
    return response
  }
  const pageEntries = (): number => {
    const isBusy = countCalls !== undefined && background.isBusy
    entries = isBusy ? Math.min(size.keys, LIMITS.pageEntriesMax) : LIMITS.pageEntriesMax
    return entries
  }
  return Object.assign(request, { pageEntries })
}
