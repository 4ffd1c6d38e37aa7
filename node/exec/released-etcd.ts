import type { Request } from './requests.ts'

/** Identifies the two programs that the etcd frontend used before 0.2.0. Both start with this text. */
const LEGACY_PREFIX = '\nholds = true;\nfor c in $compare {\n  e = entry(c.key);'
const LOOP = 'for piece in o.range {'

/**
 * Rewrites programs from the etcd frontend of nodes older than 0.2.0. A newer leader can receive these programs during
 * a rolling upgrade. They use an empty string as the upper bound (`to`) of an unbounded range. Such a range now
 * contains no keys, so this function replaces the empty string with null.
 */
export function upgradeLegacyEtcdRequest(request: Request): Request {
  const { kind } = request
  if (kind.type !== 'program' || !kind.text.startsWith(LEGACY_PREFIX)) return request
  const text = kind.text.replaceAll(LOOP, `${LOOP} if piece[2] == "" { piece = [piece[0], piece[1], null]; }`)
  return { ...request, kind: { ...kind, text } }
}
