import type { Value } from '../../lang/index.ts'
import { isOfKind } from '../../node/codec/session-name.ts'
import type { Request, Response } from '../../node/exec/index.ts'
import { scopedSession } from '../../node/exec/sessions/scoped-session.ts'
import type { Random } from '../support/random.ts'
import type { WorkloadCall } from '../workload/workload.ts'
import { Failure } from './failure.ts'
import { canWrite } from './programs.ts'
import type { World } from './world.ts'

/** The timing, retry and concurrency settings of the simulated clients. */
export interface SimClientOptions {
  /** Maximum pause between a response and the next call, in ms. */
  thinkMs: number
  /** How long the client waits for a response before retrying on another node, in ms. */
  patienceMs: number
  /** The probability that a call is sent to two nodes concurrently. */
  twice: number
  /** The probability that a call is abandoned after `patienceMs` instead of being retried. */
  givesUp: number
  /** The probability that the client queries a call's outcome after abandoning the call. */
  asksOutcome: number
  /**
   * The probability that a call uses its own single-request session instead of the client's regular session. The
   * LattiStore compatibility API uses such sessions.
   */
  oneShot: number
  /**
   * The probability that a call first goes to a random node instead of the known leader. That node may be a deposed
   * leader that still believes it leads.
   */
  wanders: number
  /** Maximum number of concurrent calls in a session. */
  lanes: number
}

interface PendingCall {
  readonly call: WorkloadCall
  readonly number: number
  readonly process: string
  readonly canWrite: boolean
  /**
   * The name of the call's dedicated session, or null if the call uses the client's regular session. A read that needs
   * no session gets a placeholder name.
   */
  readonly oneShot: string | null
  readonly givesUp: boolean
  /** How many copies of the request have been sent, counting duplicates that the network may have created. */
  copies: number
  /** Whether any copy of the request has been rejected as `overloaded`. */
  isRejected: boolean
  /** The session in which all copies of the call were sent. */
  session: string
  /** Whether the client asks for the outcome instead of retrying the call. */
  asks: boolean
  attempts: number
  /** Identifies the current attempt, so that timers from earlier attempts can be ignored. */
  turn: number
  readonly ended: () => void
}

/**
 * A simulated client. It follows the session protocol by numbering its requests and acknowledging their results.
 * `SimClientOptions` determines how often it retries or abandons calls. All calls and results are recorded in the run's
 * history.
 */
export class Client {
  readonly name: string
  readonly #world: World
  readonly #options: SimClientOptions
  readonly #random: Random
  /** The random generator that decides which reads are sent without a session. */
  readonly #readRandom: Random
  readonly #pending = new Map<number, PendingCall>()
  /** Recently abandoned calls. */
  readonly #abandoned = new Set<number>()
  /** The revisions at which finished calls were committed. */
  readonly #committed = new Map<number, number>()
  #session: string | null = null
  #isOpening = false
  /**
   * Whether a node has rejected a request because the session holds too many unacknowledged results. Cleared by this
   * client's next commit.
   */
  #isFull = false
  readonly #waitingForSession: (() => void)[] = []
  #nextNumber = 1
  #processes = 0
  #oneShotCount = 0
  #target: string
  /**
   * Whether fault injection has ended. From then on, calls are retried until they are answered, and never abandoned.
   */
  #isCalm = false

  constructor(name: string, world: World, options: SimClientOptions, random: Random) {
    this.name = name
    this.#world = world
    this.#options = options
    this.#random = random
    this.#readRandom = random.stream('reads')
    this.#target = random.pick(world.machines).name
  }

  get pendingCount(): number {
    return this.#pending.size
  }

  /** Called when fault injection ends. From then on, the client retries every call until it is answered. */
  calm(): void {
    this.#isCalm = true
  }

