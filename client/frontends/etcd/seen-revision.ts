import type { SessionPool } from '../shared/session-pool.ts'

// An etcd member responds only after it has applied a write, so its serializable reads never miss a revision that it
// has reported. A Decree node can forward a program's result before it has merged that revision itself. The highest
// reported revision is therefore tracked here, so that serializable reads can wait for it.

const seen = new WeakMap<SessionPool, number>()

/** Records a revision that is being reported to a client. The session pool identifies the etcd port. */
export function noteRevision(sessions: SessionPool, revision: number): void {
  if (revision > seenRevision(sessions)) seen.set(sessions, revision)
}

export function seenRevision(sessions: SessionPool): number {
  return seen.get(sessions) ?? 0
}
