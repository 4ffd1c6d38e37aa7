import type { SessionPool } from '../shared/session-pool.ts'

// A node can forward the result of a program before it has merged that revision itself. A member of etcd responds only after it
// has applied a write, so its serializable reads never miss a revision that it has reported.

const seen = new WeakMap<SessionPool, number>()

/** Records a revision that the port with this pool reports to a client. */
export function noteRevision(sessions: SessionPool, revision: number): void {
  if (revision > seenRevision(sessions)) seen.set(sessions, revision)
}

export function seenRevision(sessions: SessionPool): number {
  return seen.get(sessions) ?? 0
}
