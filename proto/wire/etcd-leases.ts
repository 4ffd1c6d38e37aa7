/** The prefix of the keys that represent etcd's leases. Clients of etcd do not see these keys. */
export const LEASES = 'etcd/lease/'

const LEASE = new RegExp(`^${LEASES}[0-9a-f]{16}$`)

/** Whether the key represents a lease. A lease key is the `LEASES` prefix followed by a 16-digit hexadecimal id. */
export function isLease(key: string): boolean {
  return LEASE.test(key)
}
