import type { Request } from './requests.ts'

/** Identifies the two programs that the etcd frontend used before 0.2.0. Both start with this text. */
const LEGACY_PREFIX = '\nholds = true;\nfor c in $compare {\n  e = entry(c.key);'
const LOOP = 'for piece in o.range {'

/**
 * Rewrites the programs that the etcd port sent before 0.2.0, which can reach a newer leader during a rolling upgrade.
 * Those programs use an empty upper bound (`to`) to mean an unbounded range. An empty bound now selects no keys, so
 * this function replaces it with null.
 */
export function upgradeLegacyEtcdRequest(request: Request): Request {
  const { kind } = request
  if (kind.type !== 'program' || !kind.text.startsWith(LEGACY_PREFIX)) return request
  const text = kind.text.replaceAll(LOOP, `${LOOP} if piece[2] == "" { piece = [piece[0], piece[1], null]; }`)
  return { ...request, kind: { ...kind, text } }
}
