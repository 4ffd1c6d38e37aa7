import { LIMITS } from '../shared/limits.ts'

const KiB = 1024
const MiB = 1024 * KiB

/** Limits of an executor. Sizes are in bytes, times in milliseconds. */
export interface ExecutorOptions {
  /** Maximum execution cost of a program. Defaults to the language's built-in limit. */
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
   * A batch is closed when the sum of its transaction count and its written keys reaches this limit. Encoding and
   * decoding a decree blocks the event loop, so batches must stay small. Default 10,000.
   */
  readonly batchRowsMax: number
  /**
   * When the members are close together, a batch is closed at this size, to limit how long encoding and decoding it
   * blocks the event loop. Default 1 MiB.
   */
  readonly nearBatchBytes: number
  /**
   * Maximum expected wait before a request is executed, estimated from the leader's recent throughput. If the estimate
   * exceeds this, or is too long for the request's deadline, the request immediately fails with `overloaded`. Default 1
   * s: a fifth of the usual deadline.
   */
  readonly waitMsMax: number
  /**
   * Maximum number of requests waiting for execution or for the parser; further requests fail with `overloaded`. A
   * single session's share of the queue may not exceed the space that is still free. Default 50,000, which is 2.5 times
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
  /**
   * Maximum bytes of stored values read per event loop turn by metadata-only lookups, which are not charged for value
   * size; see `Heads`. Default 8 MiB.
   */
  readonly headsBytesMax: number
  /** Memory limit for the responses of one batch. The batch is closed before it exceeds the limit. Default 16 MiB. */
  readonly answersBytesMax: number
  /**
   * Size of the compiled-program cache. A program that needs more than 3/8 of the cache is not cached. The default of
   * 40 MiB is large enough for any program. Stored programs have a second cache of the same size.
   */
  readonly programCacheBytes: number
  /**
   * Maximum size of a result recorded for retries. A larger result is sent in full in the first response, but is
   * recorded without its values. Default 64 KiB.
   */
  readonly resultBytesMax: number
  /**
   * Maximum number and total size of the results held for one session. The session's record is a single row, which must
   * fit into a message between nodes. Above the size limit, results are recorded without their values. Above the count
   * limit, requests fail with `overloaded` until the client acknowledges earlier results. Defaults: 8,192 results and 2
   * MiB.
   */
  readonly sessionResultsMax: number
  readonly sessionBytesMax: number
  /**
   * Session idle timeout, measured in decree time. A session that is unchanged for this long is dropped. Default one
   * hour.
   */
  readonly sessionIdleMs: number
  /** The idle timeout of one-request sessions. Default ten minutes. */
  readonly oneShotIdleMs: number
  /**
   * Maximum number of idle sessions dropped per batch, so that expiry does not slow batches down. For a large batch,
   * the limit rises to twice its transaction count. Default 100.
   */
  readonly dropsMax: number
  /**
   * Maximum number of expired keys deleted per batch. For a large batch, the limit rises to twice its transaction
   * count. Deletion stops early once it has taken `turnMsMax`. Default 1,000.
   */
  readonly expiredMax: number
  /**
   * If an expiring key owns more keys than this, they are deleted over several decrees, and the owner is deleted last
   * (see `owner-deletion.ts`). Default 4,000, which is about 40 ms of work.
   */
  readonly ownedMax: number
  /**
   * Like `ownedMax`, but applies when a program deletes owner keys rather than when they expire. By default, only the
   * language's limits apply.
   */
  readonly programOwnedMax: number
  /**
   * Grace period after a cluster-wide outage. No keys expire during it, so that clients can renew them. Default 10 s.
   */
  readonly renewalMs: number
  /**
   * Called when a response callback throws. The executor's state is consistent at that point. By default, such errors
   * are ignored.
   */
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
