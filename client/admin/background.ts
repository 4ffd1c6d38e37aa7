import { setTimeout as pause } from 'node:timers/promises'
import { Pacer } from '../../proto/util/pacer.ts'
import { LIMITS } from '../limits.ts'
import type { CallOptions } from '../session/call.ts'
import type { Session } from '../session/session.ts'
import { type BatchBounds, BatchSize } from './batch-size.ts'
import { type ClusterAccess, fetchClusterStatus, fetchNodeStatus } from './fetch-status.ts'
import { usesPostgres } from './health.ts'

const POLL_MS = 250
/** The delay before asking again if the leader's load is unknown. */
const RETRY_MS = 5_000
/** A rest is only as long as the call, because a small batch mostly waits for the network and the disks. */
const REST_FACTOR = 1
/** Batches grow with the calls' duration, so the rests must too. Otherwise a command would add to an overload. */
const REST_MS_MAX = 2_000

/** Lends a connection to a bulk command. `cluster` is absent if the store runs in this process. */
export type WithSession = <T>(
  options: CallOptions,
  act: (session: Pick<Session, 'execute'>, cluster?: ClusterAccess) => Promise<T>,
) => Promise<T>

/**
 * Returns the number of calls that the leader has answered for all clients, or null if that is unknown. `ownCalls` is the
 * number of calls that the bulk command has made.
 */
export type CountCalls = (ownCalls: number) => Promise<number | null>

/** For a store that only the bulk command uses. */
export const NO_OTHER_CLIENTS: CountCalls = async (ownCalls) => ownCalls

export function leaderCallCounter(access: ClusterAccess): () => Promise<number | null> {
  let leader: string | undefined
  return async () => {
    const known = leader === undefined ? undefined : await fetchNodeStatus(access, leader, { load: true })
    const isLeading = known?.reached && known.status.role === 'leader'
    const servers = isLeading ? [known] : await fetchClusterStatus(access, { load: true })
    const leaders = servers.flatMap((server) => (server.reached && server.status.role === 'leader' ? [server] : []))
    // On PostgreSQL, every server leads and counts only its own clients. Only those wait for that server's batches.
    const counted = usesPostgres(servers) ? leaders : leaders.slice(0, 1)
    leader = counted.length === 1 ? counted[0]?.address : undefined
    const loads = counted.flatMap(({ status }) => status.load ?? [])
    return loads.length === 0 ? null : loads.reduce((sum, load) => sum + load.committed + load.aborted + load.failed, 0)
  }
}

export interface StepResult {
  /** The number of keys that the step has handled. */
  readonly count: number
  /** Whether the step succeeded only after it was reduced to `count` keys. */
  readonly isShrunk?: boolean
}

/** Runs one step of a bulk command. `run` should handle up to `keys` keys, and must make its calls through the driver. */
export type Step = <T extends StepResult>(run: (keys: number) => Promise<T>) => Promise<T>

/** Runs a bulk command in steps. While other clients are active, it keeps the steps small and rests between the calls. */
export class BulkDriver {
  readonly #countCalls: CountCalls
  readonly #rest: typeof pause
  readonly #pacer = new Pacer(REST_FACTOR, REST_MS_MAX)
  /** Whether other clients may be active. Without `countCalls`, this is always true. */
  #isBusy = true
  /** The duration of the latest call, without the rest before it. */
  #tookMs = 0
  /** The duration of all calls. */
  #totalMs = 0
  #calls = 0
  #busyCalls = 0
  #pollAtMs = 0
  /** The bounds on the number of other clients' calls, as of the previous poll. */
  #others: { readonly min: number; readonly max: number } | null = null

  constructor(countCalls: CountCalls = async () => null, rest = pause) {
    this.#rest = rest
    this.#countCalls = countCalls
  }

  /** Begins a series of similar steps. Each series finds its own size, because the work per key differs. */
  createStep(bounds?: BatchBounds): Step {
    const size = new BatchSize(bounds)
    return async (run) => {
      const beforeMs = this.#totalMs
      const result = await run(size.keys)
      if (result.isShrunk) size.shrunkTo(result.count)
      if (result.count > 0) size.succeeded(result.count, this.#totalMs - beforeMs, this.#isBusy)
      return result
    }
  }

  /** Fetches each page of a scan in a step. The scan must call `pageEntries` for the size of each page. */
  async *pages<Page>(
    scan: (pageEntries: () => number) => AsyncIterator<Page, void>,
    countOf: (page: Page) => number,
  ): AsyncGenerator<Page, void, undefined> {
    const step = this.createStep({ keysMax: LIMITS.pageEntriesMax })
    let pageEntries = 0
    const pages = scan(() => pageEntries)
    for (;;) {
      const { next } = await step(async (keys) => {
        pageEntries = keys
        const next = await pages.next()
        return { next, count: next.done ? 0 : countOf(next.value) }
      })
      if (next.done) return
      yield next.value
    }
  }

  /** Returns a session that makes its calls through this driver. */
  throttle(session: Pick<Session, 'execute'>): Pick<Session, 'execute'> {
    return { execute: (...request) => this.call(() => session.execute(...request), request[2]?.signal) }
  }

  /** Rests, and then makes a call. Calls must not overlap. `signal` only ends the rest; `call` must observe it too. */
  async call<T>(call: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (performance.now() >= this.#pollAtMs) void this.#poll()
    if (this.#isBusy) this.#busyCalls += 1
    const restMs = this.#pacer.restMs(this.#tookMs, this.#busyCalls)
    if (restMs > 0)
      await this.#rest(restMs, undefined, { signal }).catch((error: unknown) => {
        if (!signal?.aborted) throw error
      })
    const beganMs = performance.now()
    try {
      return await call()
    } finally {
      this.#tookMs = performance.now() - beganMs
      this.#totalMs += this.#tookMs
      this.#calls += 1
    }
  }

  /** Programs continue during a poll, so the leader may or may not have counted the latest ones. */
  async #poll(): Promise<void> {
    this.#pollAtMs = Number.POSITIVE_INFINITY
    const before = this.#others
    const ownMin = this.#calls
    const all = await this.#countCalls(ownMin)
    const now = all === null ? null : { min: all - this.#calls - 1, max: all - ownMin }
    // The count can fall when the leader changes.
    this.#isBusy = before === null || now === null || now.min > before.max || now.max < before.min
    this.#others = now
    this.#pollAtMs = performance.now() + (now === null ? RETRY_MS : POLL_MS)
  }
}
