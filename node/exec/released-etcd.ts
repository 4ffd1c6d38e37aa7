import type { Request } from './requests.ts'

/** Identifies the two programs that the etcd frontend used before 0.2.0. Both start with this text. */
const LEGACY_PREFIX = '\nholds = true;\nfor c in $compare {\n  e = entry(c.key);'
const LOOP = 'for piece in o.range {'

/**
 * Keeps etcd requests from older nodes working during a rolling upgrade.
 *
 * Before 0.2.0, the etcd frontend's programs used `to ""` for a scan without an upper bound. That now means an empty
 * range, so rewrite those programs to use null instead.
 */
export function upgradeLegacyEtcdRequest(request: Request): Request {
  const { kind } = request
  if (kind.type !== 'program' || !kind.text.startsWith(LEGACY_PREFIX)) return request
  const text = kind.text.replaceAll(LOOP, `${LOOP} if piece[2] == "" { piece = [piece[0], piece[1], null]; }`)
  return { ...request, kind: { ...kind, text } }
}
