import type { Catalog } from '../../lang/indexes/catalog.ts'
import { TimeBudget } from '../../proto/util/time-budget.ts'
import { isModuleKey, markedSyntax } from '../../proto/wire/entries-format.ts'
import { PREVIOUS_RELEASE } from '../../proto/wire/features.ts'
import type { Tokens } from '../access/index.ts'
import { isOfKind } from '../codec/session-name.ts'
import {
  auditUnknownOutcome,
  DEFAULT_EXECUTOR_OPTIONS,
  type ExecutionContext,
  entryBytes,
  execute,
  type HeldResponse,
  IndexWrites,
  isRead,
  isRestoreInProgress,
  LeaderState,
  type NotParsed,
  type Respond,
  type Response,
  type Work,
} from '../exec/shared.ts'
import type { PatchEntry } from '../store/index.ts'
import { findOutdated } from './connection.ts'
import { isAmbiguous } from './failures.ts'
import { FetchedView, type FetchSet, NotFetched } from './fetched-view.ts'
import { Fetcher } from './fetcher.ts'
import type { OrderedConnection, Plan } from './ordering.ts'
import { addIndexReads, expectedProgram, initialFetchSet, predictReads, RepeatableIds } from './predict-reads.ts'
import { encodeValue, runInChunks, toBytes } from './rows.ts'
import { decodeSessionRow, isNewInRetiredSession, nextSessionRow, SESSION_RETIRED } from './session-rows.ts'

/** The outcome of a committed batch. */
export interface BatchResult {
  /** Responses that are now safe to send. */
  readonly responses: readonly HeldResponse[]
  /** Requests that did not fit into the batch. They had no effect. */
  readonly left: readonly Work[]
  /** Requests whose stored program still needs parsing. They had no effect, and must be retried once it is parsed. */
  readonly unparsed: ReadonlyMap<Work, NotParsed>
  readonly tokens: Tokens | null
  readonly indexes: Catalog
  readonly hasWritten: boolean
  /** Whether the batch read a write that it had waited for, so that taking turns was necessary. */
  readonly wasOvertaken: boolean
  /** The cost of each request's last run. */
  readonly costs: ReadonlyMap<Work['request'], number>
}

/** An administrative or maintenance operation that runs in a batch alongside client requests. */
export interface Task {
  /** The keys that the task is known to read. */
  readonly keys: readonly string[]
  /** The session in which the task looks for the result of an earlier attempt. */
  readonly session?: string | undefined
  /**
   * Whether the task restores a backup. If true, the task may write entries with any revision, and the batch fetches
   * any saved restore progress before the task runs.
   */
  readonly restores?: boolean
  /** The number of rows that the task scans at most, if that is known. */
  readonly pageRows?: number | undefined
  /** The level that the task needs. `change` receives the name of a process that is below it, if any. */
  readonly level?: number | undefined
  /**
   * Applies the change. If this method reads data that has not been fetched, it is aborted and called again later. It
   * must therefore finish all reads before it changes anything.
   */
  change(leaderState: LeaderState, outdated?: string): void
  /** The task's deadline, on the same clock as request deadlines. */
  readonly deadlineMs: number
  committed?(): void
  /** Called if the change failed or its outcome is unknown. */
  failed(why: string): void
}

export interface BatchOptions
  extends Plan,
    Pick<ExecutionContext, 'stored' | 'monitor' | 'logRedacted' | 'charge'>,
    Pick<ExecutionContext['options'], 'audit'> {
  readonly nowMs: number
  /** The indexes that the previous batch found. They serve only to predict reads. */
  readonly indexes?: Catalog | undefined
  /** Called before `transact` throws, if the batch may have committed despite the error. */
  onAmbiguousCommit(): void
}

/**
 * Thrown when a read-only batch finds expired keys. Its requests must run again in a batch that can delete the keys.
 */
export class WriteRequired extends Error {}

