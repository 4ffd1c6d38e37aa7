import { LIMITS } from '../shared/limits.ts'

const KiB = 1024
const MiB = 1024 * KiB

/** Limits of an executor. Sizes are in bytes, times in milliseconds. */
export interface ExecutorOptions {
  /** The cost at which a program is stopped. Defaults to the limit of the language. */
  readonly costMax: number | undefined
  /**
   * Cost limit for programs from the etcd port. It is separate because etcd deletes a range or a lease of any size in
   * one revision. Default 1,500,000: enough to count and delete `etcdWritesMax` keys with values of about 3 KB.
   */
  readonly etcdCostMax: number
  /**
   * Maximum number of keys that a program from the etcd port may write. Encoding and decoding a decree cannot be
   * interrupted, and must take much less time than followers wait for a heartbeat. Default 30,000.
   */
  readonly etcdWritesMax: number
  /**
   * Maximum size of a batch's encoded body. Default 3.75 MiB: the whole decree then stays below
   * `LIMITS.decreeBytesMax`, and there is room for the largest patch of one transaction (3.5 MiB) with its result.
   */
  readonly batchBytesMax: number
  /**
   * A batch is closed when its transactions plus written keys reach this count, because a decree is encoded and decoded
   * synchronously. Default 10,000.
   */
  readonly batchRowsMax: number
  /**
   * A batch is also closed at this size, for the same reason as `batchRowsMax`, unless the members are far apart.
   * Default 1 MiB.
   */
  readonly nearBatchBytes: number
  /**
   * Maximum expected wait before a request is executed, estimated from the leader's recent throughput. If the estimate
   * exceeds this, or is too long for the request's deadline, the request immediately fails with `overloaded`. Default 1
   * s: a fifth of the usual deadline.
   */
  readonly waitMsMax: number
  /**
   * Maximum number of requests waiting for execution or for the parser; further requests fail with `overloaded`. One
   * session may occupy at most as much of the queue as remains free. Default 50,000: two and a half times
   * `clientRequestsMax`.
   */
  readonly queueMax: number
  /** Memory limit for the texts and parameters of waiting requests, enforced like `queueMax`. Default 64 MiB. */
  readonly queueBytesMax: number
  /** Maximum number of reads waiting for confirmation; further requests stay in the queue. Default 10,000. */
  readonly readsMax: number
  /** Memory limit for the responses of reads that are waiting for confirmation. Default 32 MiB. */
  readonly readsBytesMax: number
  /**
   * Time budget for responding, compiling and executing in one turn of the event loop. Remaining work continues in the
   * next turn. Deleting expired keys has a separate budget of the same size per batch. Default 10 ms.
   */
  readonly turnMsMax: number
  /** Bytes of stored values read per turn by work that is not charged for them; see `Heads`. Default 8 MiB. */
  readonly headsBytesMax: number
  /** Memory limit for the responses of one batch. The batch is closed before it exceeds the limit. Default 16 MiB. */
  readonly answersBytesMax: number
  /**
   * Memory for compiled programs. A shape that needs more than 3/8 of it is not cached. Default 40 MiB, with which
   * every program fits. Stored programs have a second cache of the same size.
   */
  readonly programCacheBytes: number
  /** A result larger than this is sent in full once, but is recorded without its values. Default 64 KiB. */
  readonly resultBytesMax: number
  /**
   * Maximum number and total size of the results held for one session. The session's record is a single row, which must
   * fit into a message between nodes. Above the size limit, results are recorded without their values. Above the count
   * limit, requests get `overloaded` until the client settles earlier ones. Defaults: 8,192 results and 2 MiB.
   */
  readonly sessionResultsMax: number
  readonly sessionBytesMax: number
  /** A session is dropped after this time without a change, measured by the time of decrees. Default one hour. */
  readonly sessionIdleMs: number
  /** The idle timeout of one-request sessions. Default ten minutes. */
  readonly oneShotIdleMs: number
  /**
   * Maximum number of sessions that one batch drops, or twice the number of its transactions if that is more. It is
   * limited so that expiry does not slow down batches. Default 100.
   */
  readonly dropsMax: number
  /**
   * Maximum number of expired keys that one batch deletes, or twice the number of its transactions if that is more. It
   * deletes fewer if `turnMsMax` has passed. Default 1,000.
   */
  readonly expiredMax: number
  /**
   * If an expiring owner has more keys than this, the deletion spans several decrees, with the owner deleted last
   * (`owner-deletion.ts`). Default 4,000: about 40 ms of work.
   */
  readonly ownedMax: number
  /** Like `ownedMax`, for the owners that one program deletes. By default, only the limits of the language apply. */
  readonly programOwnedMax: number
  /**
   * After an outage of the whole cluster, no key expires for this time, so that clients can renew theirs. Default 10 s.
   */
  readonly renewalMs: number
  /** Receives errors thrown by a `Respond`. The executor's state is consistent by then. By default they are ignored. */
  readonly onRespondError: (error: unknown) => void
}

export const DEFAULT_EXECUTOR_OPTIONS: ExecutorOptions = {
  costMax: undefined,
  etcdCostMax: 1_500_000,
  etcdWritesMax: 30_000,
  batchBytesMax: LIMITS.decreeBytesMax - 256 * KiB,
  batchRowsMax: 10_000,
  nearBatchBytes: 1 * MiB,
  waitMsMax: 1_000,
  queueMax: 50_000,
  queueBytesMax: 64 * MiB,
  readsMax: 10_000,
  readsBytesMax: 32 * MiB,
  turnMsMax: 10,
  headsBytesMax: 8 * MiB,
  answersBytesMax: 16 * MiB,
  programCacheBytes: 40 * MiB,
  resultBytesMax: 64 * KiB,
  sessionResultsMax: 8_192,
  sessionBytesMax: 2 * MiB,
  sessionIdleMs: 3_600_000,
  oneShotIdleMs: 600_000,
  dropsMax: 100,
  expiredMax: 1_000,
  ownedMax: 4_000,
  programOwnedMax: Number.POSITIVE_INFINITY,
  renewalMs: 10_000,
  onRespondError: () => undefined,
}
