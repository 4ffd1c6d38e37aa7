import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { liveEntriesOf } from '../../admin/backup/entries.ts'
import type { RecoveryPoint } from '../../admin/backup/recovery.ts'
import { ChangeSorter, TemporaryFileError } from '../../admin/change-sorter.ts'
import { withConnection } from '../../admin/diagnosis.ts'
import { requestOf } from '../../history/entries.ts'
import type { Request } from '../../program/requests.ts'
import type { FoundEntry } from '../../program/scan.ts'
import type { Session } from '../../session/session.ts'
import { changeBytes } from '../../watch/parts.ts'
import { collectSnapshot, SNAPSHOT_BYTES_MAX } from '../../watch/snapshot-entries.ts'
import { withBackup } from '../admin/recovery.ts'
import type { Connect } from '../connect-with-progress.ts'
import type { Streams } from '../shared-options.ts'

/** An entry to export. It never expires if `expiresMs` is 0 or absent. */
export interface ExportedEntry extends Pick<FoundEntry, 'key' | 'expiresMs' | 'owner'> {
  readonly value: WireValue | undefined
}

/** Supplies the entries under the exported prefix, in key order. */
interface ExportSource {
  /** Whether any of the included entries has an expiry time. */
  hasExpiring(includes: (key: string) => boolean): Promise<boolean>
  /** Yields the entries in batches. */
  entries(): AsyncIterable<readonly ExportedEntry[]>
}

/**
 * Opens an export source, passes it to `act`, and closes it afterwards. If opening reads the entries, `onRead` receives their
 * number so far. Throws a DecreeError if the source cannot be opened or read.
 */
export type WithSource = <T>(
  prefix: string,
  onRead: (entries: number) => void,
  act: (source: ExportSource) => Promise<T>,
) => Promise<T>

/** The sizes above which a snapshot moves from memory to temporary files. */
interface HeldBytes {
  /** Defaults to the limit of `ChangeSorter`. */
  readonly first?: number
  /** Applies to the second attempt, which follows if the temporary directory is full or read-only. */
  readonly second: number
}

/** Returns an export source that reads from a cluster. `timeoutMs` is the per-request timeout. */
export function fromCluster(
  connect: Connect,
  timeoutMs: number | undefined,
  heldBytes: HeldBytes = { second: SNAPSHOT_BYTES_MAX },
): WithSource {
  return async (prefix, onRead, act) =>
    withConnection(await connect(false), async (session) => {
      const request = requestOf(session, { timeoutMs })
      const attempt = (heldBytesMax?: number) => sortedSnapshot(session, request, prefix, onRead, heldBytesMax)
      const found = await attempt(heldBytes.first).catch((error: unknown) => {
        if (error instanceof TemporaryFileError) return attempt(heldBytes.second)
        throw error
      })
      try {
        return await act(snapshotSource(found))
      } finally {
        found.close()
      }
    })
}

/** Reads a snapshot into a sorter, which the caller must close. */
async function sortedSnapshot(
  session: Session,
  request: Request,
  prefix: string,
  onRead: (entries: number) => void,
  heldBytesMax: number | undefined,
): Promise<ChangeSorter> {
  let sorter = new ChangeSorter(heldBytesMax)
  let count = 0
  try {
    return await collectSnapshot(session, request, prefix, {
      add: ({ changes, more }) => {
        for (const change of changes) sorter.add(change)
        count += changes.length
        if (!more) return sorter
        onRead(count)
        return undefined
      },
      clear: () => {
        sorter.close()
        sorter = new ChangeSorter(heldBytesMax)
        count = 0
      },
    })
  } catch (error) {
    sorter.close()
    throw error
  }
}

/** Serves entries from a point-in-time snapshot. */
function snapshotSource(sorted: Iterable<KeyChange>): ExportSource {
  return {
    hasExpiring: async (includes) => {
      for (const { key, value, expiresMs } of sorted)
        if (value !== undefined && expiresMs !== 0 && includes(key)) return true
      return false
    },
    entries: async function* () {
      const page: KeyChange[] = []
      let bytes = 0
      for (const change of sorted) {
        // The key was deleted while the snapshot was being read.
        if (change.value === undefined) continue
        page.push(change)
        bytes += changeBytes(change)
        if (bytes < PAGE_BYTES) continue
        yield page.splice(0)
        bytes = 0
      }
      yield page
    },
  }
}

/** A page is formatted as one string. */
const PAGE_BYTES = 128 * 1024

export function fromBackup(path: string, point: RecoveryPoint, streams: Streams): WithSource {
  return (prefix, _, act) =>
    withBackup(path, prefix, point, streams, (backup) => {
      const entries = () => liveEntriesOf(backup, prefix)
      const hasExpiring = async (includes: (key: string) => boolean) => {
        if (!backup.head.expires) return false
        for await (const found of entries())
          if (found.some(({ key, expiresMs }) => expiresMs !== 0 && includes(key))) return true
        return false
      }
      return act({ hasExpiring, entries })
    })
}