/** How long tombstones are retained, so that a resumed watch can see the deletions that it missed. */
const TOMBSTONE_RETENTION_MS = 600_000
/** Longer than any clock skew, so that an expired key is expired on every server. */
const EXPIRED_MS_MAX = 5_000
/** The prefix of the hidden tombstones that `Batch.#orderBy` writes. */
const ORDER_PREFIX = '\0order '
/** A batch that has deleted this many expired keys fetches no further pages. A sweep alone deletes fewer. */
const SCANNED_EXPIRED_MAX = 1_200
/** How long one batch may spend executing programs. Any remaining requests are deferred to the next batch. */
const RUN_MS_MAX = 30
/**
 * The default options, but without the `metadataBytesMax` limit. That limit keeps slow reads from blocking the event loop.
 * Here, reads are fast because the rows are already in memory.
 */
const EXECUTOR_OPTIONS = { ...DEFAULT_EXECUTOR_OPTIONS, metadataBytesMax: Number.POSITIVE_INFINITY }

/**
 * Runs requests as one database transaction. The programs run in memory, on the data fetched so far. A program that
 * needs more data is interrupted without effect, and runs again once that data has been fetched.
 *
 * The first round trip fetches the keys that can be predicted from the programs' texts and parameters. Most batches
 * therefore need only two round trips, and most read-only batches need one.
 *
 * If an SQL statement fails, this function rethrows the error and leaves the database transaction open.
 */
export async function transact(
  connection: OrderedConnection,
  works: readonly Work[],
  tasks: readonly Task[],
  options: BatchOptions,
): Promise<BatchResult> {
  const wanted = initialFetchSet(works, tasks, options.stored)
  const readsIndex = options.indexes !== undefined && addIndexReads(wanted, works, options.stored, options.indexes)
  // An index entry leads to a record, which needs a second fetch.
  if (options.mayWrite || readsIndex) return new Batch(connection, options, false).run(works, tasks, wanted)
  try {
    return await new Batch(connection, options, true).run(works, tasks, wanted)
  } catch (error) {
    if (!(error instanceof NeedsMoreData)) throw error
    return new Batch(connection, options, false).run(works, tasks, error.wanted)
  }
}

/**
 * Thrown when a read-only batch has committed too early. To save a round trip, a read-only batch sends COMMIT together
 * with its first fetch, so it cannot fetch more data later. `transact` catches this error and reruns the batch without
 * the early commit.
 */
class NeedsMoreData extends Error {
  readonly wanted: FetchSet

  constructor(wanted: FetchSet) {
    super('not everything was fetched')
    this.wanted = wanted
  }
}

/** Thrown when a writer has fetched an entry whose revision is above its own. */
class NewerEntry extends Error {}

class Batch {
  readonly #connection: OrderedConnection
  readonly #options: BatchOptions
  readonly #commitsEarly: boolean
  readonly #view = new FetchedView()
  readonly #fetcher: Fetcher
  /**
   * The executor answers some requests immediately, e.g. those that have timed out. We hold these responses and return
   * them with the others after the commit.
   */
  readonly #immediateResponses: HeldResponse[] = []
  readonly #unparsed = new Map<Work, NotParsed>()
  readonly #costs = new Map<Work['request'], number>()
  readonly #orderKeys = new Set<string>()
  readonly #ids = new RepeatableIds()
  /** The number of expired keys and their entries that were deleted. Reading this far ahead at least doubles each fetch. */
  #expiredRows = 0
  /** The id of the session that records the progress of the current restore, or null if no restore is under way. */
  #restoring: unknown = null
  /** If defined, the batch's snapshot includes every transaction up to this revision, and possibly some later ones. */
  #seenAtLeast: number | undefined

  /**
   * If `commitsEarly` is true, the batch saves a round trip by sending COMMIT together with its first fetch. This
   * requires read-only programs whose keys are known in advance.
   */
  constructor(connection: OrderedConnection, options: BatchOptions, commitsEarly: boolean) {
    this.#connection = connection
    this.#fetcher = new Fetcher(connection, this.#view)
    this.#options = options
    this.#commitsEarly = commitsEarly
  }

