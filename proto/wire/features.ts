/**
 * Each release has a level, which nodes report to each other. A leader uses a new feature, such as new syntax, only once
 * all members have reached the level of the release that added it. See "Versioning" in docs/internals/formats.md.
 */
export const LEVEL = 12

/** The only other release that this one works with. */
export const PREVIOUS_RELEASE = { version: '0.9.0', level: 11 } as const

/** Explains why a node is rejected. The node's name comes before this text. */
export const TOO_OLD = `runs a release before ${PREVIOUS_RELEASE.version}; upgrade one release at a time, or stop all nodes first`

/**
 * The features that have a format of stored data, in the order in which they were added. Add a row only if stored bytes
 * change their meaning. New syntax needs none.
 *
 * - `entries`: the format of a patch, snapshot chunk or backup that uses the feature.
 * - `disk`: the format of a node's store from the feature's first use onwards.
 * - `postgres`: the same for the tables in PostgreSQL, or null if the feature is not available there.
 * - `marker`: a hidden key that raises these formats. Stored data can contain any marker, but only the last two are
 *   still written. A marker sorts before the modules in a backup, and backups keep format 5.
 */
export const FEATURES = {
  base: { entries: 1, disk: 4, postgres: 1 },
  expiry: { entries: 2, disk: 5, postgres: 1 },
  tokens: { entries: 3, disk: 6, postgres: 1 },
  owners: { entries: 4, disk: 7, postgres: null },
  modules: { entries: 5, disk: 8, postgres: 2 },
  types: {
    entries: 6,
    disk: 9,
    postgres: 3,
    marker: '\0module types',
  },
  declaredKeys: { entries: 7, disk: 10, postgres: 4, marker: '\0module keys' },
  // Disk format 11 is `PADDED_FORMAT`.
  indexes: { entries: 8, disk: 12, postgres: 5, marker: '\0module indexes' },
  counts: {
    entries: 9,
    disk: 13,
    postgres: 6,
    marker: '\0module counts',
  },
  calendars: {
    entries: 10,
    disk: 14,
    postgres: 7,
    marker: '\0module calendars',
  },
  savepoints: {
    entries: 11,
    disk: 15,
    postgres: 8,
    marker: '\0module savepoints',
  },
  // Disk format 16 is `STUB_FORMAT`.
  indexDefaults: { entries: 12, disk: 17, postgres: 9, marker: '\0module defaults' },
} as const

export type FeatureName = keyof typeof FEATURES

/** The newest formats that this build reads. */
export const LATEST = FEATURES.indexDefaults

/** Written with every module and index, so that a release that might not run them rejects the data. */
export const MODULE_MARKER = FEATURES.savepoints.marker

const NAMES = Object.keys(FEATURES) as FeatureName[]

/** The features that have a marker. */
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
