import type { ReadSet } from '../../proto/gen/decree/v1/peer.ts'
import { LIMITS } from '../shared/limits.ts'
import { containsAny } from '../shared/read-set.ts'
import type { Steps } from './decree-changes.ts'
import type { WatchOptions } from './options.ts'
import { indexedBytes, ReadIndex } from './read-index.ts'
import { type Publisher, Subscriber, type SubscriberStream, Update } from './subscriber.ts'

/** A read-only program with its arguments and its caller. */
export interface LiveProgram {
  /** Subscriptions with the same id share their runs. */
  readonly id: string
  /** Identifies the access token. Tokens take turns. */
  readonly token: string
  /** The estimated memory of the text and the arguments. */
  readonly bytes: number
  /** Submits a strictly serializable read. May call `done` synchronously, or never. */
  run(done: (outcome: RunOutcome) => void): void
}

export type RunOutcome =
  /** `response` is an encoded `Response`. */
  | { readonly type: 'result'; readonly response: Uint8Array; readonly revision: number; readonly readSet: ReadSet }
  | { readonly type: 'failed'; readonly response: Uint8Array }
  /** The run must be repeated, because the leader was busy or could not be reached. */
  | { readonly type: 'busy' | 'unreachable' }

interface Query {
  readonly program: LiveProgram
  readonly subscribers: Set<Subscriber>
  /**
   * A clean query waits for a change, and a due one for its turn. A paused query waits until a subscriber requests a run:
   * the query is new, or all its streams were full. `brokenInvariant` lists the collections that belong to each state.
   */
  state: 'paused' | 'clean' | 'due' | Run
  startedMs: number
  /** Set if a stream has had room for a skipped result. Other queries may fill the stream again before the run starts. */
  isRequested: boolean
  /** The number of consecutive runs that had to be repeated. */
  retries: number
  /** The memory of the latest read set. It stays reserved between runs, so that newer queries cannot take it. */
  readBytes: number
}

interface Run {
  readonly query: Query
  readonly number: number
  /** The keys that have been reported since the submission. Null if the query must run again in any case. */
  journal: string[] | null
  /** Set after a failure. The run keeps its place until this time, so that all queries back off together. */
  retryAtMs: number | null
}

/** How often a query runs if its result can change without a write to its read set. */
const VOLATILE_INTERVAL_MS = 1_000
/** Subscribers are notified if their result may have been out of date for this long. */
export const STALE_MS = 3_000
const STALE_CHECK_MS = 250
/** A run counts as lost if it has no response well after its deadline. */
const RUN_MS_MAX = LIMITS.requestTimeoutMs + 1_500
/** A run that takes this long probably waits for a repair, or for the deletion of an owner. */
const BLOCKED_MS = 500
const REMOVED_ROWS_PER_TICK = 5_000
const RETRY_FIRST_MS = 20
const RETRY_LAST_MS = 500
/** The fixed memory of a query and of a subscriber. */
const QUERY_BYTES = 1_200
const SUBSCRIBER_BYTES = 600

/**
 * Runs a node's live queries again when their read sets change.
 *
 * No change is missed. A change that was reported before a run's submission is visible to the run. A change that is
 * reported during the run is in the run's journal. A later change finds the read set in the index. This argument compares
 * no revisions, so it also holds for SQL stores, whose transactions commit out of order.
 */
export class LiveQueries implements Publisher {
  /** The number of subscribers. While there are any, the engine must report every change. */
  size = 0
  unsentBytes = 0
  readonly #options: WatchOptions
  readonly #soon: (run: () => void) => void
  readonly #queries = new Map<string, Query>()
  #index = new ReadIndex<Query>()
  /** When each clean but volatile query becomes due, earliest first. */
  readonly #volatile = new Map<Query, number>()
  /** Since when each due or running query has been waiting for a result, earliest first. */
  readonly #outdated = new Map<Query, number>()
  /** The due queries whose previous run is too recent. */
  readonly #resting = new Set<Query>()
  /** The other due queries, by token. Of the tokens with the fewest runs, the first is served next. */
  readonly #ready = new Map<string, Set<Query>>()
  readonly #runs = new Set<Run>()
  /** The queries without subscribers whose read sets are still indexed. One stream can abandon a million keys. */
  readonly #abandoned: Query[] = []
  readonly #skipNotice = Update.failure('timeout', 'the client reads the results of its live queries too slowly')
  #runCount = 0
  #bytes = 0
  #nowMs = 0
  #staleCheckAtMs = 0
  #unreachableSinceMs: number | null = null
  #isStartScheduled = false

  /** `soon` runs a function in a later turn of the event loop. */
  constructor(options: WatchOptions, soon: (run: () => void) => void) {
    this.#options = options
    this.#soon = soon
  }

