import { randomUUID } from 'node:crypto'
import type { Epoch } from '../../proto/gen/decree/v1/store.ts'
import { EPOCHS_MAX, epochIdFrom } from '../../proto/wire/epochs.ts'
import type { Connection, Row } from './connection.ts'
import { AwaitingWriter, INSUFFICIENT_PRIVILEGE, sqlStateOf } from './failures.ts'
import { allFrom, type Horizon, type Horizons, type Range } from './horizons.ts'
import {
  type ChangeQuery,
  type ChangeSnapshot,
  type Ordering,
  type Plan,
  type Remedy,
  RevisionCounterBehind,
  type Start,
} from './ordering.ts'

/**
 * How many extra blocks of revisions to skip after the data moves to a new database server. Other Decree processes and
 * their clients may have seen higher revisions than we have, so this must exceed the transactions that a failover can lose.
 */
const COUNTER_MARGIN = 10_000_000

/** The SQLSTATE codes with which hosted databases reject a function: forbidden, missing, unsupported or disabled. */
const UNAVAILABLE_FUNCTION_CODES = [INSUFFICIENT_PRIVILEGE, '42883', '0A000', '55000']

/**
 * Orders transactions on a single PostgreSQL primary, where serializable transactions are already strictly
 * serializable (see `Statements.begin`). Revisions come from transaction ids. Transactions can commit out of order, so
 * readers ask the database which ones are still running.
 */
export class TransactionIdOrdering implements Ordering {
  readonly mayFailAfterCommit = false
  readonly entryParameters = []
  readonly #connection: Connection
  readonly #horizons: Horizons
  /** Whether a writer may have to raise the counter or record an epoch, because this connection cannot. */
  #mayBeBehind: boolean

  constructor(connection: Connection, horizons: Horizons) {
    this.#connection = connection
    this.#horizons = horizons
    this.#mayBeBehind = !connection.acceptsWrites
  }

