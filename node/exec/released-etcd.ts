import type { Request } from './requests.ts'

/** In release 78228cdf, the etcd port sends two programs that both start with this text. */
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
