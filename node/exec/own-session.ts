import type { Caller } from '../access/index.ts'
import { isOfKind } from '../codec/session-name.ts'
import type { Request } from './requests.ts'

/**
 * Number of characters of the token's hash that are appended to a session name. A short prefix is enough, because a
 * client cannot choose its token's hash.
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
 * Scopes a session name to the caller's token. Session numbers are easy to guess and recorded results contain data, so
 * a session opened with one token must be invisible to holders of other tokens.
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
