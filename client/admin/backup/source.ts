import { status as codes, type ServiceError } from '@grpc/grpc-js'
import { AdminClient, type BackupPiece } from '../../../proto/gen/decree/v1/store.ts'
import { MARKED_MS } from '../../../proto/wire/entries-format.ts'
import { DecreeError } from '../../errors.ts'
import { OWN_CONNECTION_OPTIONS } from '../../limits.ts'
import { onAbort } from '../../session/cancellation.ts'
import { plainTrouble } from '../../session/network-trouble.ts'
import { correctMissingRoute } from '../../session/unary.ts'
import { askOne, askStatus, type ClusterAccess } from '../ask.ts'
import { withCluster } from '../diagnosis.ts'
import { judge } from '../health.ts'
import { timeAheadMs } from '../remarks.ts'

/**
 * The longest wait for the next piece, in ms. A proxy answers pings itself, so only this limit detects a node that hangs behind it.
 * It allows for a node that must catch up first, and for the largest message at 1 Mbit/s.
 */
const PIECE_MS_MAX = 90_000

/** The nodes that can make a backup, the best one first, and the revision that it must include. */
interface Sources {
  readonly addresses: readonly string[]
  readonly revision: number
}

/**
 * Finds the nodes for a backup that includes everything committed before this call. The leader is the last one, because
 * it has the most to do. Throws a DecreeError if the cluster runs no programs.
 */
export function findSources(access: ClusterAccess, timeoutMs?: number): Promise<Sources> {
  return withCluster(access, timeoutMs, async (session, all) => {
    const waiting = { timeoutMs, signal: access.signal }
    const answer = await session.execute({ text: '', parameters: [] }, false, waiting)
    const revision = answer.$case === 'committed' ? answer.value.revision : 0
    const found = await askStatus(all, { timeoutMs })
    const { leader } = judge(found)
    const addresses = found.flatMap((server) =>
      server.reached && server.status.cluster !== '' ? [server.address] : [],
    )
    return { addresses: addresses.sort((a, b) => Number(a === leader) - Number(b === leader)), revision }
  })
}

/**
 * Finds the nodes that are left of a cluster without a majority, the most complete one first. Throws a DecreeError if
 * there is none.
 */
export async function findSurvivors(access: ClusterAccess, timeoutMs?: number): Promise<Sources> {
  const found = await askStatus(access, { timeoutMs })
  const formed = found.flatMap((server) => (server.reached && server.status.cluster !== '' ? [server] : []))
  if (formed.length === 0) throw new DecreeError('unreachable', judge(found).summary)
  const addresses = formed.sort((a, b) => b.status.complete - a.status.complete).map(({ address }) => address)
  return { addresses, revision: 0 }
}

/**
 * The pieces of a backup from one node. If the cluster's time is ahead of the clocks, the times in the pieces are corrected,
 * so that they are right in a cluster whose time is. Throws a DecreeError: `not_allowed` if the access token does not
 * allow backups, `unreachable` if the node cannot send all pieces.
 */
async function* receiveFrom(access: ClusterAccess, address: string, revision: number): AsyncGenerator<BackupPiece> {
  const aheadMs = timeAheadMs([await askOne(access, address)])
  const client = new AdminClient(address, access.credentials, OWN_CONNECTION_OPTIONS)
  const call = client.backup({ revision })
  const release = access.signal && onAbort(access.signal, () => call.cancel())
  let isSilent = false
  const giveUp = () => {
    isSilent = true
    call.cancel()
  }
  let timer = setTimeout(giveUp, PIECE_MS_MAX)
  try {
    for await (const piece of call) {
      // The time that the consumer takes does not count.
      clearTimeout(timer)
      yield shifted(piece as BackupPiece, -aheadMs)
      timer = setTimeout(giveUp, PIECE_MS_MAX)
    }
  } catch (error) {
    if (isSilent) {
      throw new DecreeError('unreachable', `${address} made no backup: it sent nothing for ${PIECE_MS_MAX / 1_000} s`)
    }
    const { code, details } = correctMissingRoute(error as ServiceError)
    const isOld = code === codes.UNIMPLEMENTED
    const why = isOld ? 'it runs an older version; update it first' : plainTrouble(details)
    const reason = code === codes.PERMISSION_DENIED ? 'not_allowed' : 'unreachable'
    throw new DecreeError(reason, `${address} made no backup: ${why}`, { cause: error })
  } finally {
    clearTimeout(timer)
    release?.()
    call.cancel()
    client.close()
  }
}

/** The pieces of a backup, from the first of these nodes that can begin to send it. Throws a DecreeError. */
export async function* receiveBackup(
  access: ClusterAccess,
  { addresses, revision }: Sources,
): AsyncGenerator<BackupPiece> {
  const { first, pieces } = await firstReachable(addresses, async (address) => {
    const pieces = receiveFrom(access, address, revision)
    return { first: await pieces.next(), pieces }
  })
  if (!first.done) yield first.value
  yield* pieces
}

/** Tries one after the other until one can be reached. Throws a DecreeError, which has the reasons of all. */
export async function firstReachable<Source, T>(
  sources: readonly Source[],
  attempt: (source: Source) => Promise<T>,
): Promise<T> {
  const troubles: string[] = []
  for (const source of sources) {
    try {
      return await attempt(source)
    } catch (error) {
      if (!isUnreachable(error)) throw error
      troubles.push(error.message)
    }
  }
  throw new DecreeError('unreachable', troubles.join('; '))
}

export function isUnreachable(error: unknown): error is DecreeError {
  return error instanceof DecreeError && error.code === 'unreachable'
}

function shifted(piece: BackupPiece, ms: number): BackupPiece {
  if (ms === 0) return piece
  const { state, entries } = piece
  return {
    state: state && { ...state, timeMs: Math.max(0, state.timeMs + ms) },
    entries: entries.map((entry) => shiftedEntry(entry, ms)),
  }
}

/** The entry, with its expiry moved by so many ms. */
export function shiftedEntry<Entry extends { readonly expiresMs: number }>(entry: Entry, ms: number): Entry {
  // Neither "never" nor the mark of a half-deleted owner is a time.
  if (entry.expiresMs <= MARKED_MS) return entry
  return { ...entry, expiresMs: Math.max(MARKED_MS + 1, entry.expiresMs + ms) }
}