  get stats() {
    const [oldestMs = this.#nowMs] = this.#outdated.values()
    return {
      queries: this.#queries.size,
      outdated: this.#outdated.size,
      runs: this.#runCount,
      lagMs: this.#nowMs - oldestMs,
      bytes: this.#bytes,
    }
  }

  /** Returns an invariant that does not hold, if any. It visits every subscriber, so only tests call it. */
  brokenInvariant(): string | undefined {
    const queries = [...this.#queries.values()]
    const queued = [this.#resting, ...this.#ready.values()].flatMap((lane) => [...lane])
    const listed = [...queued, ...this.#volatile.keys(), ...this.#outdated.keys()]
    const running = [...this.#runs].map(({ query }) => query)
    const sum = (list: readonly Query[], of: (query: Query) => number) => list.reduce((all, one) => all + of(one), 0)
    const holdsOnce = (list: readonly Query[], belongs: (state: Query['state']) => boolean) =>
      queries.every((query) => list.filter((one) => one === query).length === Number(belongs(query.state)))
    const bytes =
      this.size * SUBSCRIBER_BYTES +
      sum(queries, ({ program }) => QUERY_BYTES + program.bytes) +
      sum([...queries, ...this.#abandoned], ({ readBytes }) => readBytes)
    const invariants = {
      'exactly the clean queries are indexed': queries.every((one) => this.#index.has(one) === (one.state === 'clean')),
      'exactly the due queries are queued': holdsOnce(queued, (state) => state === 'due'),
      'exactly the running queries have a run': holdsOnce(running, (state) => typeof state === 'object'),
      'exactly the due and running queries are outdated': holdsOnce(
        [...this.#outdated.keys()],
        (state) => state !== 'clean' && state !== 'paused',
      ),
      'only clean queries are volatile': [...this.#volatile.keys()].every(({ state }) => state === 'clean'),
      'the subscribers of a paused query will request a run': queries.every(
        ({ state, subscribers }) => state !== 'paused' || [...subscribers].every(({ hasSkipped }) => hasSkipped),
      ),
      'every query has a subscriber': [...queries, ...listed].every(({ subscribers }) => subscribers.size > 0),
      'no lane is empty': [...this.#ready.values()].every(({ size }) => size > 0),
      'the subscribers are counted': this.size === sum(queries, ({ subscribers }) => subscribers.size),
      'the memory is counted': this.#bytes === bytes,
    }
    return Object.entries(invariants).find(([, holds]) => !holds)?.[0]
  }

  /** Adds a subscriber to `stream`, as the watch `id`. */
  subscribe(stream: SubscriberStream, id: number, program: LiveProgram): void {
    const known = this.#queries.get(program.id)
    const subscriber = new Subscriber(this, (known?.program ?? program).id, this.#runCount, stream, id)
    if (!this.#reserve(SUBSCRIBER_BYTES + (known ? 0 : QUERY_BYTES + program.bytes)))
      return subscriber.offer(this.#memoryFailure())
    const query: Query = known ?? {
      program,
      subscribers: new Set(),
      state: 'paused',
      startedMs: Number.NEGATIVE_INFINITY,
      isRequested: false,
      retries: 0,
      readBytes: 0,
    }
    this.#queries.set(program.id, query)
    query.subscribers.add(subscriber)
    this.size += 1
    this.#invalidate(query)
  }

  refresh({ sharingKey }: Subscriber): void {
    const query = this.#queries.get(sharingKey)
    if (query === undefined) return
    query.isRequested = true
    this.#invalidate(query)
  }

  leave(subscriber: Subscriber): void {
    const query = this.#queries.get(subscriber.sharingKey)
    if (!query?.subscribers.delete(subscriber)) return
    this.size -= 1
    this.#bytes -= SUBSCRIBER_BYTES
    if (query.subscribers.size > 0) return
    const { id, token, bytes } = query.program
    this.#bytes -= QUERY_BYTES + bytes
    this.#queries.delete(id)
    const lane = this.#ready.get(token)
    for (const place of [this.#volatile, this.#outdated, this.#resting, lane]) place?.delete(query)
    if (lane?.size === 0) this.#ready.delete(token)
    this.#abandoned.push(query)
    if (this.size > 0) return
    this.#index = new ReadIndex()
    this.#removeAbandoned(Number.POSITIVE_INFINITY)
  }

  #removeAbandoned(rowsMax: number): void {
    for (let rows = 0; rows < rowsMax; ) {
      const query = this.#abandoned.pop()
      if (query === undefined) return
      this.#bytes -= query.readBytes
      rows += 1 + this.#index.delete(query)
    }
  }

  /** Reports committed changes, including those of hidden keys. The caller must run all the steps. */
  *changed(keys: readonly string[]): Steps {
    for (const run of this.#runs) {
      if ((run.journal?.length ?? 0) + keys.length > this.#options.journalKeysMax) run.journal = null
      run.journal?.push(...keys)
    }
    for (const key of keys) {
      for (const query of this.#index.readersOf(key)) {
        // The query may have left the index during an earlier step.
        if (query.state !== 'clean') continue
        const rows = this.#index.delete(query)
        this.#markDue(query)
        yield 1 + rows
      }
    }
    yield keys.length
  }

  /** Reports that any key may have changed. */
  changedAll(): void {
    this.#index = new ReadIndex()
    for (const query of this.#queries.values()) this.#invalidate(query)
  }

  /** Closes the streams of the queries, so that their clients try another server. */
  disconnect(why: string, queries: Iterable<Query> = this.#queries.values()): void {
    for (const { subscribers } of queries) for (const { stream } of subscribers) stream.reject(why)
  }

  /** Advances the time. Ticks are counted, so that a stall of this process does not look like a silent leader. */
  tick(elapsedMs: number): void {
    this.#nowMs += elapsedMs
    if (this.#outdated.size === 0) this.#unreachableSinceMs = null
    if (this.size + this.#runs.size === 0) return
    for (const run of this.#runs) {
      if (this.#nowMs - run.query.startedMs >= RUN_MS_MAX) this.#finish(run, { type: 'unreachable' })
      if (run.retryAtMs === null || run.retryAtMs > this.#nowMs) continue
      this.#release(run)
      this.#markDue(run.query)
    }
    for (const [query, dueMs] of this.#volatile) {
      if (dueMs > this.#nowMs) break
      this.#invalidate(query)
    }
    for (const query of this.#resting) this.#enqueue(query)
    this.#removeAbandoned(REMOVED_ROWS_PER_TICK)
    this.#startSoon()
    if (this.#nowMs >= this.#staleCheckAtMs) this.#reportStale()
  }

  /** Without this notice, the stream's heartbeats would suggest that the last result is still current. */
  #reportStale(): void {
    this.#staleCheckAtMs = this.#nowMs + STALE_CHECK_MS
    let notice: Update | undefined
    for (const [{ subscribers }, sinceMs] of this.#outdated) {
      if (this.#nowMs - sinceMs < STALE_MS) break
      notice ??= Update.failure('timeout', `the live query has been waiting for a run for ${STALE_MS / 1_000} s`)
      for (const subscriber of subscribers) if (!subscriber.hasUnsent) subscriber.offer(notice)
    }
  }

  /** Ensures that a run of the query starts after this call. */
  #invalidate(query: Query): void {
    if (query.state === 'clean' || query.state === 'paused') {
      this.#index.delete(query)
      this.#markDue(query)
    } else if (query.state !== 'due') query.state.journal = null
  }

  #markDue(query: Query): void {
    if (query.subscribers.size === 0) return
    query.state = 'due'
    this.#volatile.delete(query)
    if (!this.#outdated.has(query)) this.#outdated.set(query, this.#nowMs)
    this.#enqueue(query)
  }

  #enqueue(query: Query): void {
    if (this.#nowMs - query.startedMs < this.#options.liveIntervalMs) return void this.#resting.add(query)
    this.#resting.delete(query)
    const { token } = query.program
    this.#ready.set(token, (this.#ready.get(token) ?? new Set<Query>()).add(query))
    this.#startSoon()
  }

  /** Runs never start synchronously, because changes and responses arrive in the middle of the engine's own work. */
  #startSoon(): void {
    const { liveRunsMax } = this.#options
    if (this.#isStartScheduled || this.#nextLane() === undefined) return
    this.#isStartScheduled = true
    this.#soon(() => {
      this.#isStartScheduled = false
      for (let taken = 0; taken < liveRunsMax; taken += 1) {
        const query = this.#takeNext()
        if (query === undefined) return
        if (query.isRequested || [...query.subscribers].some(({ stream }) => stream.hasRoom)) this.#start(query)
        else this.#pause(query)
      }
      this.#startSoon()
    })
  }

  /** Blocked runs can take all the places. Each other token then gets one run, up to twice the limit. */
  #nextLane(): Set<Query> | undefined {
    const { liveRunsMax } = this.#options
    if (this.#runs.size < liveRunsMax) return this.#leastServedLane()
    const [oldest] = this.#runs
    if (this.#runs.size >= 2 * liveRunsMax || this.#nowMs - (oldest?.query.startedMs ?? 0) < BLOCKED_MS)
      return undefined
    for (const [token, lane] of this.#ready)
      if (![...this.#runs].some(({ query }) => query.program.token === token)) return lane
    return undefined
  }

  /** Costly runs keep their places for longer, so merely taking turns would give their token nearly all places. */
  #leastServedLane(): Set<Query> | undefined {
    const running = [...this.#runs].map(({ query }) => query.program.token)
    let least: Set<Query> | undefined
    let leastRuns = Number.POSITIVE_INFINITY
    for (const [token, lane] of this.#ready) {
      const runs = running.filter((other) => other === token).length
      if (runs === 0) return lane
      if (runs >= leastRuns) continue
      least = lane
      leastRuns = runs
    }
    return least
  }

  #takeNext(): Query | undefined {
    const lane = this.#nextLane()
    const [query] = lane ?? []
    if (lane === undefined || query === undefined) return undefined
    lane.delete(query)
    this.#ready.delete(query.program.token)
    if (lane.size > 0) this.#ready.set(query.program.token, lane)
    return query
  }

  #pause(query: Query): void {
    query.state = 'paused'
    this.#outdated.delete(query)
    for (const subscriber of query.subscribers) subscriber.skip()
  }

  #start(query: Query): void {
    const run: Run = { query, number: ++this.#runCount, journal: [], retryAtMs: null }
    query.state = run
    query.isRequested = false
    query.startedMs = this.#nowMs
    this.#runs.add(run)
    query.program.run((outcome) => this.#finish(run, outcome))
  }

  #release(run: Run): void {
    this.#runs.delete(run)
    this.#startSoon()
  }

  #finish(run: Run, outcome: RunOutcome): void {
    // The late response of a lost run could be older than a result that has been sent since.
    if (run.retryAtMs !== null || !this.#runs.has(run)) return
    const { query } = run
    if (query.subscribers.size === 0) return this.#release(run)
    this.#unreachableSinceMs = outcome.type === 'unreachable' ? (this.#unreachableSinceMs ?? query.startedMs) : null
    if (!('response' in outcome)) return this.#backOff(run)
    this.#release(run)
    this.#outdated.delete(query)
    query.retries = 0
    if (outcome.type === 'failed') return this.#fail(run, new Update(outcome.response))
    const { response, revision, readSet } = outcome
    const readBytes = indexedBytes(readSet)
    if (!this.#reserve(readBytes - query.readBytes)) return this.#fail(run, this.#memoryFailure())
    query.readBytes = readBytes
    this.#publish(run, new Update(response, revision))
    if (run.journal === null || containsAny(readSet, run.journal)) return this.#markDue(query)
    query.state = 'clean'
    this.#index.add(query, readSet)
    if (readSet.isVolatile) this.#volatile.set(query, this.#nowMs + VOLATILE_INTERVAL_MS)
  }

  #backOff(run: Run): void {
    const { query } = run
    run.journal = null
    run.retryAtMs = this.#nowMs + Math.min(RETRY_FIRST_MS * 2 ** query.retries++, RETRY_LAST_MS)
    if (this.#nowMs - (this.#unreachableSinceMs ?? this.#nowMs) >= STALE_MS)
      this.disconnect('this node cannot forward live queries to the leader.', [query])
  }

  #publish(run: Run, update: Update): void {
    const mayHold = this.unsentBytes < this.#options.unsentBytesMax
    for (const subscriber of audienceOf(run)) {
      if (mayHold || subscriber.stream.hasRoom) subscriber.offer(update)
      else {
        // Other queries may fill the stream before every result of this one.
        if (!subscriber.hasUnsent) subscriber.offer(this.#skipNotice)
        subscriber.skip()
      }
    }
  }

  #fail(run: Run, failure: Update): void {
    for (const subscriber of audienceOf(run)) {
      subscriber.offer(failure)
      this.leave(subscriber)
    }
    this.#markDue(run.query)
  }

  #reserve(bytes: number): boolean {
    while (this.#bytes + bytes > this.#options.liveBytesMax && this.#abandoned.length > 0) this.#removeAbandoned(1)
    const fits = this.#bytes + bytes <= this.#options.liveBytesMax
    if (fits) this.#bytes += bytes
    return fits
  }

  #memoryFailure(): Update {
    const message = `the live queries of this node would exceed ${this.#options.liveBytesMax} bytes of memory`
    return Update.failure('limit_exceeded', message, 'liveBytesMax')
  }
}

/** A subscriber that joined during the run may already know of writes that the run did not see. */
function audienceOf({ query, number }: Run): readonly Subscriber[] {
  return [...query.subscribers].filter(({ joinedAfter }) => joinedAfter < number)
}
