import { setTimeout as pause } from 'node:timers/promises'
import { nextTurn } from '../../proto/util/timers.ts'
import {
  failed,
  type HeldResponse,
  type LoadObserver,
  type QueueCapacity,
  RETRY_RESPONSE,
  type Response,
  type Rest,
  requestBytes,
  type Work,
  WorkQueue,
} from '../exec/shared.ts'
import { type BatchOptions, type BatchResult, type Task, transact, WriteRequired } from './batch.ts'
import type { Connector } from './connector.ts'
import { Contention } from './contention.ts'
import { describeDatabaseError, failureKindOf, PostgresRejection } from './failures.ts'
import { lazyConnection } from './lazy-connection.ts'
import { type Caution, type OrderedConnection, type Plan, type Remedy, RevisionCounterBehind } from './ordering.ts'

export interface LaneHost extends Pick<BatchOptions, 'stored' | 'monitor' | 'logRedacted' | 'audit'> {
  readonly connector: Connector
  readonly capacity: QueueCapacity
  readonly rest: Rest
  readonly observer: LoadObserver
  respond(response: HeldResponse): void
  committed(done: BatchResult): void
  /** Called when a read-only lane finds that a batch needs to write. The host moves the requests to the write lane. */
  onNeedsWrite(works: readonly Work[]): void
  /** Reports an internal error or a non-retryable database error. */
  onError(error: unknown): void
}

interface Attempt {
  readonly works: readonly Work[]
  readonly tasks: readonly Task[]
  /**
   * Whether an earlier attempt may have committed. Retrying is still safe, because a commit also stores each request's
   * result in the client's session. The retry returns the stored result instead of running the request again.
   */
  readonly mayBeCommitted: boolean
}

/** The maximum retry delays. Conflicts and lost connections have separate limits. */
const CONFLICT_BACKOFF_MS_MAX = 64
const RECONNECT_BACKOFF_MS_MAX = 500
/** A retried request expires this long before its deadline, so that the error reaches the caller in time. */
const RESPONSE_MARGIN_MS = 50
/** The costly requests of a batch may take about 50 ms, because all other requests wait for the batch. */
const COSTLY_QUANTA_MAX = 1_000
const REST_POLL_MS = 1

/**
 * Runs requests on one connection, one batch at a time. Each batch contains the requests that arrived while the
 * previous batch was running. A batch is retried until it commits or its requests time out.
 */
export type Lane = ReturnType<typeof openLane>

/**
 * Creates a `Lane`. `first` is its initial connection, or null to connect on demand. Only tests override `batchMax`.
 * By default, half of a batch's revisions are for requests, and half for deleting expired keys.
 */
