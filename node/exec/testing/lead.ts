import { type ParseJob, parseShape } from '../../../lang/index.ts'
import type { Config } from '../../core/index.ts'
import { openMemoryStore, type ReadView } from '../../store/index.ts'
import { Executor } from '../cluster/executor.ts'
import type { ExecutorHost } from '../host.ts'
import type { ExecutorOptions } from '../options.ts'
import { kindOfText } from '../program-text.ts'
import type { RedactedFailure } from '../programs/redaction.ts'
import type { Response } from '../requests.ts'

const CONFIG: Config = { cluster: 'c0ffee', version: 1, members: [{ id: '00000000000000aa', address: '127.0.0.1:1' }] }

/** A test leader that uses the real language implementation and a real store. */
export interface TestLeader {
  readonly executor: Executor
  readonly view: ReadView
  wallClockMs: number
  /** See `ExecutorHost.servedMs`. */
  servedMs: number
  /** Simulates a member that has reached only the levels below this number. */
  outdatedBelow: number
  /** See `ExecutorHost.keepAlive`. */
  keepAlive?: () => void
  /** The parser's pending jobs. */
  readonly jobs: ParseJob[]
  /** The log of failures whose details were hidden from the client. */
  readonly redacted: RedactedFailure[]
  /** Submits a program, in a new session unless one is given. The returned list receives the responses. */
  submit(text: string, session?: string): readonly Response[]
  /**
   * Simulates one round of consensus, in which the pending batch is chosen and merged into the store. `inFlight` is
   * called after the batch is proposed and before it is chosen.
   *
   * If there is no batch, the round only confirms that this node is still the leader. Read requests wait for that
   * confirmation.
   */
  decree(inFlight?: () => void): Promise<void>
  /** Moves the store's rows from memory to its tables. */
  checkpoint(): Promise<unknown>
  /** Finishes the parser's next job. */
  parse(): void
  /** Ends this turn of the event loop. */
  turn(): void
  /** Starts a new term, which discards everything that the leader has cached. */
  reelect(): void
  close(): Promise<void>
}

/**
 * Creates a test leader. To keep tests deterministic, the `turnMsMax` limit is measured with a fake clock that advances
 * by 1 ms each time it is read. By default there is no limit.
 */
export async function createTestLeader(options: Partial<ExecutorOptions> = {}): Promise<TestLeader> {
  const store = await openMemoryStore()
  const jobs: ParseJob[] = []
  let uuids = 0
  let workMs = 0
  let slot = 0
  let sessions = 0
  const host: ExecutorHost = {
    clockMs: () => leader.wallClockMs,
    memberBelow: (level) => (level >= leader.outdatedBelow ? { address: '127.0.0.1:2', isOutdated: true } : null),
    servedMs: () => leader.servedMs,
    workClock: () => ++workMs,
    keepAlive: () => leader.keepAlive?.(),
    uuid: () => `uuid ${++uuids}`,
    logRedacted: (failure) => void leader.redacted.push(failure),
    parse: (job) => void jobs.push(job),
  }
  const executor = new Executor(store.view, host, {
    turnMsMax: Number.POSITIVE_INFINITY,
    readStreakMsMax: Number.POSITIVE_INFINITY,
    ...options,
  })
  const leader: TestLeader = {
    executor,
    view: store.view,
    wallClockMs: 1_700_000_000_000,
    servedMs: Number.POSITIVE_INFINITY,
    outdatedBelow: Number.POSITIVE_INFINITY,
    jobs,
    redacted: [],
    submit(text, session = `lown${++sessions}`) {
      const responses: Response[] = []
      const kind = kindOfText(text, new Map())
      const request = { session, number: 1, acked: 0, deadlineMs: 1_000, kind }
      executor.submit(request, (response) => responses.push(response), 0)
      return responses
    },
    async decree(inFlight) {
      const batch = executor.takeBatch()
      if (batch !== null) {
        slot += 1
        executor.proposed(slot)
        executor.turn(0)
        inFlight?.()
        executor.chosen(slot)
        const { body, count } = batch
        const decree = { header: { config: CONFIG, collectable: 0, count }, body }
        const marks = { type: 'marks', complete: slot, from: 1, applied: slot, floor: 0 } as const
        await store.write([{ type: 'merge', slot, decree }, marks])
        executor.merged(slot)
      } else if (executor.wantsRound) {
        executor.roundStarted(slot)
        executor.confirmed(slot)
      }
    },
    checkpoint: () => store.measure(true),
    parse() {
      const job = jobs.shift()
      if (job === undefined) throw new Error('nothing is being parsed')
      executor.parsed(parseShape(job), 0)
    },
    turn: () => executor.turn(0),
    reelect() {
      executor.deposed(null)
      executor.candidate()
      executor.leading(slot + 1, null, 0)
      executor.established()
    },
    close: () => store.close(),
  }
  executor.leading(1, null, 0)
  executor.established()
  return leader
}
