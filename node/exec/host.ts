import type { ParseJob, Program } from '../../lang/index.ts'
import type { WorkClock } from '../../proto/util/time-budget.ts'
import type { Caller } from '../access/index.ts'
import type { Backing } from '../core/index.ts'
import type { AccessRules } from './access.ts'
import type { ExecutorOptions } from './options.ts'
import type { RedactedFailure, RedactionContext } from './redaction.ts'
import type { Respond, Response } from './requests.ts'
import type { StoredPrograms } from './stored-programs.ts'

/** A member whose software is older than a feature, or whose version is not known yet. */
export interface LaggingMember {
  readonly address: string
  readonly isOutdated: boolean
  /** The member has been unresponsive for so long that features need not wait for it. */
  readonly isAway?: boolean
}

/**
 * Returns a member below the given feature level, or null. A string result names a storage backend that does not
 * support the level's features.
 */
export type MemberBelow = (level: number) => LaggingMember | string | null

/** What an executor needs from its node. None of these functions may call the executor before they return. */
export interface ExecutorHost {
  /**
   * The time according to the members' clocks, ms since 1970; null if too few clocks are known. It may go back; the
   * time that programs see does not.
   */
  clockMs(): number | null
  /** How long the cluster has had a leader without significant interruption, as far as this node knows, ms. */
  servedMs(): number
  /** Decides whether a feature can be used. */
  readonly memberBelow: MemberBelow
  /** Whether the caller has the secret of a member's data directory, which allows everything. Default: false. */
  isLocalAdmin?(caller: Caller): boolean
  /** Whether `backing` is enough to confirm the read that was forwarded with it. Default: false. */
  isBackedBy?(backing: Backing): boolean
  /** Whether reads should avoid waiting for the storage where possible. Default: false. */
  isStorageSlow?(): boolean
  /** Whether a slot takes long because of the network, so that batches should be as large as possible. Default: false. */
  areMembersFar?(): boolean
  /** Measures how long work takes. Default: the clock of the process. */
  readonly workClock?: WorkClock | undefined
  /** Called every few milliseconds while a program runs, so that the node can show that it is alive. */
  keepAlive?(): void
  /** Logs the details of a failure that its caller may not see. */
  logRedacted?(failure: RedactedFailure): void
  /** A new UUID for each call. */
  uuid(): string
  /**
   * Parses a program shape outside this thread and reports the result by calling `Executor.parsed`. The executor
   * submits one job at a time.
   */
  parse(job: ParseJob): void
}

/** What the execution of a request needs apart from the term. */
export interface ExecutionContext extends Pick<AccessRules, 'isLocalAdmin'>, RedactionContext {
  readonly stored: StoredPrograms
  readonly options: ExecutorOptions
  isBackedBy(backing: Backing): boolean
  isStorageSlow(): boolean
  answer(respond: Respond, response: Response): void
  /** Responds to a read that does not have to wait. */
  answerRead(respond: Respond, response: Response): void
  /** The time for the decree being built, never before `lastMs`. */
  timeMs(lastMs: number): number
  /** The reason for rejecting writes that need more storage; null if they are accepted. */
  readonly shortage: string | null
  readonly memberBelow: MemberBelow
  /** See `ExecutorHost`. */
  readonly keepAlive?: () => void
  /** Records the cost of a program run. */
  ran(program: Program, cost: number): void
}

/** The dependencies, other than the term, of token changes, module changes and restores. */
export interface ChangeContext extends AccessRules {
  readonly batchBytesMax: number
  /** As in `ExecutionContext`. */
  readonly shortage: string | null
  readonly memberBelow: MemberBelow
}

/** A sealed batch, to be proposed. */
export interface Batch {
  /** The body of the decree: an encoded patch. */
  readonly body: Uint8Array
  /** Number of transactions. */
  readonly count: number
}
