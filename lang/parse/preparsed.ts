/**
 * Maps the shapes of Decree's built-in programs to their `ParseOutcome`, serialized as JSON. The build fills this map in
 * the bundles. It is empty when running from source.
 */
export const PREPARSED: ReadonlyMap<string, string> = new Map()
