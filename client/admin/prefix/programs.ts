import { setTimeout as pause } from 'node:timers/promises'
import { createRequester, type Request } from '../../program/requests.ts'
import type { CallOptions } from '../../session/call.ts'
import type { Session } from '../../session/session.ts'
import { withCluster } from '../diagnosis.ts'
import { type ClusterAccess, fetchClusterStatus } from '../fetch-status.ts'
import { authoritativeStatus } from '../health.ts'
import { timeAheadMs } from '../remarks.ts'

/** Default timeout per program, in ms. It is generous because the cluster may have to elect a leader first. */
const DEFAULT_TIMEOUT_MS = 60_000
/**
 * The maximum pause between programs, in ms. Each pause normally lasts as long as the previous program took. The cap
 * prevents a long pause after a program that had to wait for a leader election.
 */
const THROTTLE_PAUSE_MS_MAX = 200

/** Runs programs on behalf of a bulk command, such as a prefix restore. */
export interface BulkRunner {
  readonly request: Request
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
    const request = createThrottledRequest(session, { timeoutMs, signal: access.signal })
    return act({ request, aheadMs: timeAheadMs(servers), cluster: authoritativeStatus(servers)?.cluster })
  })
}

/**
 * Returns a request function that runs one program at a time. To limit the impact on other clients, it pauses between
 * programs for as long as the previous program took.
 */
export function createThrottledRequest(
  session: Pick<Session, 'execute'>,
  { timeoutMs = DEFAULT_TIMEOUT_MS, signal }: CallOptions = {},
): Request {
  const ask = createRequester(session)
  let restMs = 0
  return async (program) => {
    await pause(restMs, undefined, { signal })
    const beganMs = performance.now()
    try {
      return await ask(program, { timeoutMs, signal })
    } finally {
      restMs = Math.min(THROTTLE_PAUSE_MS_MAX, performance.now() - beganMs)
    }
  }
}
