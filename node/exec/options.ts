import { LIMITS } from '../shared/limits.ts'

const KiB = 1024
const MiB = 1024 * KiB

/** Limits of an executor. Sizes are in bytes, times in milliseconds. */
export interface ExecutorOptions {
  /** Maximum execution cost of a program. Defaults to the language's built-in limit. */
  readonly costMax: number | undefined
  /**
   * Cost limit for programs from the etcd port. They need their own limit, because etcd deletes a whole range or lease
   * in one revision, however large it is. The default of 1,500,000 is enough to count and delete `etcdWritesMax` keys
   * with values of about 3 KB.
   */
  readonly etcdCostMax: number
  /**
   * Maximum number of keys that a program from the etcd port may write. Encoding or decoding a decree blocks the event
   * loop, and this limit keeps that pause well below the heartbeat timeout. Default 30,000.
   */
  readonly etcdWritesMax: number
  /**
   * Maximum size of a batch's encoded body. The default of 3.75 MiB keeps the whole decree below
   * `LIMITS.decreeBytesMax`. It also leaves room for the largest possible transaction (3.5 MiB) and its result.
   */
  readonly batchBytesMax: number
  /**
   * A batch is closed when it reaches this many rows. Each transaction and each written key counts as one row. Batches
   * must stay small, because encoding and decoding a decree blocks the event loop. Default 10,000.
   */
  readonly batchRowsMax: number
  /**
   * The size at which a batch is closed when latency between the members is low. Smaller batches block the event loop
   * for less time during encoding and decoding. Default 1 MiB.
   */
  readonly nearBatchBytes: number
  /**
   * The limit on queueing delay. When a request arrives, the leader uses its recent throughput to estimate how long the
   * request would wait. The request fails immediately with `overloaded` if the estimate exceeds this limit or is too
   * long for the request's deadline. The default is 1 s, a fifth of the usual timeout.
   */
  readonly waitMsMax: number
  /**
   * Maximum number of requests waiting for execution or for the parser. Further requests fail with `overloaded`. A
   * single session may use at most half of the space that the other sessions leave free. Default 50,000, which is 2.5
   * times the limit per stream (`LIMITS.clientRequestsMax`).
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
   * Maximum number of bytes that metadata lookups may read per event loop turn. These lookups need their own limit,
   * because they read whole rows but are not charged for value size (see `Heads`). Default 8 MiB.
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
   * Limits on the results held for one session. They are needed because a session is stored as a single row, which must
   * fit into a message between nodes.
   *
   * - `sessionResultsMax` limits the count. Further requests fail with `overloaded` until the client acknowledges
   *   earlier results. Default 8,192.
   * - `sessionBytesMax` limits the total size. Further results are recorded without their values. Default 2 MiB.
   */
  readonly sessionResultsMax: number
  readonly sessionBytesMax: number
  /** A session is dropped if it has not changed for this long, as measured by decree timestamps. Default one hour. */
  readonly sessionIdleMs: number
  /** The idle timeout of sessions that exist for just one request. Default ten minutes. */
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
   * Like `ownedMax`, but applies when a program deletes the owner. The default is infinity, so the deletion is spread
   * over several decrees only if it would otherwise exceed the language's limits.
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