  async run(works: readonly Work[], tasks: readonly Task[], first: FetchSet): Promise<BatchResult> {
    await this.#begin(first, tasks)
    const { leaderState, left } = await this.#executeInBlock(works, tasks)
    if (!this.#commitsEarly) await this.#writeAndCommit(leaderState)
    const responses = [
      ...leaderState.layers.building.responses,
      ...leaderState.reads.takeAll(),
      ...this.#immediateResponses,
    ]
    return {
      responses,
      left,
      unparsed: this.#unparsed,
      costs: this.#costs,
      tokens: leaderState.tokens,
      indexes: leaderState.layers.indexes,
      hasWritten: leaderState.layers.building.entries.size > 0,
      wasOvertaken: this.#connection.ordering.waitedFor(this.#view.highest),
    }
  }

  /**
   * Wraps a read-only request to adjust the revision in its result.
   *
   * Transactions can commit out of order, so our snapshot may have gaps. For example, if it includes revisions 1 to 5
   * and 7, the result reports revision 5 and is marked `inexact`.
   */
  #withSnapshotRevision(work: Work): Work {
    const revision = this.#seenAtLeast
    if (revision === undefined || !isRead(work)) return work
    const respond: Respond = (response, encoded) =>
      response.type === 'committed'
        ? work.respond({ ...response, revision, inexact: true })
        : work.respond(response, encoded)
    return { ...work, respond }
  }