export function openLane(
  host: LaneHost,
  mayWrite: boolean,
  first: OrderedConnection | null,
  batchMax = host.connector.horizons.blockRevisions / 2,
) {
  const lazy = lazyConnection(host.connector, mayWrite, first)
  const queue = new WorkQueue(host.capacity, host.rest)
  const contention = new Contention()
  /** Requests that returned to the queue after an attempt that may have committed them. */
  const uncertain = new WeakSet<Work['request']>()
  let waiting: Task[] = []
  /** The running loop that processes batches; null while the lane is idle. */
  let working: Promise<void> | null = null
  let isClosed = false
  let begun = 0
  let isRetrying = false
  /** Why the last attempt failed. */
  let reason = 'the request waited too long in the queue'

  const work = (): void => {
    working ??= drainQueue().finally(() => {
      working = null
      // More work may have arrived just as the loop finished.
      if (queue.length + waiting.length > 0) work()
    })
  }

  const drainQueue = async (): Promise<void> => {
    // Batch the requests that arrive in the same turn of the event loop.
    await nextTurn()
    while (queue.length + waiting.length > 0) {
      const nowMs = performance.now()
      if (waiting.length === 0 && !queue.hasNext(nowMs)) {
        await pause(REST_POLL_MS)
        continue
      }
      begun += 1
      const works: Work[] = []
      for (let costlyQuanta = 0; works.length < batchMax && costlyQuanta < COSTLY_QUANTA_MAX; ) {
        const next = queue.removeFirst(nowMs)
        if (next === undefined) break
        works.push(next)
        costlyQuanta += (next.quanta ?? 1) - 1
      }
      const tasks = waiting
      waiting = []
      await settle({ works, tasks, mayBeCommitted: works.some(({ request }) => uncertain.has(request)) })
    }
  }

  let indexes: BatchResult['indexes'] | undefined

  const settle = async (attempt: Attempt): Promise<void> => {
    let { works, tasks, mayBeCommitted } = attempt
    let caution: Caution = 'none'
    for (let tries = 0; ; tries += 1) {
      const beganMs = performance.now()
      isRetrying = tries > 0
      ;({ works, tasks } = unexpired({ works, tasks, mayBeCommitted }, tries > 0))
      if (works.length + tasks.length === 0) return
      const plan: Plan = { mayWrite, caution: caution === 'none' && mayWrite && contention.isHigh ? 'turn' : caution }
      let connection: OrderedConnection | null = null
      try {
        connection = await lazy.get()
        const done = await transact(connection, works, tasks, {
          stored: host.stored,
          monitor: host.monitor,
          logRedacted: host.logRedacted,
          charge: (...run) => host.observer.charge(...run),
          audit: host.audit,
          indexes,
          ...plan,
          // If a deadline passed while we reconnected, the executor would report that the request has never run.
          nowMs: mayBeCommitted ? beganMs : performance.now(),
          onAmbiguousCommit: () => {
            mayBeCommitted = true
          },
        })
        indexes = done.indexes
        const tookMs = performance.now() - beganMs
        for (const [request, cost] of done.costs) queue.executed(request, cost, beganMs, tookMs)
        if (tasks.some(({ restores }) => restores)) {
          await connection.ordering.raiseCounter().catch((error: unknown) => {
            mayBeCommitted = true
            throw error
          })
        }
        if (mayBeCommitted) for (const { request } of done.left) uncertain.add(request)
        for (const left of [...done.left].reverse()) queue.putBack(queued(left))
        if (!done.wasOvertaken) contention.committed()
        host.committed(done)
        for (const task of tasks) task.committed?.()
        return
      } catch (error) {
        const failure = failureKindOf(error)
        reason = describeDatabaseError(error)
        const remedy = await recover(connection, error, plan, tries, performance.now() - beganMs)
        if (remedy.isContended && caution === 'none') contention.conflicted()
        caution = remedy.caution
        if (error instanceof WriteRequired || (!mayWrite && caution === 'exclusive')) return host.onNeedsWrite(works)
        if (error instanceof RevisionCounterBehind && connection !== null) {
          if (await succeeds(connection.ordering.raiseCounter())) continue
        }
        if (failure === 'failed') return fail({ works, tasks, mayBeCommitted }, error)
        const pauseMsMax = Math.min(
          2 ** (tries + 1),
          failure === 'lost' ? RECONNECT_BACKOFF_MS_MAX : CONFLICT_BACKOFF_MS_MAX,
        )
        await pause(Math.random() * pauseMsMax)
      }
    }
  }

  /** Rolls back a failed attempt, or drops its connection. Returns how to begin the next attempt. */
  const recover = async (
    connection: OrderedConnection | null,
    error: unknown,
    plan: Plan,
    retries: number,
    tookMs: number,
  ): Promise<Remedy> => {
    const failure = failureKindOf(error)
    if (connection === null || failure === 'lost') lazy.drop()
    else {
      const { rollback, ordering } = connection
      const results = Promise.all([rollback(), failure === 'conflict' && ordering.afterConflict(plan, retries, tookMs)])
      const remedy = (await succeeds(results)) && (await results)[1]
      if (remedy) return remedy
    }
    return { caution: mayWrite && plan.caution === 'none' ? 'turn' : plan.caution, isContended: false }
  }

  /**
   * Handles a non-retryable error. A single request may have caused it, so a batch with several requests is split and
   * the parts are retried separately.
   */
  const fail = async ({ works, tasks, mayBeCommitted }: Attempt, error: unknown): Promise<void> => {
    if (works.length + tasks.length > 1 && !(error instanceof PostgresRejection)) {
      const half = Math.ceil(works.length / 2)
      await settle({ works: works.slice(0, half), tasks: [], mayBeCommitted })
      await settle({ works: works.slice(half), tasks: [], mayBeCommitted })
      for (const task of tasks) await settle({ works: [], tasks: [task], mayBeCommitted })
      return
    }
    host.onError(error)
    const failure = failed('internal', `the database reported an error: ${reason}`)
    const response: Response = mayBeCommitted ? { ...failure, outcome: 'unknown' } : failure
    for (const { respond } of works) host.respond({ respond, response })
    for (const task of tasks) task.failed(reason)
  }

  /**
   * Fails the requests whose deadlines have passed, and returns the others. `isRetry` is true on every attempt but the
   * first.
   */
  const unexpired = ({ works, tasks, mayBeCommitted }: Attempt, isRetry: boolean): Attempt => {
    // During retries, expire requests slightly early. Otherwise the caller would time out first and never see why the
    // last attempt failed.
    const nowMs = performance.now() + (isRetry ? RESPONSE_MARGIN_MS : 0)
    const isLate = ({ deadlineMs }: { readonly deadlineMs: number }) => deadlineMs < nowMs || (isRetry && isClosed)
    for (const { request, respond } of works) {
      if (isLate(request)) host.respond({ respond, response: mayBeCommitted ? RETRY_RESPONSE : timeout() })
    }
    for (const task of tasks) if (isLate(task)) task.failed(reason)
    return {
      works: works.filter(({ request }) => !isLate(request)),
      tasks: tasks.filter((task) => !isLate(task)),
      mayBeCommitted,
    }
  }

  const timeout = (): Response => failed('timeout', `the deadline passed before the request was executed: ${reason}`)

  /**
   * Waits for a database operation and returns whether it succeeded. On failure, the connection is dropped, so no
   * transaction stays open.
   */
  const succeeds = async (act: Promise<unknown>): Promise<boolean> => {
    try {
      await act
      return true
    } catch {
      lazy.drop()
      return false
    }
  }

  return {
    begun: (): number => begun,
    headroom: (request: Work['request']): number => queue.headroom(request),
    /** Queues a request. The caller must already have reserved space for it in `host.capacity`. */
    push: (added: Work): void => {
      queue.push(queued(added))
      work()
    },
    do: (task: Task): void => {
      waiting.push(task)
      work()
    },
    /**
     * Keeps the connection alive, and sends a timeout error for each queued request whose deadline has passed. Call
     * this frequently.
     */
    tick: (): void => {
      lazy.keepAlive()
      const expired = queue.takeExpired(performance.now())
      // While the database is unreachable, the callers are not the cause.
      if (!isRetrying) host.observer.overloaded(expired.length)
      for (const { request, respond } of expired)
        host.respond({ respond, response: uncertain.has(request) ? RETRY_RESPONSE : timeout() })
    },
    /** Waits until all requests have been answered, then closes the connection. */
    close: async (): Promise<void> => {
      isClosed = true
      await working
      await lazy.close()
    },
  }
}

function queued(work: Work) {
  return { ...work, bytes: requestBytes(work.request), parsed: null }
}
