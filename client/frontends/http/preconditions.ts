import { invalid } from './problem.ts'

/** The `ETag` header for a revision. */
export function etagOf(revision: number | bigint): string {
  return `"${revision}"`
}

/**
 * A parsed `If-Match` or `If-None-Match` header. It is a list of revisions, `*` (any revision), or null (no header).
 */
type TagRevisions = '*' | readonly bigint[] | null

/**
 * A program fragment that checks a write's precondition. On failure, it aborts with the key's current revision, or with
 * 0 if the key does not exist.
 */
export const CHECK = `
at = revision $key;
fits = $match == null || at > 0 && ($match == "*" || contains($match, at));
clashes = $none != null && at > 0 && ($none == "*" || contains($none, at));
if !fits || clashes { abort at; }
`

/**
 * Converts a write's `If-Match` and `If-None-Match` headers to parameters for the `CHECK` program fragment. Throws an
 * `HttpError` for an invalid header.
 */
export function preconditionOf(headers: Readonly<Record<string, unknown>>): { readonly [name: string]: TagRevisions } {
  const named = (name: string): TagRevisions => {
    const header = headers[name]
    if (header === undefined) return null
    const tags = parseTags(String(header))
    if (tags !== undefined) return tags
    const detail = `the header ${name} must be * or an ETag in double quotes, such as "17", not ${String(header)}.`
    throw invalid(detail)
  }
  return { match: named('if-match'), none: named('if-none-match') }
}

/** Whether a read's `If-Match` or `If-None-Match` header matches the current revision. */
export function isCurrent(header: string | undefined, revision: bigint): boolean {
  const tags = header === undefined ? undefined : parseTags(header)
  return tags === '*' || tags?.includes(revision) === true
}

const TAG = /(?:W\/)?"([^"]*)"/g

/**
 * Parses entity tags into revisions. Returns undefined if the header is malformed. A browser may send cached tags that
 * this API did not issue. Such tags match no revision.
 */
function parseTags(header: string): '*' | readonly bigint[] | undefined {
  if (header.trim() === '*') return '*'
  if (!/^\s*(?:W\/)?"[^"]*"\s*(?:,\s*(?:W\/)?"[^"]*"\s*)*$/.test(header)) return undefined
  return Array.from(header.matchAll(TAG), ([, tag = '']) => tag).flatMap((tag) => {
    // A compressing proxy may rewrite the tag `"7"` as `W/"7"` or `"7-gzip"`. If-Match normally rejects weak tags, but
    // these still identify an exact revision, so accept them.
    const digits = /^(\d{1,18})(?:--?(?:gzip|br|zstd|deflate))?$/.exec(tag)?.[1]
    return digits === undefined ? [] : [BigInt(digits)]
  })
}
