import { status as codes, type ServiceError } from '@grpc/grpc-js'
import { BEING_DELETED_EXPIRY, lifecycleOf } from '../../../lang/keys.ts'
import { AdminClient, type BackupPiece, type BackupRequest } from '../../../proto/gen/decree/v1/store.ts'
import { DecreeError } from '../../errors.ts'
import { OWN_CONNECTION_OPTIONS } from '../../limits.ts'
import { onAbort } from '../../session/cancellation.ts'
import { describeConnectError } from '../../session/connect-errors.ts'
import { correctMissingRoute } from '../../session/unary.ts'
import { withCluster } from '../diagnosis.ts'
import { type ClusterAccess, fetchClusterStatus, fetchNodeStatus, type ServerStatus } from '../fetch-status.ts'
import { assessHealth } from '../health.ts'
import { timeAheadMs } from '../remarks.ts'

/**
 * How long to wait for the next chunk, in ms. Keepalive pings alone would not detect a hung node behind a proxy,
 * because the proxy answers them itself. The timeout allows a lagging node to catch up and then send the largest
 * possible chunk at 1 Mbit/s.
 */
const CHUNK_TIMEOUT_MS = 90_000

/** The nodes that can serve a backup, in order of preference, and the revision that the backup must include. */
interface Sources extends Readonly<BackupRequest> {
  readonly addresses: readonly string[]
  /** The nodes that have the most recent data, if the other nodes cannot catch up. */
  readonly newest?: readonly string[]
  /** How far the cluster's time was ahead of the clocks. It is used if a node's next status request fails. */
  readonly aheadMs?: number
}

/**
 * Finds the nodes that can serve a backup. The backup will include everything committed before this call. The leader is
 * listed last because it is the busiest node. Throws a DecreeError if the cluster cannot run programs.
 */
export function findSources(access: ClusterAccess, timeoutMs?: number): Promise<Sources> {
  return withCluster(access, timeoutMs, async (session, all) => {
    const waiting = { timeoutMs, signal: access.signal }
    const response = await session.execute({ text: '', parameters: [] }, false, waiting)
    const revision = response.$case === 'committed' ? response.value.revision : 0
    const found = await fetchClusterStatus(all, { timeoutMs })
    const { leader } = assessHealth(found)
    const addresses = membersIn(found).map(({ address }) => address)
    addresses.sort((a, b) => Number(a === leader) - Number(b === leader))
    return { addresses, revision, aheadMs: timeAheadMs(found) }
  })
}

/**
 * Finds the surviving nodes of a cluster that has no majority, most up-to-date first. Throws a DecreeError if there are
 * none.
 */
export async function findSurvivors(access: ClusterAccess, timeoutMs?: number): Promise<Sources> {
  const found = await fetchClusterStatus(access, { timeoutMs })
  const formed = membersIn(found)
  const addresses = formed.sort((a, b) => b.status.complete - a.status.complete).map(({ address }) => address)
  const newest = addresses.filter((_, index) => formed[index]?.status.complete === formed[0]?.status.complete)
  return { addresses, newest, revision: 0, aheadMs: timeAheadMs(found) }
}

/** Returns the servers that have responded, and belong to a cluster. Throws a DecreeError if there are none. */
function membersIn(found: readonly ServerStatus[]) {
  const members = found.flatMap((server) => (server.reached && server.status.cluster !== '' ? [server] : []))
  if (members.length > 0) return members
  const reasons = found.flatMap((server) => (server.reached ? [] : `${server.address}: ${server.why}`))
  throw new DecreeError('unreachable', [assessHealth(found).summary, ...reasons].join('; '))
}

/**
 * Yields the chunks of a backup from one node. If the cluster's clock is ahead of real time, the difference is
 * subtracted from all timestamps, so that the backup can be restored into a cluster with a correct clock.
 *
 * Throws a DecreeError: `not_allowed` if the access token does not allow backups, `unreachable` if the node cannot send
 * all chunks.
 */
