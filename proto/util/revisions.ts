/** A restore skips more than this many revisions, which no other decree does. Watches detect a restore by this gap. */
export const RESTORE_REVISIONS = 10_000_000
