import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { liveEntriesOf } from '../../admin/backup/entries.ts'
import type { RecoveryPoint } from '../../admin/backup/recovery.ts'
import { withConnection } from '../../admin/diagnosis.ts'
import { DecreeError } from '../../errors.ts'
import { requestOf, scanPages } from '../../history/entries.ts'
import type { Request } from '../../program/requests.ts'
import type { FoundEntry } from '../../program/scan.ts'
import { snapshotEntries } from '../../watch/snapshot-entries.ts'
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
  /** Yields the entries in batches. `notify` receives warnings, e.g. that the export is not a consistent snapshot. */
  entries(notify: (sentence: string) => void): AsyncIterable<readonly ExportedEntry[]>
}

/**
 * Opens an export source, passes it to `act`, and closes it afterwards. Throws a DecreeError if the source cannot be
 * opened or read.
 */
export type WithSource = <T>(prefix: string, act: (source: ExportSource) => Promise<T>) => Promise<T>

/** Returns an export source that reads from a cluster. `timeoutMs` is the per-request timeout. */
export function fromCluster(connect: Connect, timeoutMs: number | undefined): WithSource {
  return async (prefix, act) =>
    withConnection(await connect(false), async (session) => {
      const request = requestOf(session, { timeoutMs })
      const found = await snapshotEntries(session, request, prefix).catch((error: unknown) => {
        if (error instanceof DecreeError && PAGING_FALLBACK_CODES.has(error.code)) return error
        throw error
      })
      return act(found instanceof DecreeError ? pagedSource(request, prefix, found) : snapshotSource(found.entries))
    })
}

/** If reading a snapshot fails with one of these error codes, the export falls back to reading page by page. */
const PAGING_FALLBACK_CODES: ReadonlySet<string> = new Set(['limit_exceeded', 'version_mismatch'])

/** Serves entries from a point-in-time snapshot. */
function snapshotSource(found: readonly KeyChange[]): ExportSource {
  return {
    hasExpiring: async (includes) => found.some(({ key, expiresMs }) => expiresMs !== 0 && includes(key)),
    entries: async function* () {
      for (let from = 0; from < found.length; from += PAGE_ENTRIES) {
        yield found.slice(from, from + PAGE_ENTRIES)
      }
    },
  }
}

const PAGE_ENTRIES = 500

/**
 * Reads the entries page by page. The result is not a consistent snapshot, because entries can change between pages.
 */
function pagedSource(request: Request, prefix: string, why: DecreeError): ExportSource {
  return {
    hasExpiring: async (includes) => {
      for await (const { entries } of scanPages(request, prefix, { keysOnly: true }, { needsMetadata: true }))
        if (entries.some(({ key, expiresMs }) => expiresMs !== 0 && includes(key))) return true
      return false
    },
    entries: async function* (notify) {
      notify(`The entries are read page by page, not from a consistent snapshot: ${why.message}.`)
      for await (const page of scanPages(request, prefix, {}, { needsMetadata: true, warn: notify })) yield page.entries
    },
  }
}

export function fromBackup(path: string, point: RecoveryPoint, streams: Streams): WithSource {
  return (prefix, act) =>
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
