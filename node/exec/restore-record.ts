import { RestoreProgress } from '../../proto/gen/decree/v1/record.ts'
import { encoded } from '../../proto/wire/encode.ts'
import { isOfKind, sessionId, sessionName } from '../codec/session-name.ts'
import type { Layer, Layers } from './layers.ts'
import { recordResult } from './sessions.ts'

/**
 * The progress of a restore. It is stored in a dedicated session, in the same way as a request's result, so that a new
 * leader can recover it.
 */
export interface Restore extends RestoreProgress {
  /** The session that stores the progress record. Each new restore gets a session name with a higher number. */
  readonly session: string
  /** The sequence number of the latest progress record in the session. */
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
 * Records a restore's progress in the batch being built. `before` is the previous progress, or null for a new restore.
 * For a new restore, the caller must first advance `building.revision`, because that revision becomes the session id.
 */
export function recordRestore(building: Layer, before: Restore | null, progress: RestoreProgress): Restore {
  const session = before?.session ?? sessionName('restore', building.revision)
  const step = (before?.step ?? 0) + 1
  const { backup, entries, restored, undoing } = progress
  const result = encoded(RestoreProgress, { backup, entries, restored, undoing })
  recordResult(building, session, step, step, result)
  building.changesRules = true
  building.count += 1
  return { backup, entries, restored, undoing, session, step }
}