async function* receiveFrom(
  access: ClusterAccess,
  address: string,
  request: BackupRequest,
  knownAheadMs = 0,
): AsyncGenerator<BackupPiece> {
  const status = await fetchNodeStatus(access, address)
  const aheadMs = status.reached ? timeAheadMs([status]) : knownAheadMs
  const client = new AdminClient(address, access.credentials, OWN_CONNECTION_OPTIONS)
  const call = client.backup(request)
  const release = access.signal && onAbort(access.signal, () => call.cancel())
  let isSilent = false
  const giveUp = () => {
    isSilent = true
    call.cancel()
  }
  let timer = setTimeout(giveUp, CHUNK_TIMEOUT_MS)
  try {
    for await (const chunk of call) {
      // Time spent in the consumer does not count toward the timeout.
      clearTimeout(timer)
      // While the node verifies its entries, it sends empty chunks to show that it is still working.
      const { state, damage, entries } = chunk as BackupPiece
      if (!request.verifyFirst || state || damage || entries.length > 0) yield toRealTime(chunk as BackupPiece, aheadMs)
      timer = setTimeout(giveUp, CHUNK_TIMEOUT_MS)
    }
  } catch (error) {
    if (isSilent) {
      throw new DecreeError(
        'unreachable',
        `${address} failed to send the backup: it sent nothing for ${CHUNK_TIMEOUT_MS / 1_000} s`,
      )
    }
    const { code, details } = correctMissingRoute(error as ServiceError)
    const why = describeConnectError(details)
    const reason = code === codes.PERMISSION_DENIED ? 'not_allowed' : 'unreachable'
    throw new DecreeError(reason, `${address} failed to send the backup: ${why}`, { cause: error })
  } finally {
    clearTimeout(timer)
    release?.()
    call.cancel()
    client.close()
  }
}

/**
 * Tries each address in turn until a node starts sending a backup, and then yields that backup's chunks. Throws a
 * DecreeError on failure.
 */
export async function* receiveBackup(access: ClusterAccess, sources: Sources): AsyncGenerator<BackupPiece> {
  const attempts = planAttempts(sources)
  const { first, chunks } = await firstReachable(attempts, async (attempt) => {
    // A node must find any damage before its first chunk, because we cannot switch to the next node afterwards.
    const verifyFirst = attempt.skipDamaged || attempt !== attempts.at(-1)
    const chunks = receiveFrom(access, attempt.address, { ...attempt, verifyFirst }, sources.aheadMs)
    return { first: await chunks.next(), chunks }
  })
  try {
    if (!first.done) yield first.value
    yield* chunks
  } finally {
    // Free the node's backup slot even if the consumer stops after the first chunk.
    await chunks.return(undefined)
  }
}

/** Lists the requests to try, in order. Entries are skipped only if no up-to-date node can send a complete backup. */
function planAttempts({ addresses, newest = addresses, revision, skipDamaged }: Sources) {
  const ask = (nodes: readonly string[], skips: boolean) =>
    nodes.map((address) => ({ address, revision, skipDamaged: skips }))
  if (!skipDamaged) return ask(addresses, false)
  // Ask each node twice, because the discovery of a damaged page can invalidate the node's snapshot.
  return [
    ...ask(newest, false),
    ...ask(
      addresses.flatMap((address) => [address, address]),
      true,
    ),
  ]
}

/** Tries the sources in order until one is reachable. If none is, throws a DecreeError that lists every failure. */
export async function firstReachable<Source, T>(
  sources: readonly Source[],
  attempt: (source: Source) => Promise<T>,
): Promise<T> {
  const failures: string[] = []
  for (const source of sources) {
    try {
      return await attempt(source)
    } catch (error) {
      if (!isUnreachable(error)) throw error
      failures.push(error.message)
    }
  }
  throw new DecreeError('unreachable', [...new Set(failures)].join('; '))
}

export function isUnreachable(error: unknown): error is DecreeError {
  return error instanceof DecreeError && error.code === 'unreachable'
}

/** Converts the timestamps in a chunk from a cluster whose time is `aheadMs` ahead of the clocks. */
export function toRealTime(chunk: BackupPiece, aheadMs: number): BackupPiece {
  if (aheadMs === 0) return chunk
  const { state, entries } = chunk
  return {
    ...chunk,
    state: state && { ...state, timeMs: Math.max(0, state.timeMs - aheadMs), timeAheadMs: aheadMs },
    entries: entries.map((entry) => shiftExpiry(entry, -aheadMs)),
  }
}

/** Returns the entry with its expiry shifted by `ms`. */
export function shiftExpiry<Entry extends { readonly expiresMs: number }>(entry: Entry, ms: number): Entry {
  if (ms === 0 || lifecycleOf(entry) !== 'expiring') return entry
  return { ...entry, expiresMs: Math.max(BEING_DELETED_EXPIRY + 1, entry.expiresMs + ms) }
}
