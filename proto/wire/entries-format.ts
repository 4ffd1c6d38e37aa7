/** Optional entry attributes that not all versions support. 0 or an empty string means the attribute is absent. */
interface Traits {
  readonly expiresMs?: number
  readonly created?: number
  readonly owner?: string
}

/** An entry has an expiry time. Older versions must not treat it as permanent. */
const EXPIRING_FORMAT = 2
/** Access tokens exist. Older versions must not serve clients without checking them. */
const SECURED_FORMAT = 3
/** An entry has `created` or `owner`, which older versions would drop. */
const TRACKED_FORMAT = 4
/** There are stored modules, or tokens that may call them. Older versions would drop the grants. */
const MODULES_FORMAT = 5
export const LATEST_FORMAT = MODULES_FORMAT

/** The prefix of all hidden keys that belong to stored modules (`node/codec/modules.ts`). */
export const MODULE_KEYS = '\0module'

export function isModuleKey(key: string): boolean {
  return key.charCodeAt(0) === 0 && key.startsWith(MODULE_KEYS)
}

/** Returns the format number for a patch or snapshot chunk with these entries. Readers reject unknown formats. */
export function formatFor(entries: Iterable<readonly [key: string, traits: Traits]>): number {
  let format = 1
  for (const [key, { expiresMs = 0, created = 0, owner = '' }] of entries) {
    if (isModuleKey(key)) return MODULES_FORMAT
    if (created !== 0 || owner !== '') format = TRACKED_FORMAT
    else if (key.startsWith('\0')) format = Math.max(format, SECURED_FORMAT)
    else if (expiresMs !== 0) format = Math.max(format, EXPIRING_FORMAT)
  }
  return format
}

/** Whether this build can read the format. */
export function isKnownFormat(format: number): boolean {
  return format >= 1 && format <= LATEST_FORMAT
}

/**
 * A special expiry time that marks an owner whose keys are being deleted (see `node/exec/owner-deletion.ts`). Because
 * the mark is part of the entry, it survives leader changes, snapshots and backups. At 1 ms after 1970, it sorts first
 * in the index of expiring keys.
 */
export const MARKED_MS = 1
