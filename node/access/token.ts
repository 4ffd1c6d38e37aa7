import type { Guard } from '../../lang/index.ts'
import { grantMatcher } from './grants.ts'

/** What an access token allows. */
export interface Rights {
  /** The key prefixes that the holder may read. An empty prefix matches all keys. */
  readonly read: readonly string[]
  /** The key prefixes that the holder may write. An empty prefix matches all keys. */
  readonly write: readonly string[]
  /**
   * The stored programs that the holder may call, such as `bank.transfer`, or `bank.*` for a whole module. Default:
   * none.
   */
  readonly call?: readonly string[]
  /** Whether the holder has full access, including administration. */
  readonly isAdmin: boolean
}

/** An access token, without its secret. */
export interface Token extends Rights {
  readonly name: string
  /** The hash of the token's secret, in base64url (see `hashOfSecret`). */
  readonly hash: string
  /** Expiry time in ms since 1970; null if the token never expires. */
  readonly expiresMs: number | null
  /** Creation time in ms since 1970. */
  readonly createdMs: number
  readonly isSuspended?: boolean
}

/** Returns a name for the token that anyone may see, because it reveals nothing about the token's holder. */
export function idOfToken({ hash }: Pick<Token, 'hash'>): string {
  return Buffer.from(hash, 'base64url').toString('hex', 0, 4)
}

/**
 * Whether the token is still valid, that is, neither suspended nor expired. `nowMs` returns the current time in ms since 1970, and is
 * called only if the token has an expiry time.
 */
export function isValid(
  { expiresMs, isSuspended }: Pick<Token, 'expiresMs' | 'isSuspended'>,
  nowMs: () => number,
): boolean {
  return !isSuspended && (expiresMs === null || nowMs() < expiresMs)
}

/** Enforces an access token's rights on the programs that are run with that token. */
export interface TokenGuard extends Guard {
  /** Whether the token has write access to at least one key. */
  readonly canWrite: boolean
  /**
   * Whether the cluster may record the results of the holder's requests to deduplicate retries. True if the holder is
   * allowed to write keys or to call stored programs (which can write keys).
   */
  readonly mayRecord: boolean
  /** Whether the holder may call a stored program such as `bank.transfer`. */
  mayCall(name: string): boolean
  /** The serialized rights, for equality comparison. */
  readonly rights: string
}

/** Returns a guard that enforces the given rights, or undefined for an admin, whose access is unrestricted. */
export function guardOf({ read, write, call = [], isAdmin }: Rights): TokenGuard | undefined {
  if (isAdmin) return undefined
  const mayRead = (key: string): boolean => read.some((prefix) => key.startsWith(prefix))
  const mayWrite = (key: string): boolean => write.some((prefix) => key.startsWith(prefix))
  const rights = JSON.stringify([read, write, call])
  const canWrite = write.length > 0
  return {
    mayRead,
    mayScan: mayRead,
    mayWrite,
    readable: read,
    writable: write,
    canWrite,
    mayRecord: canWrite || call.length > 0,
    mayCall: grantMatcher(call),
    rights,
  }
}

/** The message omits which reason applies, because the caller is not authenticated. */
export const INVALID_TOKEN_MESSAGE =
  'the access token is not valid: it was revoked or suspended, has expired, or never existed'