  /** Runs up to `lanes` concurrent sequences of calls, until `next` returns null. */
  begin(next: () => WorkloadCall | null): void {
    for (let lane = 0; lane < this.#options.lanes; lane += 1) {
      const process = { name: this.#newProcess() }
      const go = (): void => {
        const call = next()
        if (call === null) return
        this.run(call, process.name, (isKnown) => {
          // A call with an unknown outcome may still be running. The history checkers allow only one call at a time per
          // process, so record later calls under a new process name.
          if (!isKnown) process.name = this.#newProcess()
          this.#later(this.#random.fraction() * this.#options.thinkMs, go)
        })
      }
      this.#later(this.#random.fraction() * this.#options.thinkMs, go)
    }
  }

  /** Makes one call. `ended` is called when its outcome is known, or when the client stops waiting for it. */
  run(call: WorkloadCall, process: string, ended: (isKnown: boolean) => void): void {
    const number = this.#nextNumber++
    const isOneShot = !this.#isCalm && this.#random.chance(this.#options.oneShot)
    const isWriter = canWrite(call.program)
    const isFree = !isWriter && this.#readRandom.chance(0.5)
    this.#pending.set(number, {
      call,
      number,
      process,
      canWrite: isWriter,
      oneShot: isFree ? `r${this.name.slice(1)}` : isOneShot ? `l${this.name.slice(1)}0${++this.#oneShotCount}` : null,
      givesUp: this.#random.chance(this.#options.givesUp),
      copies: 0,
      isRejected: false,
      session: '',
      asks: false,
      attempts: 0,
      turn: 0,
      ended: () => ended(this.#world.history.isKnown(process)),
    })
    this.#world.history.invoke(process, call)
    this.#attempt(number)
  }

