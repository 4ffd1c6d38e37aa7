import { randomBytes } from 'node:crypto'
import { type ParseOutcome, ProgramCache } from '../../lang/index.ts'
import type {
  ChangeMembersResponse,
  CompactResponse,
  HandOffResponse,
  LoadStatus,
  ModulesResponse,
  RestoreRequest,
  RestoreResponse,
  TokensResponse,
} from '../../proto/gen/decree/v1/store.ts'
import type { ModuleRequest } from '../../proto/wire/modules.ts'
import {
  type Caller,
  type Gatekeeper,
  type Holder,
  isValid,
  type Tokens,
  UNRESTRICTED_HOLDER,
} from '../access/index.ts'
import {
  type AdminHandler,
  type ApiHandler,
  CallTimes,
  modulesResponse,
  type NodeStatus,
  restoreResponse,
  tokensResponse,
} from '../api/index.ts'
import type { CompleteRestore } from '../codec/lineage.ts'
import { decodeNodeId } from '../codec/records.ts'
import {
  type AuditedWrite,
  CallerLoads,
  Compiler,
  DEFAULT_EXECUTOR_OPTIONS,
  type HeldResponse,
  isRead,
  overloadedFailure,
  PARSER_EXITED,
  Preparation,
  ProgramMonitor,
  QueueCapacity,
  type RedactedFailure,
  type Request,
  type Respond,
  Rest,
  requestBytes,
  StoredPrograms,
  type TokenRequest,
  WarmPrograms,
  type Work,
  withScopedSession,
  ZoneRules,
} from '../exec/shared.ts'
import { Parser } from '../parser/index.ts'
import { memoryOf } from '../runtime/process-memory.ts'
import { VERSION } from '../shared/version.ts'
import { modulesTask, readLatestRestore, readTokens, restoreTask, tokensTask } from './administration.ts'
import { readBackup } from './backup.ts'
import type { BatchResult } from './batch.ts'
import { changeReader } from './change-reader.ts'
import { Connector, type ConnectorOptions } from './connector.ts'
import { type Lane, type LaneHost, openLane } from './lane.ts'
import type { OrderedConnection } from './ordering.ts'
import { type Sweeper, sweeper } from './sweeper.ts'
import { type PostgresWatches, postgresWatches } from './watches.ts'

export interface EngineOptions extends ConnectorOptions {
  /** The `host:port` reported in the status; empty if there is none. */
  readonly address?: string
  /** Receives internal errors and non-retryable database errors. */
  readonly onError?: (error: unknown) => void
  /** Logs failure details that were redacted from the response to the caller. */
  readonly logRedacted?: (failure: RedactedFailure) => void
  /** Logs failing programs, overload, and problems with the callers' credentials. */
  readonly logWarning?: (fields: object, message: string) => void
  readonly audit?: ((write: AuditedWrite) => void) | undefined
  /** Returns `auditLostMs` for the status. */
  readonly auditLostMs?: () => number | undefined
  /** For tests: maximum number of requests in a batch. */
  readonly batchMax?: number
}

const NO_MEMBERS = 'this server keeps its data in PostgreSQL and has no members.'

/** How often deadlines are checked, in ms. */
const TICK_MS = 20

/**
 * Executes requests against an SQL database instead of a Paxos cluster. The engine is stateless, so any number of
 * engines can share the same data. See `Connector` for the supported databases.
 */
export class PostgresEngine implements ApiHandler, AdminHandler, Gatekeeper {
  readonly watches: PostgresWatches
  readonly callers = new CallerLoads({
    tokens: () => this.#tokens,
    warn: (fields, message) => this.#options.logWarning?.(fields, message),
    nowMs: () => this.nowMs(),
    wallClockMs: () => Date.now(),
  })
  /** A random id that identifies this engine in its status. */
  readonly id = decodeNodeId(randomBytes(8).toString('hex'))
  /** The store's latest restore as last read from the database. */
  latestRestore: CompleteRestore | undefined
  readonly #options: EngineOptions
  readonly #connector: Connector
  readonly #capacity: QueueCapacity
  readonly #preparation: Preparation
  readonly #parser: Parser
  readonly #warm: WarmPrograms
  readonly #writes: Lane
  readonly #reads: Lane
  readonly #sweeper: Sweeper
  readonly #calls = new CallTimes((response, _ms, request) => this.callers.responded(request, response))
  readonly #monitor: ProgramMonitor
  readonly #zoneRules = new ZoneRules(process.versions.tz, (warning) => this.#options.warn?.(warning))
  readonly #timer: NodeJS.Timeout
  /** The access tokens as last read from the database. */
  #tokens: Tokens | null
  #revision = 0
  #isStopping = false
  #stopped: Promise<void> | null = null

  /**
   * Connects, and creates the tables if they are missing. Throws a `PostgresRejection` if the database cannot be used.
   */
  static async open(options: EngineOptions): Promise<PostgresEngine> {
    const connector = await Connector.at(options)
    const connection = await connector.open()
    // Sample the database's transaction status twice. To start a watch at a write's revision, we need two samples that
    // predate the write (see `Horizons.knownAt`).
    for (let count = 0; count < 2; count += 1) await connection.ordering.sampleHorizon()
    const restore = await readLatestRestore(connection)
    const engine = new PostgresEngine(options, connector, connection, await readTokens(connection))
    engine.latestRestore = restore
    return engine
  }

