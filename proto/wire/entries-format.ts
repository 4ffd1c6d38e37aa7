import { FEATURES, LATEST } from './features.ts'

/** Optional entry attributes, which older versions may not support. An attribute is absent if it is 0 or empty. */
interface EntryAttributes {
  readonly expiresMs?: number
  readonly created?: number
  readonly owner?: string
}

/** The prefix of all hidden keys that belong to stored modules (`node/codec/modules.ts`). */
export const MODULE_KEY_PREFIX = '\0module'

/** A marker key, written with each module that needs `FEATURES.types`. It sorts before the modules in a backup. */
export const TYPES_KEY = `${MODULE_KEY_PREFIX} types`

/** The same for `FEATURES.declaredKeys`. */
export const DECLARED_KEYS_KEY = `${MODULE_KEY_PREFIX} keys`

/** The features that add syntax to modules. */
export type SyntaxFeature = 'types' | 'declaredKeys'

/** The feature that each marker key stands for, newest first. */
export const SYNTAX_MARKERS: ReadonlyMap<string, SyntaxFeature> = new Map([
  [DECLARED_KEYS_KEY, 'declaredKeys'],
  [TYPES_KEY, 'types'],
])

/** The newest feature whose marker is among the keys. */
export function markedSyntax(keys: Pick<ReadonlySet<string>, 'has'>): SyntaxFeature | undefined {
  for (const [marker, feature] of SYNTAX_MARKERS) if (keys.has(marker)) return feature
  return undefined
}

/**
 * In place of a prefix, makes a watch include the hidden keys and report the time of each batch. It needs an
 * administrator's token. Older nodes reject it, so they cannot cause an incomplete backup.
 */
export const ALL_ENTRIES = '\0'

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
    if (isModuleKey(key)) format = Math.max(format, FEATURES[SYNTAX_MARKERS.get(key) ?? 'modules'].entries)
    else if (created !== 0 || owner !== '') format = Math.max(format, FEATURES.owners.entries)
    else if (key.startsWith('\0')) format = Math.max(format, FEATURES.tokens.entries)
    else if (expiresMs !== 0) format = Math.max(format, FEATURES.expiry.entries)
  }
  return format
}

/** Whether this build can read the format. */
export function isKnownFormat(format: number): boolean {
  return format >= 1 && format <= LATEST.entries
}
