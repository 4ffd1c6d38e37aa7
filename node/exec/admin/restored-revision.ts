import { RESTORE_REVISIONS } from '../../../proto/util/revisions.ts'
import { FIRST_UNRECORDED } from '../sessions/read-only-callers.ts'

// Revisions are fencing tokens, so a restored cluster must start above its source, which may have kept running after the
// backup. It must also start above every cluster that was restored earlier, although no backup mentions them. Only the
// time relates these clusters, so a restore starts at a revision that rises with the clock faster than any cluster can.

/** A safe upper bound on the number of revisions that a cluster can assign per millisecond. */
const REVISIONS_PER_MS = 1_000
/** The time at which the clock's revision is 0. It precedes the first release. */
const ORIGIN_MS = 1_767_225_600_000
/** The clock's revision reaches this value in 2040. */
const CLOCK_REVISION_MAX = FIRST_UNRECORDED / 2
/**
 * The highest revision allowed in a backup. Revisions are also used as session numbers, and must never reach the range
 * reserved for read-only sessions, which starts at `FIRST_UNRECORDED`.
 */
export const REVISION_MAX = 800_000_000_000_000
/** A day's revisions: the margin for an estimate. */
const MARGIN_REVISIONS = 86_400_000 * REVISIONS_PER_MS
/** The maximum age that we assume for a backup, whose time can be wildly wrong. That of an unused cluster is in 1970. */
const BACKUP_AGE_MS_MAX = 366 * 86_400_000

/** Returns the revision after which a cluster that is at `ownRevision` restores `backup`. */
export function revisionForRestore(
  ownRevision: number,
  backup: { readonly revision: number; readonly timeMs: number },
  nowMs: number,
): number {
  const clockRevision = revisionAt(nowMs)
  const afterOwn = ownRevision + RESTORE_REVISIONS
  // A source that was not ahead of the clock cannot have overtaken it. A margin would put this cluster ahead.
  if (backup.revision <= revisionAt(Math.min(backup.timeMs, nowMs)) + RESTORE_REVISIONS && clockRevision > 0)
    return Math.max(clockRevision, afterOwn, backup.revision + RESTORE_REVISIONS)
  const ageMs = Math.min(BACKUP_AGE_MS_MAX, Math.max(0, nowMs - backup.timeMs))
  return Math.max(clockRevision, afterOwn, backup.revision + ageMs * REVISIONS_PER_MS + MARGIN_REVISIONS)
}

/** Returns 0 for an implausible time, so that a wrong clock cannot use up the revisions. */
function revisionAt(timeMs: number): number {
  const revision = (timeMs - ORIGIN_MS) * REVISIONS_PER_MS
  return revision > 0 && revision <= CLOCK_REVISION_MAX ? revision : 0
}
