import { LOST, orLost } from '../../../lang/index.ts'
import { TOKEN_SUBJECT } from '../../../proto/wire/error-codes.ts'
import { ACCESS_KEY, type Caller, INVALID_TOKEN_MESSAGE, isValid, type TokenGuard, Tokens } from '../../access/index.ts'
import { withSubject } from '../../codec/result.ts'
import type { Layers } from '../pending/layers.ts'
import { type Failure, failed } from '../requests.ts'

/** The context needed to authorize a caller, in addition to the cluster's tokens. */
export interface AccessRules {
  /** Returns the timestamp of the decree being built, in ms since 1970. */
  timeMs(): number
  /** Whether the caller presented the admin secret from a member's data directory. That secret grants full access. */
  isLocalAdmin(caller: Caller): boolean
}

/** If the tokens are lost, only the admin secret of a data directory is valid. Its holder can add new tokens. */
export const LOST_TOKENS = new Tokens([])

/**
 * Returns the latest access tokens, including changes that are not committed yet. Null means that there are no tokens,
 * so access is unrestricted.
 */
export function latestTokens(layers: Layers): Tokens | null {
  const value = orLost(() => layers.get(ACCESS_KEY)?.value ?? null)
  if (value === LOST) return LOST_TOKENS
  return value === null ? null : Tokens.decode(value)
}

/**
 * Authorizes a caller. `caller` is undefined for in-process requests. Returns one of:
 *
 * - a guard, which restricts what the caller's programs may access
 * - undefined, if the caller is unrestricted
 * - a failure, if the caller may not send requests at all
 */
export function authorizeCaller(
  tokens: Tokens | null,
  caller: Caller | undefined,
  rules: AccessRules,
): TokenGuard | Failure | undefined {
  if (tokens === null || caller === undefined) return undefined
  const token = tokens.of(caller)
  if (token !== undefined && isValid(token, rules.timeMs)) return token.guard
  if (rules.isLocalAdmin(caller)) return undefined
  return caller.hash === '' ? NO_TOKEN : INVALID_TOKEN
}

/** Returns null if the caller may administer the cluster, or may read the prefix `orReads`. Otherwise returns a failure. */
export function checkAdminAccess(
  tokens: Tokens | null,
  caller: Caller | undefined,
  rules: AccessRules,
  orReads?: string,
): Failure | null {
  const admitted = authorizeCaller(tokens, caller, rules)
  if (admitted === undefined) return null
  if ('code' in admitted) return admitted
  return orReads !== undefined && admitted.mayScan(orReads) ? null : NOT_ADMIN
}

const NO_TOKEN = withSubject(failed('not_allowed', 'this cluster can only be used with an access token'), TOKEN_SUBJECT)
const INVALID_TOKEN = withSubject(failed('not_allowed', INVALID_TOKEN_MESSAGE), TOKEN_SUBJECT)
const NOT_ADMIN = failed('not_allowed', 'the access token may not administer the cluster')