  private constructor(
    options: EngineOptions,
    connector: Connector,
    connection: OrderedConnection,
    tokens: Tokens | null,
  ) {
    const onError = (error: unknown) => options.onError?.(error)
    this.#options = options
    this.#connector = connector
    this.#tokens = tokens
    const { queueMax, queueBytesMax, programCacheBytes, storedCacheBytes } = DEFAULT_EXECUTOR_OPTIONS
    this.#capacity = new QueueCapacity(queueMax, queueBytesMax)
    this.#parser = new Parser(onError)
    this.#warm = new WarmPrograms(new Compiler(new ProgramCache(0)), storedCacheBytes)
    const compiler = new Compiler(new ProgramCache(programCacheBytes), this.#warm)
    this.#monitor = new ProgramMonitor(options.logWarning, () => this.nowMs())
    this.#preparation = new Preparation(compiler, this.#capacity, {
      failures: this.#monitor.failures,
      warm: this.#warm,
      respond: (respond, response) => this.#respond({ respond, response }),
      reject: (respond) => this.#rejectOverloaded(respond),
      parse: (job) => this.#parser.parse(job, (outcome) => this.#onParsed(outcome)),
    })
    const host: LaneHost = {
      monitor: this.#monitor,
      connector,
      stored: new StoredPrograms(compiler, storedCacheBytes),
      audit: options.audit,
      logRedacted: (failure) => options.logRedacted?.(failure),
      capacity: this.#capacity,
      rest: new Rest(),
      observer: this.callers,
      respond: (response) => this.#respond(response),
      committed: (done) => this.#onCommitted(done),
      onNeedsWrite: (works) => {
        for (const work of works) {
          this.#capacity.reserve(work.request.session, requestBytes(work.request))
          this.#writes.push(work)
        }
      },
      onError,
    }
    this.#writes = openLane(host, true, connection, options.batchMax)
    this.#reads = openLane(host, false, null, options.batchMax)
    // The two connections can report in any order.
    const onRestore = (restore: CompleteRestore | undefined): void => {
      if (restore && restore.revision > (this.latestRestore?.revision ?? 0)) this.latestRestore = restore
    }
    this.watches = postgresWatches(connector, changeReader(connector, onRestore))
    this.#sweeper = sweeper(connector, this.#writes, this.#warm, (tokens, restore) => {
      this.#tokens = tokens
      onRestore(restore)
    })
    this.#timer = setInterval(() => this.#tick(), TICK_MS)
  }

  get stopping(): boolean {
    return this.#isStopping
  }

  get cluster(): string {
    return this.#connector.store
  }

  get isCold(): boolean {
    return this.#warm.isCold
  }

  get gatekeeper(): Gatekeeper {
    return this
  }

  nowMs(): number {
    return performance.now()
  }

  submit(submitted: Request, response: Respond): void {
    const request = withScopedSession(submitted)
    const { kind } = request
    const respond = kind.type === 'program' && kind.text === '' ? this.#withSubmissionRevision(response) : response
    const work = this.#preparation.prepare(request, this.#calls.submitted(request, respond))
    if (work !== null) this.#accept(work)
  }

  /** Omits the costs per program, because one call can run several times while its keys are fetched. */
  load(): LoadStatus {
    return { ...this.#calls.summary, ...this.#monitor.status(this.nowMs()), ...this.callers.status, programs: [] }
  }

  get failureTotals(): ReadonlyMap<string, number> {
    return this.#monitor.failures.totals
  }

  async transfer(): Promise<HandOffResponse> {
    return { leader: '', why: NO_MEMBERS }
  }

  async compact(): Promise<CompactResponse> {
    return { bytesBefore: 0, bytesAfter: 0, why: 'the data is in PostgreSQL, which has its own command VACUUM' }
  }

  changeMembers(): ChangeMembersResponse {
    return { leader: '', why: NO_MEMBERS, temporary: false }
  }

  changeTokens(request: TokenRequest, caller: Caller): Promise<TokensResponse> {
    return new Promise((resolve) => {
      const respond: Respond = (response) => resolve(tokensResponse('', response))
      this.#writes.do(tokensTask(request, caller, respond))
    })
  }

  manageModules(request: ModuleRequest, caller?: Caller): Promise<ModulesResponse> {
    return new Promise((resolve) => {
      const respond: Respond = (response) => resolve(modulesResponse('', response))
      this.#writes.do(modulesTask(request, caller, respond, this.#warm))
    })
  }

  /** Restores a chunk of a backup, or undoes a restore. */
  restore(request: RestoreRequest): Promise<RestoreResponse> {
    return new Promise((resolve) => {
      const respond: Respond = (response) => resolve({ leader: '', ...restoreResponse(response) })
      this.#writes.do(restoreTask(request, respond))
    })
  }

  backup(): AsyncGenerator<Uint8Array> {
    return readBackup(this.#connector)
  }

  /** Reported in the metrics. This engine has no slots, so it never lags. */
  readonly lagSlots = 0

  authenticate(caller: Caller): Holder | null {
    if (this.#tokens === null) return UNRESTRICTED_HOLDER
    const token = this.#tokens.of(caller)
    return token !== undefined && isValid(token, Date.now) ? token : null
  }

  /**
   * This engine has no leader, but returns a non-null placeholder. If it returned null, callers would assume that the
   * node was disconnected from its cluster.
   */
  get leader(): object {
    return this.#connector
  }

  async status(): Promise<NodeStatus> {
    const { address = '' } = this.#options
    const { id } = this
    const { entries = 0, sessions = 0, bytes = 0 } = (await this.#sweeper.usage()) ?? {}
    // Report a single-node cluster, which is how the engine appears to clients.
    return {
      version: VERSION,
      ...this.#zoneRules.status,
      auditLostMs: this.#options.auditLostMs?.(),
      id,
      address,
      role: 'leader',
      leader: id,
      ballot: 0,
      applied: 0,
      complete: 0,
      revision: this.#revision,
      programs: this.#preparation.programs,
      clockAheadMs: 0,
      timeAheadMs: 0,
      held: {
        entries,
        tombstones: 0,
        sessions,
        expiredSessions: 0,
        usedBytes: bytes,
        fileBytes: bytes,
        reclaimableBytes: 0,
        expiryLagMs: this.#sweeper.expiryLagMs(),
        memoryBytes: memoryOf(process.pid)?.ownBytes ?? 0,
        watches: this.watches.size,
        isFull: false,
        warning: null,
        delay: null,
      },
      faults: [],
      comparedMs: 0,
      comparisonMs: 0,
      members: [{ id, address }],
      membersVersion: 0,
      areMembersSettled: true,
      change: null,
      peers: [],
      process: null,
      cluster: this.#connector.store,
      state: null,
    }
  }

  /** Responds to pending requests and closes the connections. Idempotent. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop()
    return this.#stopped
  }

  async #stop(): Promise<void> {
    this.#isStopping = true
    clearInterval(this.#timer)
    for (const { respond } of this.#preparation.takeAll()) this.#respond({ respond, response: PARSER_EXITED })
    await Promise.all([
      this.#writes.close(),
      this.#reads.close(),
      this.#parser.close(),
      this.#sweeper.close(),
      this.watches.stop(),
    ])
  }

  /**
   * Wraps `respond` so that a client that opens a watch and then immediately writes cannot miss that write.
   *
   * The client runs an empty program to get the watch's starting revision. If the write overtook that program, the
   * watch would start too late. The wrapper prevents this by reporting the revision at which the program was submitted.
   */
  #withSubmissionRevision(respond: Respond): Respond {
    const begun = this.#writes.begun()
    const revision = Math.max(this.#revision, this.#connector.horizons.ended)
    return (response, encoded) =>
      response.type === 'committed' && this.#writes.begun() !== begun
        ? respond({ ...response, revision: Math.min(response.revision, revision) })
        : respond(response, encoded)
  }

  #accept(work: Work): void {
    const { request, respond } = work
    const lane = isRead(work) ? this.#reads : this.#writes
    if (!this.#capacity.tryReserve(request.session, requestBytes(request), lane.headroom(request)))
      return this.#rejectOverloaded(respond)
    lane.push(work)
  }

  /** Resumes the requests that were waiting for the parser. */
  #onParsed(outcome: ParseOutcome | null): void {
    for (const waiting of this.#preparation.parsed(outcome)) {
      this.#capacity.release(waiting.request.session, waiting.bytes)
      const work = this.#preparation.resume(waiting, this.nowMs())
      if (work !== null) this.#accept(work)
    }
  }

  #tick(): void {
    this.#writes.tick()
    this.#reads.tick()
    for (const { respond } of this.#preparation.takeExpired(this.nowMs()))
      this.#respond({ respond, response: PARSER_EXITED })
    this.#zoneRules.check(Date.now())
    this.#sweeper.tick()
    this.#preparation.warmUp()
    this.#monitor.failures.flush()
    this.callers.tick()
    this.watches.tick(this.nowMs(), TICK_MS)
  }

  #onCommitted({ responses, unparsed, tokens, hasWritten }: BatchResult): void {
    this.#tokens = tokens
    for (const response of responses) this.#respond(response)
    for (const [work, { text, job }] of unparsed) {
      if (this.#isStopping) this.#respond({ respond: work.respond, response: PARSER_EXITED })
      else this.#preparation.park(work, text, job)
    }
    if (hasWritten) this.watches.wrote()
  }

  #rejectOverloaded(respond: Respond): void {
    this.callers.overloaded(1)
    this.#respond({ respond, response: overloadedFailure('too many requests are waiting', 0) })
  }

  #respond({ respond, response, encoded }: HeldResponse): void {
    if (response.type === 'committed') this.#revision = Math.max(this.#revision, response.revision)
    try {
      respond(response, encoded)
    } catch (error) {
      this.#options.onError?.(error)
    }
  }
}