  async begin({ mayWrite, caution }: Plan): Promise<Start> {
    const { begin, run, statements } = this.#connection
    if (mayWrite && this.#mayBeBehind) {
      await this.#rejectIfBehind()
      // The batch has already sent its first reads, outside a transaction, so it must start over.
      throw new RevisionCounterBehind(this.#horizons.highest)
    }
    const ended = this.#horizons.floor - 1
    const [, , [head]] = await Promise.all([
      begin(mayWrite ? statements.begin : statements.beginReading),
      mayWrite && caution !== 'none' && run(statements.takeTurn),
      run(mayWrite ? statements.head : statements.readingHead),
    ])
    const revision = Number(head?.revision) - 1
    const seen = Math.max(Number(head?.xmin) - 1, ended)
    if (mayWrite) return { head, revision, seenAtLeast: seen }
    return { head, revision: Math.max(revision, ended), seenAtLeast: seen < Number(head?.xmax) - 1 ? seen : undefined }
  }

  skipPast(revision: number): never {
    throw new RevisionCounterBehind(revision)
  }

  beforeWrites(): undefined {}

  waitedFor(): boolean {
    return false
  }

  async afterConflict(): Promise<Remedy> {
    return { caution: 'turn', isContended: true }
  }

  async raiseCounter(): Promise<void> {
    const { run, commit, rollback, statements } = this.#connection
    const timeline = await this.#readTimeline()
    if ((await this.#readCounter(timeline)).isCurrent) return
    try {
      // Only the first process may raise the counter. Watches would miss the writes that are running during a second raise.
      for (const statement of statements.beginRaising) await run(statement)
      const { hasMoved, highest, isCurrent, record } = await this.#readCounter(timeline)
      if (hasMoved) await run(statements.continueAbove, [highest + COUNTER_MARGIN * this.#horizons.blockRevisions])
      if (!isCurrent) await run(statements.recordTimeline, record)
      await commit()
      await this.#readCounter(timeline)
    } catch (error) {
      await rollback()
      if (sqlStateOf(error) !== INSUFFICIENT_PRIVILEGE) throw error
      // A user who may only read, as for a backup, leaves this to a writer.
      this.#mayBeBehind = true
    }
  }

  async #rejectIfBehind(): Promise<void> {
    this.#mayBeBehind = !(await this.#readCounter(await this.#readTimeline())).isCurrent
    if (this.#mayBeBehind) throw new AwaitingWriter()
  }

  /** Returns an empty string if the server does not reveal its timeline to this user. */
  async #readTimeline(): Promise<string> {
    const { run, statements } = this.#connection
    try {
      return String((await run(statements.timeline))[0]?.timeline)
    } catch (error) {
      if (!UNAVAILABLE_FUNCTION_CODES.includes(sqlStateOf(error) ?? '')) throw error
      return ''
    }
  }

  /**
   * Also publishes the recorded epochs. The counter alone is not enough, because other transactions can advance it before
   * any Decree process connects. Each start of the server begins an epoch, because its disk may be an older snapshot.
   * So does a new file for `entries`, because a later change of the catalog can make a refill look like `VACUUM FULL`.
   */
  async #readCounter(timeline: string) {
    const { run, statements } = this.#connection
    const [row] = await run(statements.counter, [this.#horizons.highest])
    const used = Number(row?.used)
    const next = Number(row?.next)
    const [lastStarted, lastTimeline, epochsText = '[]', writer, file] =
      typeof row?.recorded === 'string' ? row.recorded.split(' ') : []
    const isSameRun = lastStarted === row?.started
    const isSameHistory = lastStarted === undefined || isSameRun || (timeline !== '' && timeline === lastTimeline)
    const isRestored = writer !== undefined && writer !== row?.writer
    const isTruncated = file !== undefined && file !== row?.file && (await run(statements.olderEntry)).length === 0
    const hasMoved = used >= next || !isSameHistory || isRestored || isTruncated
    const recorded: readonly Epoch[] = JSON.parse(epochsText)
    this.#horizons.epochs = recorded
    // After a move, the last common revision is unknown, so no earlier position is valid.
    const earlier = hasMoved ? [] : recorded.slice(1 - EPOCHS_MAX)
    const epochs = [...earlier, { id: epochIdFrom(randomUUID()), first: earlier.length === 0 ? 0 : next }]
    return {
      hasMoved,
      highest: Math.max(used, next),
      isCurrent: !hasMoved && isSameRun && (timeline === '' || timeline === lastTimeline) && file === row?.file,
      record: [`${row?.started} ${timeline} ${JSON.stringify(epochs)}`, String(row?.file)],
    }
  }

  async sampleHorizon(): Promise<number> {
    const { run, check, statements } = this.#connection
    const [row] = await run(statements.horizon)
    check(row)
    const hasLongTransaction = this.#horizons.add(horizonOf(row, this.#horizons.floor, this.#horizons))
    // A long-running transaction holds back the horizon. We can ignore the transaction if it belongs to another
    // application.
    if (hasLongTransaction) this.#horizons.raiseFloor(Number((await run(statements.floor))[0]?.floor))
    return Number(row?.ms)
  }

  async readChanges({ name, unseen, values }: ChangeQuery): Promise<ChangeSnapshot> {
    const { begin, run, commit, check, statements } = this.#connection
    if (this.#mayBeBehind) await this.#rejectIfBehind()
    const { floor } = this.#horizons
    const bounds = unseen ? [unseen.map(([from]) => from), unseen.map(([, to]) => to)] : []
    const [, [row], [collected], rows] = await Promise.all([
      begin(statements.beginReading),
      run(statements.horizon),
      run(statements.collected),
      run(statements[name], [...bounds, ...values]),
      commit(),
    ])
    check(row)
    return { rows, horizon: horizonOf(row, floor, this.#horizons), collected: Number(collected?.revision) }
  }

  async beginBackup(): Promise<void> {
    // A serializable transaction would conflict with writers. REPEATABLE READ never blocks, and still sees everything
    // that committed before the backup began.
    await this.#connection.run('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY')
  }
}

/**
 * Builds a `Horizon` from the result row of `Statements.horizon`.
 *
 * `floor` must be the value of `horizons.floor` from before the query was sent. With a newer floor, a transaction that
 * was still running during the query could be mistaken for a finished one.
 */
export function horizonOf(row: Row | undefined, floor: number, horizons: Horizons): Horizon {
  const running = Array.isArray(row?.running) ? row.running.map(Number) : []
  const next = Number(row?.next)
  horizons.raiseHighest(next - 1)
  const own = running
    .filter((first) => first >= floor)
    .map((first): Range => [first, first + horizons.blockRevisions - 1])
  const ended = Math.max(Number(row?.revision), floor) - 1
  return { ended, next, unassigned: Number(row?.unassigned), unseen: [...own, allFrom(next)] }
}
