// The states of an entry or session, as `MergedTable` tracks them:
//
// - sound: the row can be read.
// - damaged: the stored row fails verification. Any copy with the manifest's checksum can replace it.
// - unknown: the row was damaged when a write had to be merged into it. It is stored as `UNKNOWN_ROW`, so that a copy of
//   the outdated row cannot be mistaken for a repair.
// - lost: the row is damaged or unknown, and no member has a copy. Only a new write makes it sound again.
// - absent: a repair found that the row should not exist. The next checkpoint removes it.
//
// Outside the store, reading a damaged, unknown or lost row throws a DamagedRowError.

/** The slot of the placeholder for a damaged, unknown or lost row. */
export const UNKNOWN_SLOT = -1
/** The slot of the placeholder for an absent row. Unlike a deletion, it leaves no tombstone. */
export const ABSENT_SLOT = -2
