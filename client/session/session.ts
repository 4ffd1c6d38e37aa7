import { calledName } from '../../lang/module/names.ts'
import type { Failed, Membership, Redirect, Response } from '../../proto/gen/decree/v1/store.ts'
import { DRY_RUN_PREFIX } from '../../proto/wire/modules.ts'
import { checkTimeout } from '../arguments.ts'
import { copyError, DecreeError, type ErrorCode, errorCode } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { Backoff } from './backoff.ts'
import {
  type CallOptions,
  type CallStart,
  type Conclusion,
  checkStart,
  convertFailure,
  failureOf,
  GREETING,
  isRetryableRejection,
  isUpkeep,
  type Operation,
  outcomeOf,
  type ProgramResult,
  programBytes,
  SessionCall,
  timeoutOf,
  tooLargeForProxy,
} from './call.ts'
import { createCallMonitor, hasRecentResponse, isSilent } from './call-monitor.ts'
import { Calls } from './calls.ts'
import { onAbort } from './cancellation.ts'
import type { Dial, Ending } from './channel.ts'
import { ClusterSession, isOpening } from './cluster-session.ts'
import { isTooLate, queueTimeoutError } from './flow.ts'
import type { KnownClusters } from './known-clusters.ts'
import { Life } from './life.ts'
import { Routes } from './routes.ts'
import type { ServerListener } from './server-listener.ts'
import { StoredCalls } from './stored-calls.ts'
import type { Stream, StreamOwner } from './stream.ts'
import { needsOutcomeQuery, type RequestName, UnknownOutcomes } from './unknown-outcomes.ts'
import { Window } from './window.ts'

/** Back off after this many redirects in a row, because the cluster probably has no leader yet. */
const IMMEDIATE_REDIRECTS_MAX = 2

/**
 * A client's connection to the cluster. It finds the leader and assigns each call a sequence number. A call is retried
 * under that number until it completes or its deadline passes. Server-side sessions (`ClusterSession`) are opened on
 * demand. Sequence numbers keep increasing from one server-side session to the next.
 *
 * Constructor parameters:
 * - `onConnect` is called when a server accepts a stream, or with an error when a server turns out to be incompatible.
 * - `note` receives diagnostic messages about redirects and broken streams.
 * - `dial` creates the channels to servers.
 * - If `willWrite` is true, a server-side session is opened immediately.
 * - `onServer` is notified when servers are found or lost.
 * - `clusters` is what earlier sessions of the same connection have learned.
 */
