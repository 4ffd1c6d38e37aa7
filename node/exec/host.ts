import type { ParseJob, Program } from '../../lang/index.ts'
import type { StoredModule } from '../../proto/gen/decree/v1/store.ts'
import type { WorkClock } from '../../proto/util/time-budget.ts'
import type { Caller } from '../access/index.ts'
import type { Backing } from '../core/index.ts'
import type { AccessRules } from './admission/access.ts'
import type { LogFailure } from './monitoring/program-failures.ts'
import type { ProgramMonitor } from './monitoring/program-monitor.ts'
import type { ExecutorOptions } from './options.ts'
import type { RedactedFailure, RedactionContext } from './programs/redaction.ts'
import type { StoredPrograms } from './programs/stored-programs.ts'
import type { Request, Respond, Response } from './requests.ts'

/** Receives what only the executor knows about the load that callers cause. */
export interface LoadObserver {
  /** Reports the cost of a run, or of a range read if there is no `program`. The cost is in the language's units. */
  charge(request: Request, cost: number, program?: Program): void
  /** Reports requests that were rejected or timed out because too many were waiting. */
  overloaded(count: number): void
}

/** A member that might not support a feature. Either its version is too old, or it has not reported its version yet. */
export interface LaggingMember {
  readonly address: string
  readonly isOutdated: boolean
  /**
   * True if we have given up waiting for the member to report its version. The feature is then allowed, so that an
   * offline member cannot block clients forever.
   */
  readonly isAway?: boolean
}

/** Returns a member that may be below the given level (see `LEVEL`), or null if there is none. */
export type MemberBelow = (level: number) => LaggingMember | null

/** The node operations that an executor uses. None of them may call back into the executor synchronously. */
export interface ExecutorHost {
  readonly observer?: LoadObserver | undefined
  /**
   * The cluster's wall-clock time in ms since 1970, or null if too few members have reported their clocks. This value
   * can go backwards, unlike the time that programs see.
   */
  clockMs(): number | null
  /**
   * The time since the cluster's last outage ended, in ms, or 0 during an outage. Clients cannot renew their keys
   * during an outage, so the executor allows a grace period before it expires keys again.
   */
  servedMs(): number
  /** Checks that the whole cluster supports a new feature before the executor allows clients to use the feature. */
  readonly memberBelow: MemberBelow
  /**
   * Whether the caller presented a member's admin secret. That secret is kept in the member's data directory and grants
   * full access. Default: false.
   */
  isLocalAdmin?(caller: Caller): boolean
  /**
   * Whether the leader can skip the heartbeat round for a read that a follower forwarded. Default: false.
   *
   * The round confirms that a majority still supports the leader. It is unnecessary if the follower has not promised a
   * higher ballot than the leader's, and the two nodes form a majority.
   */
  isBackedBy?(backing: Backing): boolean
  /**
   * Whether storage is slow. Default: false.
   *
   * A read normally waits for all pending writes, because that improves batching. On slow storage, it waits only for
   * the writes that it depends on (see `Layers.layerReadAwaits`).
   */
  areSyncsCostly?(): boolean
  /**
   * Whether latency between the members is high. Each batch then costs a slow round trip, so the leader builds larger
   * batches. Default: false.
   */
  areMembersFar?(): boolean
  /** The executor uses this clock to decide when to yield to the event loop. Undefined selects the process clock. */
  readonly workClock: WorkClock | undefined
  /** Called every few milliseconds while a program runs, so that the node can show that it is alive. */
  keepAlive?(): void
  /** Logs the full details of a failure for which the client received only a redacted error. */
  logRedacted?(failure: RedactedFailure): void
  /** Logs how often a program has failed. */
  readonly logFailures?: LogFailure
  /** Returns a random ID for an epoch. Without one, the leader begins no epoch. */
  newEpochId?(): string | undefined
  /** Called when a batch completes a restore. */
  onRestored?(): void
  /** Generates a new UUID. */
  uuid(): string
  /**
   * Parses a program on another thread and reports the result by calling `Executor.parsed`. The executor submits one
   * job at a time.
   */
  parse(job: ParseJob): void
}

/** What the leader needs for any write. */
interface WriteContext {
  /**
   * A description of the current storage shortage, or null if there is none. During a shortage, writes that need more
   * space are rejected.
   */
  readonly shortage: string | null
  /** Whether the store records a key's owner and creation revision. PostgreSQL's tables do not. */
  readonly storesOwners: boolean
  /** Must be called every few milliseconds during long work. See `ExecutorHost.keepAlive`. */
  readonly keepAlive?: (() => void) | undefined
}

/** What the leader needs to execute a request. */
export interface ExecutionContext extends WriteContext, Pick<AccessRules, 'isLocalAdmin'>, RedactionContext {
  /** See `RunOptions.onDiscarded`. */
  readonly onDiscarded?: (key: string) => void
  readonly charge: LoadObserver['charge']
  readonly stored: StoredPrograms
  readonly monitor: ProgramMonitor
  readonly options: ExecutorOptions
  isBackedBy(backing: Backing): boolean
  areSyncsCostly(): boolean
  respond(respond: Respond, response: Response): void
  /**
   * Responds to a read immediately. Before calling this, confirm that this node was still the leader at the time of the
   * read.
   */
  respondToRead(respond: Respond, response: Response): void
  /** Returns the timestamp for the decree being built. The result is at least `lastMs`. */
  timeMs(lastMs: number): number
  /**
   * Whether overdue keys may be deleted now, which is not the case just after an outage. Omitted by an engine whose
   * view never contains expired keys.
   */
  readonly mayExpire?: () => boolean
}

/** What the leader needs to change tokens, change modules or restore a backup. */
export interface ChangeContext extends WriteContext, AccessRules {
  readonly memberBelow: MemberBelow
  readonly batchBytesMax: number
  /** See `WarmPrograms.stage`. */
  readonly stage?: (module: StoredModule) => boolean
  /** See `ExecutorHost.onRestored`. */
  readonly onRestored?: () => void
}

/** A finished batch of transactions that is ready to be proposed. */
export interface Batch {
  /** The body of the decree: an encoded patch. */
  readonly body: Uint8Array
  /** Number of transactions. */
  readonly count: number
}
