/**
 * The features that older releases lack, in the order in which they were added.
 *
 * - `level`: nodes report their level to each other. A leader uses a feature only if the members have reached its level.
 * - `entries`: the format of a patch, snapshot chunk or backup that uses the feature.
 * - `disk`: the format of a node's store from the feature's first use onwards.
 * - `postgres`: the same for the tables in PostgreSQL, or null if the feature is not available there.
 * - `marker`: for new syntax, a hidden key that is written with each module that uses it, and raises these formats.
 *   It sorts before the modules in a backup. An older release refuses to restore it, so backups keep format 5.
 *
 * A release rejects a format that it does not know. Each comment says what an older release would otherwise do.
 */
export const FEATURES = {
  base: { level: 0, entries: 1, disk: 4, postgres: 1, name: 'keys' },
  /** Keep expiring entries forever. */
  expiry: { level: 1, entries: 2, disk: 5, postgres: 1, name: 'keys that expire' },
  /** Serve clients that have no token. */
  tokens: { level: 1, entries: 3, disk: 6, postgres: 1, name: 'access tokens' },
  /** Drop an entry's `owner` and `created` attributes. */
  owners: { level: 2, entries: 4, disk: 7, postgres: null, name: 'keys that own others' },
  /** Bring back an owner whose deletion has begun. Only the level prevents that, because the formats are unchanged. */
  deferredDeletes: { level: 3, entries: 4, disk: 7, postgres: null, name: 'deletions in several transactions' },
  /** Drop a token's permission to call stored programs. */
  modules: { level: 4, entries: 5, disk: 8, postgres: 2, name: 'stored programs' },
  /** Fail every call of a stored program that uses this syntax. */
  types: {
    level: 5,
    entries: 6,
    disk: 9,
    postgres: 3,
    marker: '\0module types',
    name: 'named types, string unions, typed variables and caller()',
  },
  /** The same. */
  declaredKeys: { level: 6, entries: 7, disk: 10, postgres: 4, marker: '\0module keys', name: 'declared keys' },
  /** The same, and write records without maintaining their indexes. Disk format 11 is `PADDED_FORMAT`. */
  indexes: { level: 7, entries: 8, disk: 12, postgres: 5, marker: '\0module indexes', name: 'indexes and page' },
  /** The same, and fail to read the list of indexes. */
  counts: {
    level: 8,
    entries: 9,
    disk: 13,
    postgres: 6,
    marker: '\0module counts',
    name: 'counts and the other syntax of 0.6.0',
  },
  /** Fail every call of a stored program that uses these functions, or reject the module because of its size. */
  calendars: {
    level: 9,
    entries: 10,
    disk: 14,
    postgres: 7,
    marker: '\0module calendars',
    name: 'calendar functions and large modules',
  },
  /** Let the epochs expire, and mistake a restore that skips few revisions for a write. The formats are unchanged. */
  epochs: { level: 10, entries: 10, disk: 14, postgres: 7, name: 'epochs' },
  /** Fail every call of a stored program that uses this syntax. */
  savepoints: {
    level: 11,
    entries: 11,
    disk: 15,
    postgres: 8,
    marker: '\0module savepoints',
    name: 'try, constants and the other syntax of 0.9.0',
  },
} as const

export type FeatureName = keyof typeof FEATURES

/** This build's level, and the newest formats that it reads. */
export const LATEST = FEATURES.savepoints

const NAMES = Object.keys(FEATURES) as FeatureName[]

/** The features that add syntax to modules. */
export type SyntaxFeature = {
  [name in FeatureName]: (typeof FEATURES)[name] extends { marker: string } ? name : never
}[FeatureName]

export const SYNTAX_FEATURES = NAMES.filter((name): name is SyntaxFeature => 'marker' in FEATURES[name])

/** Converts the flags of a stored record to a set. */
export function featuresWhere(flags: { readonly [name in FeatureName]?: boolean | undefined }): Set<FeatureName> {
  return new Set(NAMES.filter((name) => flags[name]))
}

/** Returns the newest of the features in use. Its formats can represent all the others. */
export function newestOf(used: ReadonlySet<FeatureName>) {
  return FEATURES[NAMES.findLast((name) => used.has(name)) ?? 'base']
}
