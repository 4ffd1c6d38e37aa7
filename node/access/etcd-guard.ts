import { isLease, LEASES } from '../../proto/wire/etcd-leases.ts'
import type { TokenGuard } from './token.ts'

/**
 * Returns the guard of a token for calls from the etcd port. As in etcd, a lease belongs to no token: every token may
 * read it, and the rights to its keys decide who may attach another key, list the keys, renew the lease or revoke it.
 *
 * Only the programs of the Lease service may write a lease (`forLeases`). Otherwise a client could replace a lease by
 * putting its key. A read-only token cannot write leases at all, because it must not be able to fill the disks.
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
