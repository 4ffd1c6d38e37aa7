import { RestoreProgress } from '../../../proto/gen/decree/v1/record.ts'
import { RestoreSource } from '../../../proto/gen/decree/v1/store.ts'
import { encoded } from '../../../proto/wire/encode.ts'
import { isOfKind, sessionId, sessionName } from '../../codec/session-name.ts'
import type { Layer, Layers } from '../pending/layers.ts'
import { recordResult } from './session-records.ts'

/**
 * The progress of a restore.
 *
 * The progress must be replicated so that a new leader can continue the restore. Sessions are already replicated, so we
 * store the progress in a dedicated session, as if it were the result of a request.
 */
export interface Restore extends RestoreProgress {
  /** The session that stores the progress. The session id is a revision, so the latest restore has the highest id. */
  readonly session: string
  /** The request number under which the session stores this record. It increases each time we save the progress. */
  readonly step: number
}

/** Whether the restore is still running or is being undone. In either case, programs must not run. */
export function isRestoreInProgress({ restored, entries, undoing }: RestoreProgress): boolean {
  return undoing ? restored > 0 : restored < entries
}

/** The latest restore that the cluster has a record of; null if there is none. */
export function latestRestore({ view, flight }: Pick<Layers, 'view' | 'flight'>): Restore | null {
  const sessions = new Set<string>()
  for (const [id, timeMs] of view.sessionTimes(sessionName('restore', ''))) {
    if (!isOfKind('restore', id)) break
    if (timeMs !== undefined) sessions.add(id)
  }
  for (const [id, { dropped }] of flight?.sessions ?? []) {
    if (dropped) sessions.delete(id)
    else if (isOfKind('restore', id)) sessions.add(id)
  }
  const [session] = [...sessions].sort((a, b) => Number(sessionId(b)) - Number(sessionId(a)))
  if (session === undefined) return null
  const results = new Map([
    ...(view.session(session)?.results ?? []),
    ...(flight?.sessions.get(session)?.results ?? []),
  ])
  const step = Math.max(...results.keys())
  const result = results.get(step)
  return result === undefined ? null : { ...RestoreProgress.decode(result), session, step }
}

/**
 * Saves a restore's progress in the batch being built. `before` is the previous record, or null for a new restore.
 *
 * A new restore uses `building.revision` as its session id. The id must be unique, so the caller must advance the
 * revision first.
 */
export function recordRestore(building: Layer, before: Restore | null, progress: RestoreProgress): Restore {
  const session = before?.session ?? sessionName('restore', building.revision)
  const step = (before?.step ?? 0) + 1
  const { backup, entries, restored, undoing, requestIds } = progress
  const result = encoded(RestoreProgress, { backup, entries, restored, undoing, requestIds })
  recordResult(building, session, step, step, result)
  building.changesRules = true
  building.count += 1
  return { backup, entries, restored, undoing, requestIds, session, step }
}

/** Records the source of a restore that the batch completes. Later backups name it, to show which cluster they succeed. */
export function recordSource(building: Layer, source: RestoreSource): void {
  recordResult(building, sessionName('source', building.revision), 1, 1, encoded(RestoreSource, source))
}
