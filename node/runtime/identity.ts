import { createHash, randomBytes } from 'node:crypto'
import type { Config, Member, NodeId } from '../core/index.ts'
import type { EngineOptions } from '../engine/engine.ts'

/** A new node id: 63 random bits in hexadecimal, never zero. */
export function newIdentity(): NodeId {
  const bytes = randomBytes(8)
  bytes[0] = (bytes[0] ?? 0) & 0x7f
  const id = bytes.toString('hex')
  return /^0+$/.test(id) ? newIdentity() : id
}

/** Returns the SHA-256 hash of `text` in hexadecimal. */
export function sha256(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}

/**
 * Checks `--node-ips` against the member list stored in the data directory. `self` is this node's entry in that list.
 *
 * Throws an Error if the data appears to belong to another cluster. Otherwise the stored list takes precedence, and
 * unknown addresses only cause a warning.
 */
export function checkMembership(
  { members, version }: Config,
  self: Member,
  { address, addresses, log }: Pick<EngineOptions, 'address' | 'addresses' | 'log'>,
  wasRestored = () => false,
): void {
  const known = members.map((member) => member.address).sort()
  const unknownAddresses = addresses.filter((each) => each !== address && !known.includes(each))
  if (unknownAddresses.length === 0) return
  // An operator who has restored a directory for each node would otherwise run separate clusters with the same data.
  const isUnserved = version === 1 && members.length === 1 && self.address !== address
  if (isUnserved && wasRestored()) {
    throw new Error(
      `this restored data is a new cluster of one node. Start one node on it with --node-ips ${address}, and the others with --join and empty directories.`,
    )
  }
  const mismatch = `--node-ips lists ${addresses.join(' ')}, but the data belongs to the cluster of ${known.join(' ')}`
  const hasCommon = known.some((each) => each !== self.address && addresses.includes(each))
  // If `--node-ips` lists none of the stored peers, assume that the data belongs to another cluster, except in two
  // cases:
  // - The stored cluster has only one node, so there are no peers to list.
  // - This node's address has changed, so the peers' addresses may have changed too.
  if (!hasCommon && members.length > 1 && self.address === address) {
    throw new Error(`this data belongs to another cluster: ${mismatch}.`)
  }
  log.warn({}, `${mismatch}; using the stored members`)
}
