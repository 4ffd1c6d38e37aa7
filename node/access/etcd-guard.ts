import { isLease, LEASES } from '../../proto/wire/etcd-leases.ts'
import type { TokenGuard } from './token.ts'

/**
 * Adapts a token's guard for calls from the etcd port. As in etcd, leases do not belong to any token, and every token
 * may read them. Permission to attach a key to a lease, list its keys, renew it or revoke it depends on the token's
 * rights to the attached keys.
 *
 * Only the Lease service's programs, which use the `forLeases` guard, may write a lease. Otherwise a client could
 * overwrite a lease with an ordinary put. A read-only token cannot write leases at all, because it must not be able to
 * fill the disks.
 */
export function etcdGuardOf(guard: TokenGuard): TokenGuard {
  const forKeys: TokenGuard = { ...guard, mayRead: (key) => guard.mayRead(key) || isLease(key), isSharedOwner: isLease }
  return {
    ...forKeys,
    forLeases: {
      ...forKeys,
      mayScan: (prefix) => guard.mayScan(prefix) || prefix === LEASES,
      mayWrite: (key) => guard.mayWrite(key) || (guard.canWrite && isLease(key)),
    },
  }
}
