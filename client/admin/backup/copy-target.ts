import type { BackupPiece } from '../../../proto/gen/decree/v1/store.ts'
import { type ClusterAccess, fetchClusterStatus } from '../fetch-status.ts'
import { usesPostgres } from '../health.ts'
import { LeaderClient } from '../leader-client.ts'
import { timeAheadMs } from '../remarks.ts'
import { createRestoreSender, RESTORE_TIMEOUT_MS, type SendRestoreChunk } from './restore.ts'
import { findSources, receiveBackup } from './source.ts'

/** A store that `copy` can read from. */
export interface DataSource {
  /** The name as the user typed it, with any password removed. */
  readonly name: string
  /**
   * Reads a current snapshot. Yields the snapshot's metadata first, and then the entries in key order. Throws a
   * DecreeError on failure.
   */
  read(): AsyncIterable<BackupPiece>
  /**
   * True if the source can extend a key's TTL without changing its revision, as etcd does when it renews a lease. The
   * source and the copy may then have different expiry times for the same entry.
   */
  readonly renewsSilently?: boolean
  /**
   * Returns how far cluster time is ahead of wall-clock time, in ms. Keys expire according to cluster time. If this
   * method is absent, the two times are assumed to be equal.
   */
  timeAheadMs?(): Promise<number>
  close(): Promise<void>
}

/** A store that `copy` and `restore` can also write to. */
export interface CopyTarget extends DataSource {
  readonly write: SendRestoreChunk
  /**
   * Whether the store uses the PostgreSQL backend, which does not support key ownership. Other backends may omit this
   * method.
   */
  isPostgres?(): Promise<boolean>
}

/** Opens a running cluster. `patienceMs` applies to each request, and `name` appears in messages. */
export function openCluster(
  access: ClusterAccess,
  patienceMs: number = RESTORE_TIMEOUT_MS,
  name = 'the cluster',
): CopyTarget {
  const leader = new LeaderClient(access)
  return {
    name,
    read: async function* () {
      yield* receiveBackup(access, await findSources(access, patienceMs))
    },
    write: createRestoreSender(leader, patienceMs),
    timeAheadMs: async () => timeAheadMs(await fetchClusterStatus(access)),
    isPostgres: async () => usesPostgres(await fetchClusterStatus(access)),
    close: async () => leader.close(),
  }
}
