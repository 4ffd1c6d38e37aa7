import { setTimeout as pause } from 'node:timers/promises'
import { Pacer } from '../../proto/util/pacer.ts'
import type { CallOptions } from '../session/call.ts'
import type { Session } from '../session/session.ts'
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

/** Returns the number of calls that the leader has answered for all clients, or null if that is unknown. */
export type CountCalls = () => Promise<number | null>

export function leaderCallCounter(access: ClusterAccess): CountCalls {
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

/** Runs the calls of a bulk command, and rests between them while other clients are active. See `Pacer`. */
export class BackgroundPace {
  /** Whether other clients may be active. Without `countCalls`, this is always true. */
  isBusy = true
  /** The duration of the latest call, without the rest before it. */
  tookMs = 0
  readonly #countCalls: CountCalls
  readonly #rest: typeof pause
  readonly #pacer = new Pacer(REST_FACTOR, REST_MS_MAX)
  #calls = 0
  #busyCalls = 0
  #pollAtMs = 0
  /** The bounds on the number of other clients' calls, as of the previous poll. */
  #others: { readonly min: number; readonly max: number } | null = null

  constructor(countCalls: CountCalls = async () => null, rest = pause) {
    this.#rest = rest
    this.#countCalls = countCalls
  }

  /** Makes a call that the leader counts. Calls must not overlap. `signal` only ends the rest; `call` must observe it too. */
  async run<T>(call: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (performance.now() >= this.#pollAtMs) void this.#poll()
    if (this.isBusy) this.#busyCalls += 1
    const restMs = this.#pacer.restMs(this.tookMs, this.#busyCalls)
    if (restMs > 0)
      await this.#rest(restMs, undefined, { signal }).catch((error: unknown) => {
        if (!signal?.aborted) throw error
      })
    const beganMs = performance.now()
    try {
      return await call()
    } finally {
      this.tookMs = performance.now() - beganMs
      this.#calls += 1
    }
  }

  /** Programs continue during a poll, so the leader may or may not have counted the latest ones. */
  async #poll(): Promise<void> {
    this.#pollAtMs = Number.POSITIVE_INFINITY
    const [before, ownMin] = [this.#others, this.#calls]
    const all = await this.#countCalls()
    const now = all === null ? null : { min: all - this.#calls - 1, max: all - ownMin }
    // The count can fall when the leader changes.
    this.isBusy = before === null || now === null || now.min > before.max || now.max < before.min
    this.#others = now
    this.#pollAtMs = performance.now() + (now === null ? RETRY_MS : POLL_MS)
  }
}

/** A `BackgroundPace` for programs. */
export class BackgroundSession extends BackgroundPace {
  readonly execute: Session['execute']

  constructor(session: Pick<Session, 'execute'>, countCalls?: CountCalls, rest = pause) {
    super(countCalls, rest)
    this.execute = (...call) => this.run(() => session.execute(...call), call[2]?.signal)
  }
}
