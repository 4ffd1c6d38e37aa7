import type { SessionPool } from '../shared/session-pool.ts'

// Tracks the highest revision reported to any client, so that serializable reads can wait for the local node to reach
// it. In etcd, a member applies a write before responding, so its serializable reads always include that write. A
// Decree node, however, can forward the leader's result before it has applied the write locally.

const seen = new WeakMap<SessionPool, number>()

/**
 * Records a revision that is being reported to a client. Revisions are tracked per session pool, because each etcd port
 * has its own pool.
 */
export function noteRevision(sessions: SessionPool, revision: number): void {
  if (revision > seenRevision(sessions)) seen.set(sessions, revision)
}

export function seenRevision(sessions: SessionPool): number {
  return seen.get(sessions) ?? 0
}
