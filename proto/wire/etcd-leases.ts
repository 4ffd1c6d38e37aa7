/** The prefix of the keys that represent etcd's leases. Clients of etcd do not see these keys. */
export const LEASE_KEY_PREFIX = 'etcd/lease/'

const LEASE_KEY_PATTERN = new RegExp(`^${LEASE_KEY_PREFIX}[0-9a-f]{16}$`)

/** Whether the key represents a lease. A lease key consists of `LEASE_KEY_PREFIX` and a 16-digit hexadecimal id. */
export function isLease(key: string): boolean {
  return LEASE_KEY_PATTERN.test(key)
}
