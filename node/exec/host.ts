import type { ParseJob, Program } from '../../lang/index.ts'
import type { WorkClock } from '../../proto/util/time-budget.ts'
import type { Caller } from '../access/index.ts'
import type { Backing } from '../core/index.ts'
import type { AccessRules } from './access.ts'
import type { ExecutorOptions } from './options.ts'
import type { RedactedFailure, RedactionContext } from './redaction.ts'
import type { Respond, Response } from './requests.ts'
import type { StoredPrograms } from './stored-programs.ts'

/** A member that may not support a feature. Either its version is too old, or it has not reported its version yet. */
export interface LaggingMember {
  readonly address: string
  readonly isOutdated: boolean
  /**
   * True if the member has been unresponsive for a long time. Clients may then use new features even though this
   * member's version is unknown.
   */
  readonly isAway?: boolean
}

/**
 * Checks whether the whole cluster supports a feature level, and returns null if it does. Otherwise returns the
 * obstacle: either a member whose version is too old or unknown, or a description of a storage backend that lacks
 * support.
 */
export type MemberBelow = (level: number) => LaggingMember | string | null

/** The node operations that an executor uses. None of them may call back into the executor synchronously. */
export interface ExecutorHost {
  /**
   * The time according to the members' clocks, in ms since 1970. Null if too few members have sent clock readings.
   * Unlike the time that programs see, this value may go backwards.
   */
  clockMs(): number | null
  /** How long, in ms, the cluster has had a leader without significant interruption, as far as this node knows. */
  servedMs(): number
  /** Checks whether all members support a feature level. The executor calls this before it allows a new feature. */
  readonly memberBelow: MemberBelow
  /**
   * Whether the caller presented a member's admin secret. That secret is kept in the member's data directory and grants
   * full access. Default: false.
   */
  isLocalAdmin?(caller: Caller): boolean
  /**
   * Whether this node can serve a forwarded read without first confirming its leadership with a round of heartbeats.
   * The follower sends its promised ballot (`backing`) with the read. If that ballot is no higher than the leader's,
   * and the two nodes form a majority, no newer leader can have been elected before the read. Default: false.
   */
  isBackedBy?(backing: Backing): boolean
  /** Whether reads should avoid waiting for the storage where possible. Default: false. */
  isStorageSlow?(): boolean
  /**
   * Whether network latency between members is high, in which case batches should be as large as possible. Default:
   * false.
   */
  areMembersFar?(): boolean
  /** The clock used to measure work against time budgets. Defaults to the process clock. */
  readonly workClock?: WorkClock | undefined
  /** Called every few milliseconds while a program runs, so that the node can show that it is alive. */
  keepAlive?(): void
  /** Logs the full details of a failure for which the client received only a redacted error. */
  logRedacted?(failure: RedactedFailure): void
  /** Generates a new UUID. */
  uuid(): string
  /**
   * Parses a program on another thread and reports the result by calling `Executor.parsed`. The executor submits one
   * job at a time.
   */
  parse(job: ParseJob): void
}

/** The dependencies for executing a request. The leader's `Term` is passed separately. */
export interface ExecutionContext extends Pick<AccessRules, 'isLocalAdmin'>, RedactionContext {
  readonly stored: StoredPrograms
  readonly options: ExecutorOptions
  isBackedBy(backing: Backing): boolean
  isStorageSlow(): boolean
  answer(respond: Respond, response: Response): void
  /** Responds to a read immediately, without waiting for a heartbeat round to confirm this node's leadership. */
  answerRead(respond: Respond, response: Response): void
  /** Returns the timestamp for the decree being built. The result is at least `lastMs`. */
  timeMs(lastMs: number): number
  /**
   * Describes the current storage shortage, or is null if there is none. During a shortage, writes that need more space
   * are rejected.
   */
  readonly shortage: string | null
  readonly memberBelow: MemberBelow
  /** Called periodically during long work, so that the node can show that it is alive. See `ExecutorHost.keepAlive`. */
  readonly keepAlive?: () => void
  /** Records the cost of a program run. */
  ran(program: Program, cost: number): void
}

/**
 * The dependencies of administrative requests: token changes, module changes and restores. The leader's `Term` is
 * passed separately.
 */
export interface ChangeContext extends AccessRules {
  readonly batchBytesMax: number
  /**
   * Describes the current storage shortage, or is null if there is none. During a shortage, writes that need more space
   * are rejected.
   */
  readonly shortage: string | null
  readonly memberBelow: MemberBelow
}

/** A finished batch of transactions that is ready to be proposed. */
export interface Batch {
  /** The body of the decree: an encoded patch. */
  readonly body: Uint8Array
  /** Number of transactions. */
  readonly count: number
}
