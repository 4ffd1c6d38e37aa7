import type { Request } from './requests.ts'

/** The beginning of the two programs that the etcd port of the release 78228cdf sends. */
const BEGINNING = '\nholds = true;\nfor c in $compare {\n  e = entry(c.key);'
const LOOP = 'for piece in o.range {'

/**
 * These programs pass an empty `to` for a range without an end, which now selects no key. During a rolling upgrade they
 * reach a new leader, so it replaces the empty bound with null.
 */
export function withOpenEnds(request: Request): Request {
  const { kind } = request
  if (kind.type !== 'program' || !kind.text.startsWith(BEGINNING)) return request
  const text = kind.text.replaceAll(LOOP, `${LOOP} if piece[2] == "" { piece = [piece[0], piece[1], null]; }`)
  return { ...request, kind: { ...kind, text } }
}
