import { isOfKind } from '../codec/session-name.ts'
import type { ReadView } from '../store/index.ts'
import { type Layers, sessionBytes } from './layers.ts'
import type { ExecutorOptions } from './options.ts'
import { isUnderWay, type Restore } from './restore-record.ts'

/**
 * Bounds on the number of sessions examined per call to `findIdle`, not counting the extra work for newly opened
 * sessions. Examining the maximum takes about 0.3 ms.
 */
const EXAMINED_MIN = 10
const EXAMINED_MAX = 500
/**
 * Extra sessions examined per session opened. A value above one guarantees that every pass over the sessions finishes,
 * however fast sessions are opened. That keeps the session count proportional to the rate at which they are opened.
 */
const EXAMINED_PER_OPENED = 2
/** Maximum extra sessions examined per call (about 3 ms). The remainder carries over to later calls. */
const EXAMINED_FOR_OPENED_MAX = 5_000
/** Number of `findIdle` calls over which a full pass is spread, unless there are very many sessions. */
const CALLS_FOR_ALL = 500
/** Number of `findIdle` calls to wait between two passes. */
const CALLS_BETWEEN = 100
/** Maximum number of idle sessions that are remembered until they are dropped. */
const FOUND_MAX = 5_000

/**
 * Finds sessions that have been idle for too long, and drops them by decrees. It examines all sessions in the order of
 * their ids, a few in each call. So no index by time is needed, and the work is spread out even if many sessions expire
 * together.
 */
export class Expiry {
  /** The id of the last session examined; empty at the beginning of a pass. */
  #last = ''
  #callsToWait = 0
  #found: string[] = []
  /** The number of extra sessions to examine, to keep up with newly opened sessions. */
  #owed = 0

  /** Whether a decree should drop sessions even if there are no requests. True at most once after each `findIdle`. */
  isDue = false

  /** Examines the next few sessions. The leader calls this about every 10 ms. `timeMs` is the current decree time. */
  findIdle(view: ReadView, timeMs: number, options: ExecutorOptions): void {
    this.#find(view, timeMs, options)
    this.isDue = this.#found.length > 0
  }

  #find(view: ReadView, timeMs: number, options: ExecutorOptions): void {
    const isWaiting = this.#callsToWait > 0
    if (isWaiting) this.#callsToWait -= 1
    if (this.#found.length >= FOUND_MAX) return
    const owed = Math.min(this.#owed, EXAMINED_FOR_OPENED_MAX)
    this.#owed -= owed
    const share = isWaiting ? 0 : Math.max(EXAMINED_MIN, Math.ceil(view.held.sessions / CALLS_FOR_ALL))
    let left = owed + Math.min(EXAMINED_MAX, share)
    if (left === 0) return
    for (const [id, changedMs] of view.sessionTimes(this.#last)) {
      if (changedMs !== undefined && timeMs - changedMs > idleMs(id, options)) this.#found.push(id)
      this.#last = id
      left -= 1
      if (left === 0) return
    }
    this.#last = ''
    this.#owed = 0
    this.#callsToWait = CALLS_BETWEEN
  }

  /**
   * Drops some of the idle sessions in the layer being built. A session that any layer has changed is not idle, and the
   * record of an unfinished restore stays.
   */
  drop(layers: Layers, options: ExecutorOptions, restore: Restore | null): void {
    this.isDue = false
    const { building, view } = layers
    this.#owed += EXAMINED_PER_OPENED * building.opened
    // Drop more sessions than the batch can have opened, so that idle sessions cannot accumulate.
    let left = Math.max(options.dropsMax, 2 * building.count)
    for (let id = this.#found.at(-1); id !== undefined && left > 0; id = this.#found.at(-1)) {
      if (building.bytes + sessionBytes(id) > options.batchBytesMax) return
      this.#found.pop()
      const session = view.session(id)
      if (session === undefined || isTouched(layers, id)) continue
      if (id === restore?.session && isUnderWay(restore)) continue
      if (building.timeMs - session.timeMs <= idleMs(id, options)) continue
      building.drop(id)
      left -= 1
    }
  }
}

function idleMs(id: string, { sessionIdleMs, oneShotIdleMs }: ExecutorOptions): number {
  return isOfKind('client', id) ? sessionIdleMs : oneShotIdleMs
}

function isTouched(layers: Layers, id: string): boolean {
  for (const layer of layers.fromTop) if (layer.sessions.has(id)) return true
  return false
}
