import type { SessionPool } from '../shared/session-pool.ts'

// After writing through an etcd member, a client sees its write even in that member's serializable (local) reads. A
// Decree node, however, may relay the leader's response before applying the write itself. So we track the highest
// revision reported to any client, and make serializable reads wait for it.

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