export class Session implements StreamOwner {
  readonly routes: Routes
  readonly #onConnect: (error?: DecreeError) => void
  readonly #note: (what: string) => void
  readonly #calls = new Calls()
  readonly #window = new Window(() => this.routes.isLeaderKnown)
  readonly #backoff = new Backoff(
    (call) => this.#sendAgain(call),
    () => !this.routes.isLeaderKnown,
  )
  readonly #monitor: ReturnType<typeof createCallMonitor>
  readonly #unknown = new UnknownOutcomes()
  readonly #stored = new StoredCalls((program, mayWrite, options) => this.#execute(program, mayWrite, options))
  readonly #cluster = new ClusterSession(
    (start) => this.#startInternalCall(start),
    (call, error) => this.#fail(call, error),
  )
  readonly #onServer: ServerListener | undefined
  readonly #timeMs: () => number
  /** If true, the session closes as soon as its last pending call finishes. */
  #isRetired = false
  /** The life of the connection. After a token change, several sessions share it. */
  life = new Life()
  /** Whether this session's streams are closed. A retired session closes before its connection does. */
  isClosed = false

  constructor(
    addresses: readonly string[],
    onConnect: (error?: DecreeError) => void,
    note: (what: string) => void = () => {},
    dial: Dial,
    willWrite = false,
    onServer?: ServerListener,
    clusters?: KnownClusters,
  ) {
    this.#onConnect = onConnect
    this.#onServer = onServer
    this.#timeMs = dial.timeMs ?? Date.now
    this.#note = note
    this.routes = new Routes(addresses, dial, this, clusters)
    this.#monitor = createCallMonitor(
      this.#calls,
      this.routes,
      (call) => this.#timedOut(call),
      (call, stream) => this.#send(call, stream),
    )
    if (willWrite) this.#cluster.open()
    else this.#startInternalCall(GREETING)
  }

  /** Runs a program. Rejects with a `DecreeError` on failure. If the program aborts, the promise still resolves. */
  execute(program: Operation, mayWrite: boolean, options: CallOptions = {}): Promise<ProgramResult> {
    if ('$case' in program) return this.#execute(program, mayWrite, options)
    if (program.text.startsWith(DRY_RUN_PREFIX)) return this.#execute(program, false, options)
    const name = calledName(program.text)
    return name === undefined ? this.#execute(program, mayWrite, options) : this.#stored.execute(name, program, options)
  }

  #execute(program: Operation, mayWrite: boolean, options: CallOptions): Promise<ProgramResult> {
    return new Promise((resolve, reject) => {
      const kind = '$case' in program ? program : ({ $case: 'program', value: program } as const)
      // The cast is safe, because running a program always yields a `ProgramResult`. The other result types occur only
      // for outcome queries.
      const end = resolve as CallStart['resolve']
      this.#begin({ kind, bytes: programBytes(program), mayWrite, resolve: end, reject }, options)
    })
  }

  /**
   * Queries the outcome of an earlier request, which may have come from any client. If the request has not been
   * executed yet, the query guarantees that it never will be. Rejects with a `DecreeError` if the outcome cannot be
   * determined or is no longer retained.
   */
  outcome(request: RequestName, options: CallOptions = {}): Promise<Conclusion> {
    const known = this.isClosed ? undefined : this.trackedOutcome(request, options)
    if (known !== undefined) return known
    const { session, number } = request
    return new Promise((resolve, reject) => {
      const kind = { $case: 'outcome', value: { number } } as const
      this.#begin({ kind, bytes: 32, mayWrite: false, session, resolve, reject }, options)
    })
  }

  /**
   * Returns the outcome of a request that this client abandoned, or undefined if we are not tracking the request. Works
   * even after `close`.
   */
  trackedOutcome({ session, number }: RequestName, options: CallOptions = {}): Promise<Conclusion> | undefined {
    return this.#unknown.find(`${session}/${number}`, options)
  }

  /** Closes the session once its pending calls have finished. No new calls may be started. */
  retire(): void {
    this.#isRetired = true
    if (this.#calls.size === 0) this.close()
  }

  /**
   * Fails the pending calls with `closed`, except those that are needed to release locks. Resolves with whether the
   * cluster has confirmed that none of the failed writes can still run. Only `Life` calls this method.
   */
  async cancelWrites(): Promise<boolean> {
    const inDoubt: RequestName[] = []
    // Fail the queued calls first, because they would take the places of the calls in flight.
    for (const call of [...this.#calls].reverse()) {
      const { session, number } = call
      const isKept = isNeededForLocks(call)
      // A write that was abandoned earlier has been replaced by a query with the same number.
      const mayRun = isKept ? this.#unknown.open.has(call) : outcomeOf(call) === 'unknown'
      if (mayRun && session !== undefined) inDoubt.push({ session, number })
      if (!isKept) this.#fail(call, failureOf(call, 'closed', 'the connection was closed'))
    }
    // A write can wait on the leader while a release passes it. An outcome query cancels such a write.
    const queries = inDoubt.reverse().map((request) => this.outcome(request, { timeoutMs: LIMITS.closeBacklogMsMax }))
    return (await Promise.allSettled(queries)).every(({ status }) => status === 'fulfilled')
  }

  /** Fails every pending call with `closed` and closes every stream. Idempotent. */
  close(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.#monitor.close()
    for (const call of this.#calls) this.#fail(call, failureOf(call, 'closed', 'the connection was closed'))
    this.#backoff.close()
    this.routes.close()
  }

  acked(session: number): number {
    // Keep the results of the calls that `cancelWrites` has failed, so that their outcomes can be looked up.
    if (!this.life.isServing) return 0
    // An outcome query can name another client's session. Never acknowledge results in such a session, because that
    // client may still need them.
    return session === 0 || this.#cluster.ids.has(session) ? this.#calls.settledBelow : 0
  }

  onAccepted({ address }: Stream): void {
    this.#onServer?.({ status: 'found', address })
    this.#onConnect()
    // Connect to all servers now, so that a later redirect or failover need not wait for a connection.
    for (const { channel } of this.routes.all) channel.connect?.()
  }

  responded(stream: Stream, response: Response): void {
    const call = this.#calls.get(response.number)
    const { kind } = response
    // Renewals do not count as progress, because they overtake other requests.
    if (!this.life.isServing && kind?.$case !== 'redirect' && (call === undefined || !isUpkeep(call)))
      this.life.recordProgress()
    if (call === undefined) {
      // No call is waiting for this response, but it may be the reply to a probe of the preferred server. If that
      // server has recovered, switch back to it.
      if (kind?.$case === 'committed' && this.#monitor.isBack(stream, response.number)) this.#onLeaderResponse(stream)
      return
    }
    call.stopWaitingOn(stream)
    switch (kind?.$case) {
      case 'committed':
      case 'aborted':
        this.#onLeaderResponse(stream, call)
        this.#window.responded(call)
        this.#removeCall(call)
        call.resolve(kind)
        break
      case 'opened':
        this.#opened(call, stream, kind.value.session)
        break
      case 'failed':
        this.#failed(call, stream, kind.value)
        break
      case 'redirect':
        this.#redirected(call, stream, kind.value)
        break
      case undefined:
        this.#fail(call, failureOf(call, 'protocol_error', `${stream.address} sent a response of an unknown type`))
        break
      default:
        kind satisfies never
    }
  }

  onMembers(stream: Stream, members: Membership): void {
    this.routes.updateMembers(stream, members)
  }

  onStreamError(stream: Stream, { error, fatal, arrived }: Ending, oversized?: number): void {
    this.#note(error.message)
    if (!this.#isRetired) this.#onServer?.({ status: 'lost', address: stream.address, error })
    this.routes.lost(stream)
    for (const call of this.#calls) {
      if (!call.stopWaitingOn(stream)) continue
      if (!arrived) call.forgetCopy()
      // Give up once every server has rejected the call at least once. Do not wait for pending retries, because with
      // slow servers there might always be one in flight.
      const isRejected = fatal && call.recordRejection(stream, this.routes.all)
      // Keep waiting if the request is still in flight to another server.
      if (call.isInFlight && !isRejected) continue
      if (fatal) this.#fail(call, failureOf(call, error.code, error.message, error))
      else if (call.number === oversized) this.#fail(call, tooLargeForProxy(call, error))
      else this.#sendLater(call)
    }
    if (fatal) this.#onConnect(error)
  }

  /** Starts a call, or throws if that is not possible. Callers turn the exception into a rejected promise. */
  #begin(start: CallStart, { timeoutMs = LIMITS.timeoutMs, signal }: CallOptions): void {
    checkTimeout(timeoutMs)
    if (this.isClosed || (!this.life.isServing && !isNeededForLocks(start)))
      throw new DecreeError('closed', 'the connection is closed')
    checkStart(start.bytes, signal)
    if (start.mayWrite) this.#cluster.abandonIfOld(this.#timeMs(), this.#calls)
    const cancel = () => this.#fail(call, failureOf(call, 'cancelled', 'the call was cancelled', signal?.reason))
    const release = signal === undefined ? undefined : onAbort(signal, cancel)
    const call = new SessionCall(start, timeoutMs, release)
    this.#monitor.begin(call.deadlineMs)
    const { leader } = this.routes
    if (!this.#cluster.mustWait(call) && this.#window.tryAdmit(call)) return this.#send(call, leader)
    this.#calls.addUnsent(call)
    this.#enqueue(call)
  }

  /** Starts an internal call without a deadline. */
  #startInternalCall(start: CallStart): SessionCall {
    const call = new SessionCall(start, Number.POSITIVE_INFINITY)
    this.#monitor.begin(call.deadlineMs)
    this.#send(call, this.routes.leader)
    return call
  }

  #opened(call: SessionCall, stream: Stream, session: number): void {
    if (!isOpening(call) || session < 1) {
      return this.#fail(
        call,
        failureOf(call, 'protocol_error', `the server opened session ${session} without a request`),
      )
    }
    for (const waiting of this.#cluster.opened(session, this.#timeMs())) this.#window.enqueue(waiting)
    this.#onLeaderResponse(stream, call)
    this.#removeCall(call)
  }

  /** Sends queued calls until the in-flight limit is reached. Also fails any queued call that has run out of time. */
  #pump(): void {
    if (this.isClosed || this.#window.isEmpty) return
    for (let call = this.#window.next(); call !== undefined; call = this.#window.next()) {
      this.#send(call, this.routes.leader)
    }
    for (const call of this.#window.takeLate()) this.#fail(call, queueTimeoutError(call, this.#window.responseMs))
  }

  #send(call: SessionCall, stream: Stream): void {
    if (this.#cluster.mustWait(call)) return this.#awaitSession(call)
    if (this.#cluster.id !== 0) call.session ??= this.#cluster.id
    this.#calls.assignNumber(call)
    const now = performance.now()
    if (!call.isInFlight) call.sentAtMs = now
    call.attemptsInDoubt++
    if (!call.askedOn.includes(stream)) call.askedOn.push(stream)
    const leftMs = Math.max(1, Math.ceil(call.deadlineMs - now))
    const timeoutMs = isOpening(call) ? LIMITS.timeoutMs : Math.min(leftMs, LIMITS.serverTimeoutMsMax)
    const request = { number: call.number, timeoutMs, kind: call.kind }
    stream.send({ session: call.session ?? 0, request, bytes: call.bytes })
  }

  /** Resends a call. Returns false if the call has settled or is too close to its deadline. */
  #sendAgain(call: SessionCall): boolean {
    if (!this.#calls.has(call)) return false
    const isLate = isTooLate(call)
    if (!isLate) this.#send(call, this.routes.leader)
    else if (this.#window.remove(call)) this.#pump()
    return !isLate
  }

  /** Sends the call to the presumed leader after a short backoff. */
  #sendLater(call: SessionCall): void {
    if (this.isClosed) return
    call.tries++
    this.#releaseNumber(call)
    this.#backoff.add(call)
  }

  /**
   * Retries the call after the delay that the server requested. Fails the call immediately if it is known to have had
   * no effect and the retry would miss the deadline.
   */
  #sendAfter(call: SessionCall, code: ErrorCode, { message, retryAfterMs }: Failed): void {
    this.#window.overloaded(call)
    const leftMs = call.deadlineMs - performance.now() - LIMITS.lastSendMs
    if (leftMs < retryAfterMs && outcomeOf(call) === 'none') {
      return this.#fail(call, copyError(failureOf(call, code, message), { retryAfterMs }))
    }
    call.tries++
    this.#releaseNumber(call)
    // Free the call's in-flight slot, so that other calls can be sent during the retry delay.
    const isAdmitted = this.#window.remove(call)
    this.#backoff.addWithDelay(call, retryAfterMs, Math.max(retryAfterMs, leftMs), () => {
      if (isAdmitted && this.#calls.has(call)) this.#enqueue(call)
      else this.#sendAgain(call)
    })
    this.#pump()
  }

  #timedOut(call: SessionCall): void {
    // If the leader is answering other calls, take the timeout as a sign of overload. Otherwise the leader is down or
    // unreachable, and sending fewer calls would not help.
    if (call.isAdmitted && this.routes.isLeaderKnown && hasRecentResponse(call, performance.now()))
      this.#window.overloaded(call)
    this.#fail(call, timeoutOf(call, this.routes.all))
  }

  #enqueue(call: SessionCall): void {
    this.#releaseNumber(call)
    if (this.#cluster.mustWait(call)) this.#awaitSession(call)
    else this.#window.enqueue(call)
    this.#pump()
  }

  #awaitSession(call: SessionCall): void {
    this.#releaseNumber(call)
    this.#window.remove(call)
    this.#cluster.wait(call)
  }

  /**
   * Releases the sequence number of a call that cannot be sent yet. Results are acknowledged in order, so holding on to
   * the number would force the cluster to retain all later results.
   *
   * Does nothing if the cluster might have a result stored under that number.
   */
  #releaseNumber(call: SessionCall): void {
    if (call.isInFlight || this.#unknown.open.has(call)) return
    if (call.mayWrite && outcomeOf(call) === 'unknown') return
    // None of the earlier attempts wrote anything, so it is safe to forget them.
    call.attemptsInDoubt = 0
    this.#calls.wait(call)
  }

  #redirected(call: SessionCall, stream: Stream, { address, proposed }: Redirect): void {
    // If the server did not propose the request in a decree, this attempt cannot take effect.
    if (!proposed) call.forgetCopy()
    const known = this.routes.find(address)
    if (known?.isUnreachable === true && stream.requestForwarding()) return this.#send(call, stream)
    if (address === '' || address === stream.address || known?.isBroken) {
      this.routes.failOverFrom(stream)
      if (!call.isInFlight) this.#sendLater(call)
      return
    }
    const leader = this.#follow(address, `${stream.address} reports that ${address} is the leader`)
    if (call.askedOn.includes(leader)) return
    if (call.tries++ < IMMEDIATE_REDIRECTS_MAX) this.#send(call, leader)
    else if (!call.isInFlight) this.#sendLater(call)
  }

  /**
   * Updates the routing after a successful response. Such a response proves that the server either is the leader or can
   * forward requests to the leader. `call` is undefined if the call had already finished.
   */
  #onLeaderResponse(stream: Stream, call?: SessionCall): void {
    this.#backoff.succeeded()
    // Measure latency only on first attempts. A retry can be misleadingly fast, because the server may just return a
    // recorded result.
    if (call?.tries === 0) stream.waitMs.add(stream.heardAtMs - call.sentAtMs)
    const { isLeaderKnown, leader, home } = this.routes
    // Switch to the server that responded, unless we are already using the preferred server, `home`. The preferred
    // server is usually the nearest one, and it forwards our calls to the leader anyway.
    if (!isLeaderKnown || (leader !== stream && leader !== home)) this.#follow(stream.address, undefined, call)
  }

  /**
   * Makes the server at `address` the presumed leader. If the leader has changed, immediately resends the calls that
   * are backing off or stuck on an unresponsive server. `finished` is a call that the new leader has already answered.
   */
  #follow(address: string, note?: string, finished?: SessionCall): Stream {
    const before = this.routes.isLeaderKnown ? this.routes.leader : undefined
    const leader = this.routes.follow(address)
    if (leader === before) return leader
    if (note !== undefined) this.#note(note)
    this.#backoff.wakeAll()
    const now = performance.now()
    for (const call of this.#calls) {
      if (call === finished) continue
      if (call.isInFlight && !call.askedOn.includes(leader) && isSilent(call, now)) this.#send(call, leader)
    }
    return leader
  }

  #failed(call: SessionCall, stream: Stream, failed: Failed): void {
    const code = errorCode(failed.code)
    if (code === 'session_expired') return this.#expired(call, failed)
    if (!failed.unknown) call.forgetCopy()
    if (isRetryableRejection(call, code, failed) || (code === 'timeout' && isOpening(call))) {
      if (code === 'closed') this.routes.failOverFrom(stream)
      if (call.isInFlight) return
      return failed.retryAfterMs > 0 ? this.#sendAfter(call, code, failed) : this.#sendLater(call)
    }
    const { error, isRecord } = convertFailure(call, code, failed)
    if (!isRecord || call.kind.$case !== 'outcome') return this.#fail(call, error)
    this.#removeCall(call)
    // For an outcome query, `cancelled` means that the original request will never be executed.
    call.resolve(error.code === 'cancelled' ? { $case: 'not_executed' } : { $case: 'failed', error })
  }

  /**
   * Handles `session_expired`, which means that the server did not know the session and did not execute this attempt.
   */
  #expired(call: SessionCall, { message, unknown }: Failed): void {
    if (call.session === this.#cluster.id) this.#cluster.id = 0
    // A server on a distributed database retires sessions, and then knows that no copy of the request can ever run.
    if (!unknown) {
      call.askedOn.length = 0
      call.attemptsInDoubt = 0
    }
    call.forgetCopy()
    if (outcomeOf(call) === 'unknown') return this.#fail(call, failureOf(call, 'session_expired', message))
    call.session = undefined
    if (call.isInFlight || this.#backoff.has(call)) return
    this.#enqueue(call)
  }

  #fail(call: SessionCall, error: DecreeError): void {
    if (!this.#calls.has(call)) return
    if (needsOutcomeQuery(call, error) && !this.isClosed) this.#startOutcomeQuery(call)
    else this.#removeCall(call)
    call.reject(error)
  }

  /**
   * Asks the cluster whether an abandoned call took effect.
   *
   * The cluster may discard the result as soon as we acknowledge the call's sequence number. The query therefore reuses
   * that number, which delays the acknowledgement until we have the answer.
   */
  #startOutcomeQuery(call: SessionCall): void {
    const question = this.#unknown.createQuery(call)
    this.#detach(call)
    this.#calls.replace(call, question)
    this.#sendLater(question)
    this.#pump()
    const [oldest] = this.#unknown.open
    if (oldest === undefined || this.#unknown.open.size <= LIMITS.unknownOutcomesMax) return
    this.#fail(oldest, failureOf(oldest, 'overloaded', 'too many calls have an unknown outcome'))
  }

  /** Stops tracking a finished call, and sends any queued calls that now fit within the in-flight limit. */
  #removeCall(call: SessionCall): void {
    if (!this.#calls.delete(call)) return
    this.#unknown.open.delete(call)
    this.#detach(call)
    this.#pump()
    // A closing session must stay open for its outcome queries.
    if (this.#isRetired && this.life.isServing && this.#calls.size === 0) this.close()
  }

  /** Frees the call's in-flight slot, removes the call from all queues and detaches its abort listener. */
  #detach(call: SessionCall): void {
    this.#window.remove(call)
    this.#cluster.remove(call)
    this.#backoff.remove(call)
    call.release?.()
  }
}

/** Whether a closing session still makes the call. An outcome query finds the queue entry of a lock call that failed. */
function isNeededForLocks(call: CallStart): boolean {
  return call.kind.$case === 'open' || call.kind.$case === 'outcome' || isUpkeep(call)
}
