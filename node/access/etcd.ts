import { limits } from '../../lang/limits.ts'
import { isLease, LEASE_KEY_PREFIX } from '../../proto/wire/etcd-leases.ts'
import type { TokenGuard } from './token.ts'

/**
 * etcd deletes a whole range or lease atomically. `costMax` is enough to delete 30,000 entries of 3 KB each. Encoding or
 * decoding a decree blocks the event loop, and `writesMax` keeps that pause well below the heartbeat timeout.
 */
export const ETCD_LIMITS = { costMax: 1_500_000, scanEntriesMax: limits.elementsMax, writesMax: 30_000 }

/**
 * Adapts a token's guard for calls from the etcd port, by adding these rules for leases:
 *
 * - Every token may read leases. As in etcd, a lease does not belong to any token.
 * - To renew or revoke a lease, a token needs access to the keys attached to that lease. The same applies to listing
 *   those keys or attaching another one.
 * - Only the Lease service may write leases, using `leaseGuardOf`. This prevents a client from overwriting a
 *   lease with an ordinary put.
 * - A read-only token may never write leases. This prevents its holder from filling the disks with leases.
 */
export function etcdGuardOf(guard: TokenGuard): TokenGuard {
  return { ...guard, mayRead: (key) => guard.mayRead(key) || isLease(key), isSharedOwner: isLease }
}

export function leaseGuardOf(guard: TokenGuard): TokenGuard {
  return {
    ...etcdGuardOf(guard),
    mayScan: (prefix) => guard.mayScan(prefix) || prefix === LEASE_KEY_PREFIX,
    mayWrite: (key) => guard.mayWrite(key) || (guard.canWrite && isLease(key)),
  }
}
