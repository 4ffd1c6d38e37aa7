import { isLease, LEASE_KEY_PREFIX } from '../../proto/wire/etcd-leases.ts'
import type { TokenGuard } from './token.ts'

/**
 * Adapts a token's guard for calls from the etcd port. As in etcd, leases do not belong to any token, and every token
 * may read them. To renew or revoke a lease, attach a key to it or list its keys, a token needs access to the keys that
 * are attached to the lease.
 *
 * Only the Lease service may write a lease, which it does through the `forLeases` guard. Otherwise a client could
 * overwrite a lease with an ordinary put. A read-only token cannot write leases at all, because its holder could then
 * fill the disks with them.
 */
export function etcdGuardOf(guard: TokenGuard): TokenGuard {
  const forKeys: TokenGuard = { ...guard, mayRead: (key) => guard.mayRead(key) || isLease(key), isSharedOwner: isLease }
  return {
    ...forKeys,
    forLeases: {
      ...forKeys,
      mayScan: (prefix) => guard.mayScan(prefix) || prefix === LEASE_KEY_PREFIX,
      mayWrite: (key) => guard.mayWrite(key) || (guard.canWrite && isLease(key)),
    },
  }
}
