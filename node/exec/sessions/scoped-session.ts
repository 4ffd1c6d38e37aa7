import type { Caller } from '../../access/index.ts'
import { isOfKind, sessionName } from '../../codec/session-name.ts'
import type { Claim, Request } from '../requests.ts'

/**
 * How many characters of the token's hash go into a session name. A few are enough: clients cannot choose their token's
 * hash, so they cannot force a collision.
 */
const HASH_PREFIX_LENGTH = 10

interface ScopedName {
  readonly session: string
  readonly own: string
}

/**
 * Caches the most recent scoped session name for each caller. One entry is enough, because every stream has its own
 * `Caller` and usually just one session.
 */
const LAST_SCOPED_NAME = new WeakMap<Caller, ScopedName>()

/**
 * Makes a session private to the caller's token, by appending part of the token's hash to the session name. Otherwise a
 * client could read another client's results by guessing the session name.
 */
export function scopedSession(session: string, caller: Caller | undefined): string {
  if (caller === undefined || caller.hash === '') return session
  const last = LAST_SCOPED_NAME.get(caller)
  if (last?.session === session) return last.own
  const own = `${session}.${caller.hash.slice(0, HASH_PREFIX_LENGTH)}`
  LAST_SCOPED_NAME.set(caller, { session, own })
  return own
}

/** Returns the request with its session scoped to the caller's token. */
export function withScopedSession(request: Request): Request {
  const { session, caller } = request
  if (caller === undefined || caller.hash === '' || session === '' || isOfKind('reads', session)) return request
  return { ...request, session: scopedSession(session, caller) }
}

/** Returns the session that records the fingerprint of the first request with the claim's id. */
export function sessionOfClaim({ id }: Claim, caller: Caller | undefined): string {
  return scopedSession(sessionName('execute', id), caller)
}
