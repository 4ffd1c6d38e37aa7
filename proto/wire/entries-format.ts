import { FEATURES, LATEST } from './features.ts'

/** Optional entry attributes, which older versions may not support. An attribute is absent if it is 0 or empty. */
interface EntryAttributes {
  readonly expiresMs?: number
  readonly created?: number
  readonly owner?: string
}

/** The prefix of all hidden keys that belong to stored modules (`node/codec/modules.ts`). */
export const MODULE_KEY_PREFIX = '\0module'

export function isModuleKey(key: string): boolean {
  return key.charCodeAt(0) === 0 && key.startsWith(MODULE_KEY_PREFIX)
}

/**
 * Returns the oldest format that can represent these entries in a patch or snapshot chunk. Older versions reject a
 * format that they do not know, rather than misread the entries.
 */
export function formatFor(entries: Iterable<readonly [key: string, traits: EntryAttributes]>): number {
  let format: number = FEATURES.base.entries
  for (const [key, { expiresMs = 0, created = 0, owner = '' }] of entries) {
    if (isModuleKey(key)) return FEATURES.modules.entries
    if (created !== 0 || owner !== '') format = FEATURES.owners.entries
    else if (key.startsWith('\0')) format = Math.max(format, FEATURES.tokens.entries)
    else if (expiresMs !== 0) format = Math.max(format, FEATURES.expiry.entries)
  }
  return format
}

/** Whether this build can read the format. */
export function isKnownFormat(format: number): boolean {
  return format >= 1 && format <= LATEST.entries
}
