import type { Caller } from '../access/index.ts'
import { isOfKind } from '../codec/session-name.ts'
import type { Request } from './requests.ts'

/**
 * Number of characters of the token's hash that are appended to a session name. A short prefix is enough, because a
 * client cannot choose its token's hash.
 */
const PART = 10

interface Named {
  readonly session: string
  readonly own: string
}

/**
 * Caches the most recent scoped session name for each caller. One entry is enough, because every stream has its own
 * `Caller` and usually just one session.
 */
const LAST = new WeakMap<Caller, Named>()

/**
 * Scopes a session name to the caller's token. Session numbers are easy to guess and recorded results contain data, so
 * a session opened with one token must be invisible to holders of other tokens.
 */
export function ownSession(session: string, caller: Caller | undefined): string {
  if (caller === undefined || caller.hash === '') return session
  const last = LAST.get(caller)
  if (last?.session === session) return last.own
  const own = `${session}.${caller.hash.slice(0, PART)}`
  LAST.set(caller, { session, own })
  return own
}

/** Returns the request with its session scoped to the caller's token. */
export function inOwnSession(request: Request): Request {
  const { session, caller } = request
  if (caller === undefined || caller.hash === '' || session === '' || isOfKind('reads', session)) return request
  return { ...request, session: ownSession(session, caller) }
}