  #newProcess(): string {
    this.#processes += 1
    return `${this.name}.${this.#processes}`
  }

  #attempt(number: number): void {
    const open = this.#pending.get(number)
    if (open === undefined) return
    if (open.oneShot === null && this.#session === null) return this.#openSession(() => this.#attempt(number))
    open.turn += 1
    open.attempts += 1
    const { turn } = open
    // Retries must use the session of the first attempt. In a different session, the call could execute twice.
    if (open.session === '') open.session = open.oneShot ?? this.#session ?? ''
    const wanders = open.attempts === 1 && this.#random.chance(this.#options.wanders)
    this.#send(open, wanders ? this.#random.pick(this.#world.machines).name : this.#target)
    if (this.#random.chance(this.#options.twice)) this.#send(open, this.#random.pick(this.#world.machines).name)
    this.#later(this.#options.patienceMs * this.#random.between(0.5, 1.5), () => {
      const still = this.#pending.get(number)
      if (still !== open || open.turn !== turn) return
      if (open.givesUp && !this.#isCalm && open.attempts >= 1) return this.#giveUp(open)
      this.#target = this.#random.pick(this.#world.machines).name
      this.#attempt(number)
    })
  }

  #giveUp(open: PendingCall): void {
    if (open.oneShot === null && this.#random.chance(this.#options.asksOutcome)) {
      this.#world.witness.record('outcome queried')
      open.asks = true
      return this.#attempt(open.number)
    }
    this.#end(open, { type: 'unknown' })
  }

  #send(open: PendingCall, target: string): void {
    const { call, number, oneShot, session } = open
    open.copies += this.#world.network.behavior.duplication > 0 ? 2 : 1
    const kind = open.asks
      ? ({ type: 'outcome', number } as const)
      : ({ type: 'program', text: call.program, parameters: parametersOf(call) } as const)
    const request: Omit<Request, 'deadlineMs' | 'caller'> = {
      session,
      number: oneShot === null ? number : 1,
      acked: oneShot === null ? this.#acked() : 1,
      kind,
    }
    this.#post(
      target,
      request,
      (response) => this.#onResponse(number, session, response),
      () => this.#retryOnAnotherNode(number),
    )
  }

  /** Sends a request to a node over the simulated network, and delivers its response. Either message may be lost. */
  #post(
    target: string,
    request: Omit<Request, 'deadlineMs' | 'caller'>,
    respond: (response: Response) => void,
    rejected: () => void,
  ): void {
    const { network } = this.#world
    const machine = this.#world.machine(target)
    network.send(this.name, target, () =>
      machine.submit(
        // The spread comes last, because V8 is slow to add properties after a leading spread.
        { deadlineMs: 0, caller: this.#world.caller, ...request },
        this.#options.patienceMs * 2,
        (response) => network.send(target, this.name, () => respond(response)),
        () => network.send(target, this.name, rejected),
      ),
    )
  }

  /** Returns the lowest unacknowledged request number. The cluster may discard the results of earlier requests. */
  #acked(): number {
    let lowest = this.#nextNumber
    for (const number of this.#pending.keys()) lowest = Math.min(lowest, number)
    for (const number of this.#abandoned) lowest = Math.min(lowest, number)
    return lowest
  }

  /** Retries the call soon, on another node. */
  #retryOnAnotherNode(number: number): void {
    const open = this.#pending.get(number)
    if (open === undefined) return
    this.#target = this.#random.pick(this.#world.machines).name
    this.#scheduleRetry(open, this.#random.between(5, 50))
  }

  /**
   * Schedules a retry after `delayMs`. This replaces any pending retry, so a duplicated request that fails twice is
   * retried only once.
   */
  #scheduleRetry(open: PendingCall, delayMs: number): void {
    open.turn += 1
    const { turn } = open
    this.#later(delayMs, () => {
      if (this.#pending.get(open.number) === open && open.turn === turn) this.#attempt(open.number)
    })
  }

  #onResponse(number: number, session: string, response: Response): void {
    const open = this.#pending.get(number)
    if (open === undefined) return this.#onLateResponse(number, response)
    if (open.session !== session) return
    switch (response.type) {
      case 'committed':
        if (open.canWrite) this.#committed.set(number, response.revision)
        if (open.canWrite && this.#isFull && number === this.#acked()) {
          this.#world.witness.record('oldest request executed in a full session')
        }
        this.#isFull = false
        if (!open.canWrite) this.#world.witness.record('read confirmed by a round')
        if (isOfKind('reads', open.session)) this.#world.witness.record('read without a session')
        return this.#end(open, { type: 'committed', response })
      case 'redirect':
        if (response.leader !== null && this.#world.hasMachineAt(response.leader.address)) {
          this.#target = this.#world.machineAt(response.leader.address).name
          return this.#scheduleRetry(open, this.#random.between(0, 10))
        }
        return this.#retryOnAnotherNode(number)
      case 'failed':
        return this.#onFailure(open, response)
      case 'aborted':
        if (!open.call.program.includes('abort'))
          throw clientFailure(`${this.name} received an unexpected abort: ${open.call.program}`)
        this.#world.witness.record('program aborted')
        return this.#end(open, { type: 'aborted', response })
      case 'opened':
        throw clientFailure(`${this.name} received ${response.type} in response to a program`)
      default:
        response satisfies never
    }
  }

  #onFailure(open: PendingCall, response: Extract<Response, { type: 'failed' }>): void {
    if (response.message.includes('restore of a backup'))
      this.#world.witness.record('program rejected during a restore')
    if (response.message.includes(' is full: ')) this.#world.witness.record('write rejected because storage is full')
    switch (response.code) {
      // The node rejected this copy of the request, but another copy may have been executed.
      case 'overloaded':
        open.isRejected = true
        if (response.message.includes('too many results')) this.#isFull = true
        // We sent only one copy and the node rejected it, so the call definitely did not run.
        if (open.givesUp && !this.#isCalm && open.copies === 1) {
          this.#world.witness.record('overloaded request abandoned')
          return this.#end(open, { type: 'none', code: response.code })
        }
        return this.#retryOnAnotherNode(open.number)
      case 'timeout':
      case 'unreachable':
      case 'closed':
        return this.#retryOnAnotherNode(open.number)
      case 'session_expired':
        this.#world.witness.record('session expired')
        if (open.session === this.#session) this.#session = null
        return this.#end(open, { type: 'unknown' })
      case 'cancelled':
        if (!open.asks)
          throw clientFailure(`${this.name} received cancelled for ${open.number} without querying its outcome`)
        return this.#end(open, { type: 'none', code: response.code })
      case 'settled':
        throw clientFailure(`${this.name} received settled for ${open.number}, which is still pending`)
      case 'internal':
        // If the node's parser thread died, the request was not executed, so retry it.
        if (response.message.includes('parser')) return this.#retryOnAnotherNode(open.number)
        throw clientFailure(`${this.name} received ${response.code}: ${response.message}`)
      case 'protocol_error':
        throw clientFailure(`${this.name} received ${response.code}: ${response.message}`)
      default:
        if (!MAY_FAIL.includes(open.call.workload) && response.code !== 'limit_exceeded') {
          throw clientFailure(
            `${this.name} received ${response.code} for a program that cannot fail that way: ${response.message}`,
          )
        }
        // The error comes from the program, not from the cluster. Do not retry, because the program would fail in the
        // same way.
        return this.#end(open, { type: 'none', code: response.code })
    }
  }

  /** Handles a late response to a call that has already finished. Checks that the call was not executed twice. */
  #onLateResponse(number: number, response: Response): void {
    if (response.type === 'failed' && response.code === 'settled')
      this.#world.witness.record('settled request rejected')
    const revision = this.#committed.get(number)
    if (revision === undefined || response.type !== 'committed') return
    this.#world.witness.record('duplicate request answered from its record')
    if (response.revision !== revision) {
      throw clientFailure(
        `${this.name} was told that ${number} was committed at ${revision}, then at ${response.revision}`,
      )
    }
  }

  #end(
    open: PendingCall,
    how:
      | { readonly type: 'committed'; readonly response: Extract<Response, { type: 'committed' }> }
      | { readonly type: 'aborted'; readonly response: Extract<Response, { type: 'aborted' }> }
      | { readonly type: 'none'; readonly code: string }
      | { readonly type: 'unknown' },
  ): void {
    this.#pending.delete(open.number)
    const { history } = this.#world
    if (how.type === 'committed' && open.canWrite && open.isRejected) {
      this.#world.witness.record('overloaded request executed later')
    }
    if (how.type === 'committed') history.ok(open.process, open.call, how.response)
    if (how.type === 'aborted') history.aborted(open.process, how.response)
    if (how.type === 'none') history.fail(open.process, how.code)
    if (how.type === 'unknown') {
      this.#abandon(open.number)
      history.abandon(
        open.process,
        scopedSession(open.session, this.#world.caller),
        open.oneShot === null ? open.number : 1,
      )
    }
    open.ended()
  }

  /**
   * Gives up on a request, but delays acknowledging it. An acknowledgement lets the cluster discard the result, and the
   * simulator still needs that result to determine whether the request ran.
   */
  #abandon(number: number): void {
    this.#abandoned.add(number)
    this.#later(ABANDONED_ACK_DELAY_MS, () => this.#abandoned.delete(number))
  }

  #openSession(then: () => void): void {
    this.#waitingForSession.push(then)
    if (this.#isOpening) return
    this.#isOpening = true
    let turn = 0
    const attempt = (): void => {
      if (!this.#isOpening) return
      turn += 1
      const mine = turn
      // Schedules at most one retry per attempt, even if the network delivers the response twice.
      const again = (): void => {
        if (mine !== turn) return
        turn += 1
        this.#later(this.#random.between(5, 50), attempt)
      }
      const number = this.#nextNumber
      this.#post(
        this.#target,
        { session: '', number, acked: number, kind: { type: 'open' } },
        (response) => {
          if (!this.#isOpening) return
          if (response.type === 'opened') return this.#onSessionOpened(`s${response.session}`)
          if (
            response.type === 'redirect' &&
            response.leader !== null &&
            this.#world.hasMachineAt(response.leader.address)
          ) {
            this.#target = this.#world.machineAt(response.leader.address).name
          } else this.#target = this.#random.pick(this.#world.machines).name
          again()
        },
        () => {
          this.#target = this.#random.pick(this.#world.machines).name
          again()
        },
      )
      this.#later(this.#options.patienceMs, () => {
        if (mine !== turn || !this.#isOpening) return
        this.#target = this.#random.pick(this.#world.machines).name
        attempt()
      })
    }
    attempt()
  }

  #onSessionOpened(session: string): void {
    this.#isOpening = false
    this.#session = session
    for (const then of this.#waitingForSession.splice(0)) then()
  }

  #later(delayMs: number, run: () => void): void {
    this.#world.schedule.after(delayMs, run)
  }
}

function clientFailure(what: string): Failure {
  return new Failure('client', what)
}

const ABANDONED_ACK_DELAY_MS = 500

/** Workloads whose programs may fail. */
const MAY_FAIL: readonly string[] = ['random', 'large']

function parametersOf(call: WorkloadCall): ReadonlyMap<string, Value> {
  return new Map(
    Object.entries(call.parameters).map(([name, value]) => [name, typeof value === 'number' ? BigInt(value) : value]),
  )
}
