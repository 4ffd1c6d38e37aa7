import { FEATURES, LATEST, SYNTAX_FEATURES, type SyntaxFeature } from './features.ts'

/** The optional attributes of an entry. An attribute is absent if it is 0 or empty. */
interface EntryAttributes {
  readonly expiresMs?: number
  readonly created?: number
  readonly owner?: string
}

/** The prefix of all hidden keys that belong to stored modules (`node/codec/modules.ts`). */
export const MODULE_KEY_PREFIX = '\0module'

/** The feature that each marker key stands for, newest first. */
export const SYNTAX_MARKERS: ReadonlyMap<string, SyntaxFeature> = new Map(
  SYNTAX_FEATURES.map((name) => [FEATURES[name].marker, name] as const).reverse(),
)

/** The newest feature whose marker is among the keys. */
export function markedSyntax(keys: Pick<ReadonlySet<string>, 'has'>): SyntaxFeature | undefined {
  for (const [marker, feature] of SYNTAX_MARKERS) if (keys.has(marker)) return feature
  return undefined
}

/**
 * In place of a prefix, makes a watch include the hidden keys and report the time of each batch. It needs an
 * administrator's token.
 */
export const ALL_ENTRIES = '\0'

/** In place of a prefix, marks a live query. */
export const LIVE_PREFIX = '\0live'

export function isModuleKey(key: string): boolean {
  return key.charCodeAt(0) === 0 && key.startsWith(MODULE_KEY_PREFIX)
}

/** The prefix of all hidden keys that belong to indexes. It equals `CATALOG_KEY` in lang/indexes. */
export const INDEX_KEY_PREFIX = '\0x'

export function isIndexKey(key: string): boolean {
  return key.charCodeAt(0) === 0 && key.startsWith(INDEX_KEY_PREFIX)
}

/**
 * Returns the oldest format that can represent these entries in a patch or snapshot chunk. Older versions reject a
 * format that they do not know, rather than misread the entries.
 */
export function formatFor(entries: Iterable<readonly [key: string, traits: EntryAttributes]>): number {
  let format: number = FEATURES.base.entries
  for (const [key, { expiresMs = 0, created = 0, owner = '' }] of entries) {
    if (isModuleKey(key)) format = Math.max(format, FEATURES[SYNTAX_MARKERS.get(key) ?? 'modules'].entries)
    else if (isIndexKey(key)) format = Math.max(format, FEATURES.indexes.entries)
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
