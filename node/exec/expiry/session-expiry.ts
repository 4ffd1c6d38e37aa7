import { isOfKind, isPermanent } from '../../codec/session-name.ts'
import type { ReadView } from '../../store/index.ts'
import type { ExecutorOptions } from '../options.ts'
import { type Layers, sessionBytes } from '../pending/layers.ts'
import { isRestoreInProgress, type Restore } from '../sessions/restore-progress.ts'

/**
 * The minimum and maximum number of sessions to examine per `findIdle` call, not counting the extra work described at
 * `EXAMINED_PER_OPENED`. Examining 500 sessions takes about 0.3 ms.
 */
const EXAMINED_MIN = 10
const EXAMINED_MAX = 500
/**
 * The number of extra sessions to examine for each newly opened session. The value must be above 1, so that we scan
 * sessions faster than clients open them. Otherwise idle sessions could pile up without limit.
 */
const EXAMINED_PER_OPENED = 2
/**
 * The maximum number of extra sessions to examine per `findIdle` call (see `EXAMINED_PER_OPENED`). Examining this many
 * takes about 3 ms.
 */
const EXAMINED_FOR_OPENED_MAX = 5_000
/** The target number of `findIdle` calls per full scan of the sessions. */
const CALLS_PER_SCAN = 500
/** Number of `findIdle` calls to skip between full scans of the sessions. */
const CALLS_BETWEEN_SCANS = 100
/** Maximum number of idle sessions that can be queued for removal. */
const IDLE_IDS_MAX = 5_000

/**
 * Finds sessions that have been idle for too long, and removes them as part of a decree. We scan all sessions in id
 * order, a few at a time. This needs no timestamp index, and spreads out the work even if many sessions expire
 * together.
 */
export class SessionExpiry {
  /** The id of the last session examined, where the scan resumes. Empty at the start of each full scan. */
  #last = ''
  #callsToWait = 0
  #idleIds: string[] = []
  /** The backlog of extra sessions to examine (see `EXAMINED_PER_OPENED`). */
  #extraToExamine = 0

  /**
   * Whether the leader should propose a decree just to drop idle sessions. At most one such decree is proposed per
   * `findIdle` call.
   */
  isDue = false

  /** Examines the next few sessions. The leader calls this about every 10 ms. `timeMs` is the current decree time. */
  findIdle(view: ReadView, timeMs: number, options: ExecutorOptions): void {
    this.#find(view, timeMs, options)
    this.isDue = this.#idleIds.length > 0
  }

  #find(view: ReadView, timeMs: number, options: ExecutorOptions): void {
    const isWaiting = this.#callsToWait > 0
    if (isWaiting) this.#callsToWait -= 1
    if (this.#idleIds.length >= IDLE_IDS_MAX) return
    const owed = Math.min(this.#extraToExamine, EXAMINED_FOR_OPENED_MAX)
    this.#extraToExamine -= owed
    const share = isWaiting ? 0 : Math.max(EXAMINED_MIN, Math.ceil(view.rowCounts.sessions / CALLS_PER_SCAN))
    let left = owed + Math.min(EXAMINED_MAX, share)
    if (left === 0) return
    for (const [id, changedMs] of view.sessionTimes(this.#last)) {
      if (changedMs !== undefined && timeMs - changedMs > idleTimeoutMs(id, options)) this.#idleIds.push(id)
      this.#last = id
      left -= 1
      if (left === 0) return
    }
    this.#last = ''
    this.#extraToExamine = 0
    this.#callsToWait = CALLS_BETWEEN_SCANS
  }

  /**
   * Removes some idle sessions as part of the current batch. A session is kept if an uncommitted batch uses it, or if
   * it belongs to an unfinished restore.
   */
  drop(layers: Layers, options: ExecutorOptions, restore: Restore | null): void {
    this.isDue = false
    const { building, view } = layers
    this.#extraToExamine += EXAMINED_PER_OPENED * building.opened
    // We must remove sessions faster than clients can open them. Each transaction in the batch may have opened a
    // session, so allow at least two removals per transaction.
    let left = Math.max(options.dropsMax, 2 * building.count)
    for (let id = this.#idleIds.at(-1); id !== undefined && left > 0; id = this.#idleIds.at(-1)) {
      if (building.bytes + sessionBytes(id) > options.batchBytesMax) return
      this.#idleIds.pop()
      const session = view.session(id)
      if (session === undefined || hasPendingChanges(layers, id)) continue
      if (id === restore?.session && isRestoreInProgress(restore)) continue
      if (building.timeMs - session.timeMs <= idleTimeoutMs(id, options)) continue
      building.drop(id)
      left -= 1
    }
  }
}

/** How long a session may be idle before it expires. */
export function idleTimeoutMs(id: string, { sessionIdleMs, oneShotIdleMs }: ExecutorOptions): number {
  if (isPermanent(id)) return Number.POSITIVE_INFINITY
  return isOfKind('client', id) ? sessionIdleMs : oneShotIdleMs
}

function hasPendingChanges(layers: Layers, id: string): boolean {
  for (const layer of layers.fromTop) if (layer.sessions.has(id)) return true
  return false
}
