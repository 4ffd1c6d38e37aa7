import type { Request } from './requests.ts'

/** The beginning of the two programs that the etcd port of the release 78228cdf sends. */
const BEGINNING = '\nholds = true;\nfor c in $compare {\n  e = entry(c.key);'
const LOOP = 'for piece in o.range {'

/**
 * Rewrites the etcd programs of release 78228cdf, which can reach a newer leader during a rolling upgrade. They pass an
 * empty `to` for an unbounded range, but an empty `to` now selects no keys, so it is replaced with null.
 */
export function withOpenEnds(request: Request): Request {
  const { kind } = request
  if (kind.type !== 'program' || !kind.text.startsWith(BEGINNING)) return request
  const text = kind.text.replaceAll(LOOP, `${LOOP} if piece[2] == "" { piece = [piece[0], piece[1], null]; }`)
  return { ...request, kind: { ...kind, text } }
}
