import type { MemberBelow } from '../host.ts'
import { type Failure, failed } from '../requests.ts'
import { overloadedFailure } from './rejections.ts'

/** Returns a failure unless all members have reached the level that a module needs. */
export function checkLevel(level: number, memberBelow: MemberBelow): Failure | null {
  const member = memberBelow(level)
  if (member === null || member.isAway) return null
  return member.isOutdated
    ? failed('version_mismatch', `${member.address} is too old for this module; upgrade all nodes first`)
    : overloadedFailure(`${member.address} has not yet reported its version`, UNKNOWN_LEVEL_RETRY_MS)
}

/** Returns a failure if an entry has an owner, but the store cannot record owners. */
export function checkOwners(entries: Iterable<{ readonly owner?: string }>, storesOwners: boolean): Failure | null {
  if (!storesOwners) for (const { owner } of entries) if (owner !== undefined) return NO_OWNERS
  return null
}

const NO_OWNERS = failed('invalid_argument', 'a cluster that keeps its data in PostgreSQL has no keys that own others')

/**
 * How long a client should wait before retrying if we do not know a member's feature level yet. The delay equals the
 * ping interval, because members report their level in pings.
 */
const UNKNOWN_LEVEL_RETRY_MS = 500
