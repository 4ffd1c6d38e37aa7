import type { ParseJob, ParseOutcome } from '../../../lang/index.ts'
import { Executor } from '../cluster/executor.ts'

import type { ExecutorHost } from '../host.ts'
import type { ExecutorOptions } from '../options.ts'
import type { Request, Response } from '../requests.ts'
import { MergedView } from './merged-view.ts'
import { PARSED, Toys } from './toys.ts'

/** A request and all responses to it. */
export interface Sent {
  readonly request: Request
  readonly responses: Response[]
}

/** An executor without real consensus. The test decides which decrees are proposed, chosen or lost. */
export class LoneCluster {
  readonly view: MergedView
  readonly executor: Executor
  readonly faults: unknown[] = []
  nowMs = 1_000
  wallClockMs = 1_700_000_000_000
  knowsClocks = true
  servedMs = Number.POSITIVE_INFINITY
  areSyncsCostly = false
  /** Set this to let the leader begin epochs. */
  newEpochId: () => string | undefined = () => undefined
  /** The slot of the latest batch. `inFlight` holds the batch's body until the slot is chosen. */
  slot = 0
  inFlight: Uint8Array | null = null
  /** The parser's pending jobs. */
  readonly jobs: ParseJob[] = []
  readonly #unmerged: { readonly slot: number; readonly body: Uint8Array }[] = []
  #round = 0

  /**
   * Creates a cluster whose initial state is `view`.
   *
   * The work per event loop turn is unlimited unless `options.turnMsMax` is set. That limit is measured with a fake
   * clock, which advances by 1 ms each time it is read.
   */
  constructor(options: Partial<ExecutorOptions> = {}, view = new MergedView()) {
    this.view = view
    const onRespondError = (error: unknown): void => void this.faults.push(error)
    let uuids = 0
    let workMs = 0
    const host: ExecutorHost = {
      clockMs: () => (this.knowsClocks ? this.wallClockMs : null),
      memberBelow: () => null,
      servedMs: () => this.servedMs,
      areSyncsCostly: () => this.areSyncsCostly,
      workClock: () => ++workMs,
      uuid: () => `uuid ${++uuids}`,
      newEpochId: () => this.newEpochId(),
      parse: (job) => void this.jobs.push(job),
    }
    this.executor = new Executor(
      this.view,
      host,
      { onRespondError, turnMsMax: Number.POSITIVE_INFINITY, readStreakMsMax: Number.POSITIVE_INFINITY, ...options },
      new Toys(),
    )
  }

  /** Makes this node the leader, with no earlier decree to re-propose. */
  lead(): this {
    this.executor.candidate()
    this.executor.leading(this.slot + 1, null, this.nowMs)
    this.executor.established()
    return this
  }

  /** Deposes and re-elects this node. The in-flight decree is re-proposed if `survives` is set, and lost otherwise. */
  reelect(survives: boolean, isHandoff = false): void {
    this.executor.deposed(null)
    this.mergeAll()
    if (!survives && this.inFlight !== null) {
      this.inFlight = null
      this.slot -= 1
    }
    this.executor.candidate()
    this.executor.leading(this.inFlight === null ? this.slot + 1 : this.slot, this.inFlight, this.nowMs, isHandoff)
    if (this.inFlight === null) this.executor.established()
  }

  run(
    session: string,
    number: number,
    text: string,
    more: Partial<Request> & { parameters?: Map<string, string> } = {},
  ): Sent {
    const { parameters = new Map(), ...rest } = more
    return this.submit({ session, number, ...rest, kind: { type: 'program', text, parameters } })
  }

  outcome(session: string, number: number): Sent {
    return this.submit({ session, number: 0, kind: { type: 'outcome', number } })
  }

  open(): Sent {
    return this.submit({ session: '', number: 0, kind: { type: 'open' } })
  }

  /** Opens a session in its own decree, and returns the session id. */
  openSession(): string {
    const sent = this.open()
    this.decree()
    const [response] = sent.responses
    if (response?.type !== 'opened') throw new Error('not opened')
    return `s${response.session}`
  }

  submit(partial: Pick<Request, 'session' | 'number' | 'kind'> & Partial<Request>): Sent {
    const request: Request = { acked: 0, deadlineMs: this.nowMs + 5_000, ...partial }
    const responses: Response[] = []
    this.executor.submit(request, (response) => void responses.push(response), this.nowMs)
    return { request, responses }
  }

  /**
   * Proposes the current batch, or returns false if there is none. Set `isLearnedByAll` to simulate sending the votes
   * to every member, not just the leader.
   */
  propose(isLearnedByAll = false): boolean {
    const batch = this.executor.takeBatch(false, isLearnedByAll)
    if (batch === null) return false
    this.slot += 1
    this.inFlight = batch.body
    this.executor.proposed(this.slot)
    this.turn()
    return true
  }

  /** Ends this turn of the event loop. */
  turn(): void {
    this.executor.turn(this.nowMs)
  }

  /**
   * Runs the executor and commits its batches until no work is left. Returns the number of simulated event loop turns.
   */
  finish(): number {
    let turns = 0
    for (; this.executor.wantsTurn || this.executor.hasBatch; turns += 1) {
      if (this.executor.hasBatch) this.decree()
      else this.turn()
    }
    return turns
  }

  /** Chooses the decree in flight without merging it. */
  choose(): void {
    if (this.inFlight === null) throw new Error('nothing is in flight')
    this.#unmerged.push({ slot: this.slot, body: this.inFlight })
    this.inFlight = null
    this.executor.chosen(this.slot)
  }

  mergeAll(): void {
    this.merge(this.#unmerged.length)
  }

  /** Merges the next `count` chosen decrees into the node's state. */
  merge(count: number): void {
    for (const { slot, body } of this.#unmerged.splice(0, count)) this.view.merge(slot, body)
    this.executor.merged(this.view.applied)
  }

  /** Proposes, chooses and merges the batch that has been built. */
  decree(): void {
    if (!this.propose()) throw new Error('nothing to propose')
    this.choose()
    this.mergeAll()
  }

  /** Advances both clocks by `ms`, then lets the executor check every session for expiry. */
  advanceTime(ms: number): void {
    this.wallClockMs += ms
    this.nowMs += ms
    for (let calls = 0; calls < 250; calls += 1) this.executor.expire(this.nowMs)
  }

  /** Finishes the parser's next job. */
  parsed(outcome: ParseOutcome | null = PARSED): void {
    if (this.jobs.shift() === undefined) throw new Error('nothing is being parsed')
    this.executor.parsed(outcome, this.nowMs)
  }

  startRound(): number {
    this.#round += 1
    this.executor.roundStarted(this.#round)
    return this.#round
  }

  /** Runs a successful leadership confirmation round, which releases waiting reads. */
  confirm(): void {
    this.executor.confirmed(this.startRound())
  }
}
