import type { SessionPool } from '../shared/session-pool.ts'

// Tracks the highest revision reported to any client, so that serializable (local) reads can wait for that revision.
//
// In etcd, a client that writes through a member can immediately read the write back from that member. A Decree node
// may relay the leader's response before it applies the write locally, so a local read could otherwise miss the write.

const seen = new WeakMap<SessionPool, number>()

/**
 * Records that a client is about to see `revision`. Each etcd server is tracked separately, keyed by its session pool.
 */
export function noteRevision(sessions: SessionPool, revision: number): void {
  if (revision > seenRevision(sessions)) seen.set(sessions, revision)
}

export function seenRevision(sessions: SessionPool): number {
  return seen.get(sessions) ?? 0
}
