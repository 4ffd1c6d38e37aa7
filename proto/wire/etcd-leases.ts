/** The prefix of the keys that represent etcd's leases. Clients of etcd do not see these keys. */
export const LEASES = 'etcd/lease/'

const LEASE = new RegExp(`^${LEASES}[0-9a-f]{16}$`)

/** Whether the key represents a lease: the prefix is followed by the id in 16 hexadecimal digits. */
export function isLease(key: string): boolean {
  return LEASE.test(key)
}
