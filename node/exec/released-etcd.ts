import type { Request } from './requests.ts'

/** Identifies the two programs that the etcd frontend used before 0.2.0. Both start with this text. */
const LEGACY_PREFIX = '\nholds = true;\nfor c in $compare {\n  e = entry(c.key);'
const LOOP = 'for piece in o.range {'

/**
 * Keeps etcd requests from older nodes working during a rolling upgrade.
 *
 * Before 0.2.0, the etcd frontend's programs passed `""` as a scan's upper bound to mean "no bound". Such a scan now
 * returns nothing, so we rewrite those programs to pass null instead.
 */
export function upgradeLegacyEtcdRequest(request: Request): Request {
  const { kind } = request
  if (kind.type !== 'program' || !kind.text.startsWith(LEGACY_PREFIX)) return request
  const text = kind.text.replaceAll(LOOP, `${LOOP} if piece[2] == "" { piece = [piece[0], piece[1], null]; }`)
  return { ...request, kind: { ...kind, text } }
}