  /** Executes the batch. Starts over with higher revisions if the batch fetches a newer entry. */
  async #executeInBlock(works: readonly Work[], tasks: readonly Task[]) {
    for (;;) {
      const leaderState = new LeaderState(this.#view, 1, null, this.#options.nowMs)
      leaderState.established = true
      try {
        return { leaderState, left: await this.#execute(leaderState, works, tasks) }
      } catch (error) {
        if (!(error instanceof NewerEntry)) throw error
      }
      this.#view.revision = this.#connection.ordering.skipPast(this.#view.highest)
      this.#immediateResponses.length = 0
      this.#unparsed.clear()
    }
  }

  #checkRevisions(): void {
    const { highest, revision } = this.#view
    if (this.#options.mayWrite && highest > revision) throw new NewerEntry()
  }

  /** Executes the requests and then the tasks. Returns the requests that did not fit into the batch. */
  async #execute(leaderState: LeaderState, works: readonly Work[], tasks: readonly Task[]): Promise<readonly Work[]> {
    const left: Work[] = []
    const context = this.#context()
    const deleted = new Set<string>()
    let waiting = works
    for (;;) {
      this.#checkRevisions()
      await this.#deleteExpired(leaderState, deleted)
      const unready: Work[] = []
      // Limit how long we block the event loop. The first request always runs, so the batch is guaranteed to make
      // progress.
      const budget = new TimeBudget(RUN_MS_MAX).renew()
      for (const work of waiting) {
        if (isNewInRetiredSession(this.#view, leaderState.layers, work)) {
          context.respond(work.respond, SESSION_RETIRED)
          continue
        }
        this.#ids.begin(work)
        try {
          const attempt = budget.isSpent
            ? null
            : execute(leaderState, this.#withSnapshotRevision(work), this.#options.nowMs, context)
          if (attempt?.type === 'parse') this.#unparsed.set(work, attempt.program)
          else if (attempt?.type !== 'done') left.push(work)
        } catch (error) {
          if (!(error instanceof NotFetched)) throw error
          this.#predictReads(leaderState, work)
          unready.push(work)
        }
        budget.charge()
      }
      if (unready.length === 0) break
      const wanted = this.#view.takeWanted()
      if (this.#commitsEarly) throw new NeedsMoreData(wanted.with(initialFetchSet(works, tasks, this.#options.stored)))
      // A scan through a large backlog of expired keys continues in the next batch, so that other requests can commit.
      if (deleted.size >= SCANNED_EXPIRED_MAX) wanted.scans.clear()
      if (wanted.keys.size + wanted.sessions.size + wanted.scans.size === 0) {
        left.push(...unready)
        break
      }
      waiting = unready
      await this.#fetcher.fetchMore(wanted)
    }
    for (const task of tasks) await this.#runTask(leaderState, task, deleted)
    return left
  }

  async #runTask(leaderState: LeaderState, task: Task, deleted: Set<string>): Promise<void> {
    const { level = 0 } = task
    const outdatedName = level > PREVIOUS_RELEASE.level ? await findOutdated(this.#connection, level) : undefined
    // A restore must find the entries that it has written, including those that have expired. And the build
    // of an index must not work through a whole backlog, so it indexes the remaining expired records like any others.
    const prepare = () =>
      task.restores || deleted.size >= SCANNED_EXPIRED_MAX ? undefined : this.#deleteExpired(leaderState, deleted)
    await this.#fetching(() => task.change(leaderState, outdatedName), prepare, task.pageRows)
  }

  /** Calls `act` until it finds all the data that it needs. `afterFetch` runs between the attempts. */
  async #fetching<T>(act: () => T, afterFetch?: () => unknown, pageRows?: number): Promise<T> {
    for (;;) {
      try {
        return act()
      } catch (error) {
        if (!(error instanceof NotFetched)) throw error
      }
      await this.#fetcher.fetchMore(this.#view.takeWanted(), pageRows)
      this.#checkRevisions()
      await afterFetch?.()
    }
  }

  #predictReads({ layers, tokens }: LeaderState, work: Work): void {
    const { request } = work
    const program = expectedProgram(work, this.#options.stored)
    if (program === null || !('parameters' in request.kind)) return
    this.#ids.begin(work)
    const caller = request.caller && tokens?.of(request.caller)?.name
    const onDiscarded = (key: string) => this.#view.want(ORDER_PREFIX + key)
    const options = { nowMs: this.#view.timeMs, uuid: () => this.#ids.next(), caller, onDiscarded }
    predictReads(program, layers, request.kind.parameters, options, this.#expiredRows)
  }

  /**
   * A program can learn its revision by creating and deleting a key, as locks do to number their queue. Such programs
   * must commit in revision order, although they write no common key. So we read and write a tombstone on their behalf.
   */
  #orderBy(key: string): void {
    this.#view.get(ORDER_PREFIX + key)
    this.#orderKeys.add(ORDER_PREFIX + key)
  }

  #context(): ExecutionContext {
    const deliver = (respond: Respond, response: Response): void =>
      void this.#immediateResponses.push({ respond, response })
    return {
      options: { ...EXECUTOR_OPTIONS, audit: this.#options.audit },
      stored: this.#options.stored,
      monitor: this.#options.monitor,
      logRedacted: this.#options.logRedacted,
      charge: (request, cost, program) => {
        this.#costs.set(request, cost)
        this.#options.charge(request, cost, program)
      },
      respond: deliver,
      respondToRead: deliver,
      timeMs: (lastMs) => lastMs,
      uuid: () => this.#ids.next(),
      onDiscarded: (key) => this.#orderBy(key),
      shortage: null,
      storesOwners: false,
      areSyncsCostly: () => false,
      isBackedBy: () => false,
      isLocalAdmin: () => false,
    }
  }

  async #begin(wanted: FetchSet, tasks: readonly Task[]): Promise<void> {
    const [{ head, revision, seenAtLeast }] = await Promise.all([
      this.#connection.ordering.begin(this.#options),
      this.#fetcher.fetch(wanted),
      this.#commitsEarly ? this.#connection.commit() : undefined,
    ])
    this.#connection.check(head)
    this.#restoring = head?.restoring ?? null
    if (this.#restoring !== null || tasks.some(({ restores }) => restores)) {
      if (this.#commitsEarly) throw new NeedsMoreData(wanted)
      this.#view.addRestores((await this.#connection.run(this.#connection.statements.restores)).map(decodeSessionRow))
    }
    this.#view.timeMs = Number(head?.ms)
    this.#view.revision = revision
    this.#seenAtLeast = seenAtLeast
  }

  /**
   * Deletes the newly fetched keys that have expired.
   *
   * If we merely hid them, two transactions with different timestamps could disagree on whether a key exists. So the
   * first transaction to find an expired key deletes it with an ordinary write. This is safe in the middle of a batch,
   * because no request has seen the key yet.
   */
  async #deleteExpired({ layers }: LeaderState, deleted: Set<string>): Promise<void> {
    const expired = this.#view.expired.filter((key) => !deleted.has(key))
    if (expired.length === 0) return
    if (!this.#options.mayWrite) throw new WriteRequired('expired keys must be deleted')
    const upkeep = await this.#fetching(() => new IndexWrites(layers).deleteRecords(expired))
    const { building } = layers
    building.revision += 1
    building.count += 1
    for (const key of expired) deleted.add(key)
    for (const [key, value] of [...expired.map((key) => [key, null] as const), ...upkeep]) {
      layers.put(key, { revision: building.revision, version: 0, value })
      building.bytes += entryBytes(key, value)
      this.#expiredRows += 1
    }
  }

  async #writeAndCommit({ layers, restore }: LeaderState): Promise<void> {
    const { building } = layers
    const { statements, ordering } = this.#connection
    const hasRestored = [...building.sessions.keys()].some((id) => isOfKind('restore', id))
    const used = hasRestored ? 0 : building.revision - this.#view.revision
    const sent = this.#options.mayWrite ? [ordering.beforeWrites(this.#view.revision, used)] : []
    const restoring = restore !== null && isRestoreInProgress(restore) ? restore.session : null
    if (restoring !== this.#restoring) sent.push(this.#connection.run(statements.restoring, [restoring]))
    // Restored entries keep their original revisions, so watches would not see them as changes. When a restore starts
    // or finishes, force all watches to reload, and advance the revision counter past the restored revisions.
    if (hasRestored && (restoring === null || this.#restoring === null)) {
      sent.push(this.#connection.run(statements.continueAbove, [building.revision]))
    }
    if (building.entries.size > 0) {
      const { timeMs } = this.#view
      for (const key of this.#orderKeys) layers.put(key, { revision: building.revision, version: 0, value: null })
      const entries = sortedByKey(building.entries)
      if (entries.some(([key]) => isModuleKey(key))) sent.push(this.#connection.run(statements.useFormatOf('modules')))
      const syntax = markedSyntax(building.entries)
      if (syntax) sent.push(this.#connection.run(statements.useFormatOf(syntax)))
      sent.push(
        runInChunks(
          this.#connection,
          statements.writeEntries,
          [
            entries.map(([key]) => toBytes(key)),
            entries.map(([, { value }]) => encodeValue(value)),
            entries.map(([, { version }]) => version),
            entries.map(([, { revision }]) => revision),
            entries.map(([, entry]) => dueMsOf(entry, timeMs)),
          ],
          ...ordering.entryParameters,
        ),
      )
    }
    if (building.sessions.size > 0) {
      const sessions = sortedByKey(building.sessions)
      sent.push(
        runInChunks(
          this.#connection,
          statements.writeSessions,
          [
            sessions.map(([id]) => toBytes(id)),
            sessions.map(([id, update]) => nextSessionRow(this.#view, id, update, statements.sessionHistoryBytesMax)),
          ],
          this.#view.timeMs,
        ),
      )
    }
    try {
      await Promise.all([...sent, this.#connection.commit()])
    } catch (error) {
      if (isAmbiguous(error, ordering)) {
        for (const { respond } of building.responses) auditUnknownOutcome(respond)
        this.#options.onAmbiguousCommit()
      }
      throw error
    }
  }
}

/** Returns the column `expires`. A restored key that expired long ago gets a recent time, so that sweeps find it. */
function dueMsOf({ value, expiresMs }: PatchEntry, timeMs: number): number | null {
  if (value === null) return timeMs + TOMBSTONE_RETENTION_MS
  return expiresMs === undefined ? null : Math.max(expiresMs, timeMs - EXPIRED_MS_MAX)
}

/** Sorts rows so that all transactions lock them in the same order, which prevents deadlocks. */
function sortedByKey<T>(named: ReadonlyMap<string, T>): readonly (readonly [string, T])[] {
  return [...named].sort(([a], [b]) => (a < b ? -1 : 1))
}
