import { requestOf, scanPages } from '../../history/entries.ts'
import type { Request } from '../../program/requests.ts'
import type { PageOptions, Paging } from '../../program/scan.ts'
import type { CallOptions } from '../../session/call.ts'
import type { Session } from '../../session/session.ts'
import { BulkDriver, type CountCalls, leaderCallCounter } from '../background.ts'
import { withCluster } from '../diagnosis.ts'
import { type ClusterAccess, fetchClusterStatus } from '../fetch-status.ts'
import { authoritativeStatus } from '../health.ts'
import { timeAheadMs } from '../remarks.ts'

/** Default timeout per program, in ms. It is generous because the cluster may have to elect a leader first. */
const DEFAULT_TIMEOUT_MS = 60_000

/** Sends the programs of a bulk command. `request` makes its calls through `driver`. */
export interface BulkRequester {
  readonly request: Request
  readonly driver: BulkDriver
}

/** Runs programs on behalf of a bulk command, such as a prefix restore. */
export interface BulkRunner extends BulkRequester {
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
    const requester = createBulkRequester(session, { timeoutMs, signal: access.signal }, leaderCallCounter(all))
    return act({ ...requester, aheadMs: timeAheadMs(servers), cluster: authoritativeStatus(servers)?.cluster })
  })
}

/** Returns a requester that leaves room for other clients. */
export function createBulkRequester(
  session: Pick<Session, 'execute'>,
  { timeoutMs = DEFAULT_TIMEOUT_MS, signal }: CallOptions = {},
  countCalls?: CountCalls,
): BulkRequester {
  const driver = new BulkDriver(countCalls)
  return { request: requestOf(driver.throttle(session), { timeoutMs, signal }), driver }
}

/** Like `scanPages`, but the driver chooses the size of each page. */
export function scanInSteps({ request, driver }: BulkRequester, prefix: string, options: PageOptions, paging?: Paging) {
  return driver.pages(
    (size) => scanPages(request, prefix, options, { ...paging, size }),
    ({ entries }) => entries.length,
  )
}
