import type { PatchEntry } from '../../../proto/gen/decree/v1/record.ts'
import { formatValue } from '../../json/value.ts'
import { programOf, type Request, unexpectedResponse } from '../../program/requests.ts'
import type { FoundEntry } from '../../program/scan.ts'
import { asInt, NULL_VALUE } from '../../wire/parts.ts'
import { flattenChunks, liveEntriesOf, mergeJoin } from '../backup/entries.ts'
import type { BackupFile } from '../backup/reader.ts'
import { shiftExpiry } from '../backup/source.ts'
import { type BulkRunner, scanInSteps } from './programs.ts'
import type { Write } from './writes.ts'

export type Difference = 'missing' | 'different' | 'added'

/** The comparison result for a key that exists in the backup, the cluster, or both. */
export interface ComparedKey {
  /** How the cluster's entry differs from the backup's, or null if they match. Expired entries count as absent. */
  readonly difference: Difference | null
  readonly inBackup: 'absent' | 'expired' | 'valid'
  /** The write that restores the key to its state in the backup. */
  readonly write: Write
}

/**
 * Compares the entries under `prefix` in the cluster and in the backup, in key order. Throws a DecreeError if either
 * cannot be read.
 */
export async function* comparePrefix(
  programs: BulkRunner,
  backup: Pick<BackupFile, 'read'>,
  prefix: string,
): AsyncGenerator<ComparedKey, void, undefined> {
  const { request, aheadMs } = programs
  const timeMs = await createClusterClock(request)
  const hasExpired = ({ expiresMs = 0 }: Pick<FoundEntry, 'expiresMs'>) => expiresMs !== 0 && expiresMs <= timeMs()
  // Expiry is based on the cluster's clock, which can be ahead of real time after a clock fault. Shift the backup's
  // expiry times to match.
  const savedEntries = flattenChunks(liveEntriesOf(backup, prefix), (entries) => {
    return entries.map((entry) => shiftExpiry(entry, aheadMs))
  })
  const presentEntries = flattenChunks(scanInSteps(programs, prefix, {}), ({ entries }) => entries)
  for await (const [then, now] of mergeJoin(savedEntries, presentEntries)) {
    // Treat expired entries as absent. The cluster may still return them, because it deletes them after a delay.
    const saved = then && hasExpired(then) ? undefined : then
    const present = now && hasExpired(now) ? undefined : now
    yield {
      difference: differenceOf(saved, present, aheadMs),
      inBackup: then === undefined ? 'absent' : saved === undefined ? 'expired' : 'valid',
      write: {
        key: then?.key ?? now?.key ?? '',
        value: saved?.value ?? NULL_VALUE,
        replaced: now?.value,
        expiresMs: saved?.expiresMs ?? 0,
        owner: saved?.owner ?? '',
        revision: now?.revision ?? 0n,
      },
    }
  }
}

/**
 * Returns a function that estimates the current cluster time in ms. Expiry checks need this estimate, because keys
 * expire according to cluster time and the local clock may be wrong.
 */
export async function createClusterClock(request: Request): Promise<() => number> {
  const { value } = await request(programOf('return now();', {}))
  const beganMs = performance.now()
  const nowMs = asInt(value.value)
  if (nowMs === undefined) throw unexpectedResponse('the time')
  return () => Number(nowMs) + performance.now() - beganMs
}

function differenceOf(
  saved: PatchEntry | undefined,
  present: FoundEntry | undefined,
  aheadMs: number,
): Difference | null {
  if (saved === undefined) return present === undefined ? null : 'added'
  if (present === undefined) return 'missing'
  // The cluster's clock has jumped ahead by `aheadMs`. We do not know whether the entry was written before or after the
  // jump, so allow the expiry times to differ by up to that amount.
  const isSame =
    (present.owner ?? '') === saved.owner &&
    Math.abs((present.expiresMs ?? 0) - saved.expiresMs) <= aheadMs &&
    formatValue(present.value, 'compact') === formatValue(saved.value, 'compact')
  return isSame ? null : 'different'
}
