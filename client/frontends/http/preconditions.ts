import { invalid } from './problem.ts'

/** The header `ETag` of a revision. */
export function etagOf(revision: number | bigint): string {
  return `"${revision}"`
}

/** Revisions that a header names by their tags; `*`: any; null: there is no header. */
type Named = '*' | readonly bigint[] | null

/** Aborts with the present revision of `$key`, or 0 if it does not exist, unless the precondition holds. */
export const CHECK = `
at = revision $key;
fits = $match == null || at > 0 && ($match == "*" || contains($match, at));
clashes = $none != null && at > 0 && ($none == "*" || contains($none, at));
if !fits || clashes { abort at; }
`

/**
 * What must hold before a write, for `CHECK`: the key must exist with one of the revisions of `If-Match`, and not with one of
 * `If-None-Match`. Throws an `HttpError` for a header that is not valid.
 */
export function preconditionOf(headers: Readonly<Record<string, unknown>>): { readonly [name: string]: Named } {
  const named = (name: string): Named => {
    const header = headers[name]
    if (header === undefined) return null
    const tags = tagsIn(String(header))
    if (tags !== undefined) return tags
    const detail = `The header ${name} must be * or an ETag in double quotes, such as "17", not ${String(header)}.`
    throw invalid(detail)
  }
  return { match: named('if-match'), none: named('if-none-match') }
}

/** Whether the header `If-Match` or `If-None-Match` of a read names the present revision. */
export function isCurrent(header: string | undefined, revision: bigint): boolean {
  const tags = header === undefined ? undefined : tagsIn(header)
  return tags === '*' || tags?.includes(revision) === true
}

const TAG = /(?:W\/)?"([^"]*)"/g

/** Undefined: the header is malformed. Tags of others, which a browser may have kept, match nothing. */
function tagsIn(header: string): '*' | readonly bigint[] | undefined {
  if (header.trim() === '*') return '*'
  if (!/^\s*(?:W\/)?"[^"]*"\s*(?:,\s*(?:W\/)?"[^"]*"\s*)*$/.test(header)) return undefined
  return Array.from(header.matchAll(TAG), ([, tag = '']) => tag).flatMap((tag) => {
    // Proxies that compress responses mark their tags as weak, or add a suffix. This API itself has only strong tags, so the
    // revision is exact all the same, also for If-Match.
    const digits = /^(\d{1,18})(?:--?(?:gzip|br|zstd|deflate))?$/.exec(tag)?.[1]
    return digits === undefined ? [] : [BigInt(digits)]
  })
}
