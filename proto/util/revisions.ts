/** The minimum number of revisions that a restore skips. See `restoreRevisions` in node/shared/limits.ts. */
export const RESTORE_REVISIONS = 86_400_000_000
