import type { SessionPool } from '../shared/session-pool.ts'

// Tracks the highest revision reported to any client. Serializable (local) reads wait for that revision, so that
// clients see their own writes, as they do in etcd. The wait is needed because a Decree node can acknowledge a write
// before applying it locally.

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
