import { DecreeError } from '../errors.ts'
import type { CallStart, SessionCall } from './call.ts'

/** Half of the idle time after which the cluster drops a session. */
const AGE_MS_MAX = 30 * 60_000

/**
 * Manages the server-side session for the client's writes. The session is opened on demand, and replaced if it expires.
 * Reads need no session, so a read-only client leaves no record in the cluster.
 */
export class ClusterSession {
  readonly #startCall: (start: CallStart) => SessionCall
  readonly #fail: (call: SessionCall, error: DecreeError) => void
  /** The session id, or 0 if there is no session. The id is the revision at which the session was opened. */
  id = 0
  /** All sessions that this client has opened. */
  readonly ids = new Set<number>()
  #opening: SessionCall | undefined
  /** When the session was last known to be in use. */
  #usedAtMs = 0
  /** Calls waiting for the session to open, in order of arrival. */
  readonly #waiting = new Set<SessionCall>()

  /**
   * @param ask Sends the request that opens the session, without a deadline.
   * @param fail Rejects a waiting call.
   */
  constructor(ask: (start: CallStart) => SessionCall, fail: (call: SessionCall, error: DecreeError) => void) {
    this.#startCall = ask
    this.#fail = fail
  }

  /** Whether the call must wait for a session before it can be sent. */
  mustWait(call: SessionCall): boolean {
    if (this.id !== 0 || call.session !== undefined || isOpening(call) || call.kind.$case === 'idempotent') return false
    return call.mayWrite
  }

  /**
   * Stops using an old session, unless a pending write is keeping it alive. The cluster may have dropped the session. If
   * a write's first attempt then got no response, the retry could not find out whether that attempt was executed.
   */
  abandonIfOld(timeMs: number, pending: Iterable<SessionCall>): void {
    if (this.id === 0 || timeMs - this.#usedAtMs < AGE_MS_MAX) return
    this.#usedAtMs = timeMs
    for (const { mayWrite, session } of pending) if (mayWrite && session === this.id) return
    this.id = 0
  }

  /** Opens a session, unless one is already being opened. */
  open(): void {
    if (this.#opening !== undefined) return
    const reject = (cause: DecreeError) => {
      // The session could not be opened, so fail the waiting calls with the same error. None of them was sent. The next
      // call that needs a session will try to open one again.
      for (const call of this.#takeWaiting()) this.#fail(call, new DecreeError(cause.code, cause.message, { cause }))
    }
    const kind = { $case: 'open', value: {} } as const
    this.#opening = this.#startCall({ kind, bytes: 32, mayWrite: false, resolve: () => {}, reject })
  }

  /** Queues the call until a session is available. Requests a session unless one is already being opened. */
  wait(call: SessionCall): void {
    this.#waiting.add(call)
    this.open()
  }

  /** Records the id of the new session, and returns the calls that were waiting for it, in order. */
  opened(id: number, timeMs: number): readonly SessionCall[] {
    this.#usedAtMs = timeMs
    this.id = id
    this.ids.add(id)
    return this.#takeWaiting()
  }

  /** Stops tracking a call that has settled or no longer has to wait. */
  remove(call: SessionCall): void {
    if (call === this.#opening) this.#opening = undefined
    if (this.#waiting.size > 0) this.#waiting.delete(call)
  }

  #takeWaiting(): readonly SessionCall[] {
    const waiting = [...this.#waiting]
    this.#waiting.clear()
    return waiting
  }
}

/** Whether the call is an open-session request. Such a request is sent outside any session. */
export function isOpening({ kind }: SessionCall): boolean {
  return kind.$case === 'open'
}
