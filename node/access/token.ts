import type { Guard } from '../../lang/index.ts'
import { matcherOfGrants } from './grants.ts'

/** What an access token allows. */
export interface Rights {
  /** Prefixes of the keys that its holder may read; an empty one: all keys. */
  readonly read: readonly string[]
  /** Likewise, of the keys that its holder may write. */
  readonly write: readonly string[]
  /** The stored programs that its holder may call: `bank.transfer`, or `bank.*`. Default: none. */
  readonly call?: readonly string[]
  /** Whether its holder may do everything, including the work of operators. */
  readonly isAdmin: boolean
}

/** An access token, without its secret. */
export interface Token extends Rights {
  readonly name: string
  /** See `hashOfSecret`; in base64url. */
  readonly hash: string
  /** When it ceases to be valid, ms since 1970; null: never. */
  readonly expiresMs: number | null
  /** ms since 1970 */
  readonly createdMs: number
}

/**
 * Whether the token has not expired. `nowMs` returns the present time, ms since 1970; it is called only if the token can
 * expire.
 */
export function isValid({ expiresMs }: Pick<Token, 'expiresMs'>, nowMs: () => number): boolean {
  return expiresMs === null || nowMs() < expiresMs
}

/** What limits the programs of a token's holder. */
export interface TokenGuard extends Guard {
  /** Whether there are keys that it may write. */
  readonly canWrite: boolean
  /** Whether its requests may leave records. Any call grant counts, because a deployment can make the program write. */
  readonly mayRecord: boolean
  /** Whether it may call a stored program such as `bank.transfer`. */
  mayCall(name: string): boolean
  /** Equal for equal rights. */
  readonly rights: string
  /** Replaces this guard for programs that manage leases. Only callers from the etcd port have it. */
  readonly forLeases?: Guard
}

/** What limits a program that runs for the holder; undefined: nothing does. */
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
    mayCall: matcherOfGrants(call),
    rights,
  }
}
