import { KiB, MiB } from '../../proto/util/size.ts'
import { LIMITS } from '../shared/limits.ts'

/** Limits of an executor. Sizes are in bytes, times in milliseconds. */
export interface ExecutorOptions {
  /** Maximum execution cost of a program. Defaults to the language's built-in limit. */
  readonly costMax: number | undefined
  /**
   * Maximum size of a batch's encoded body. A batch must be able to hold the largest transaction (3.5 MiB) and its
   * result, but the whole decree must stay below `LIMITS.decreeBytesMax`. Default 3.75 MiB.
   */
  readonly batchBytesMax: number
  /**
   * Maximum number of rows in a batch. Each transaction and each written key counts as one row. Batches must stay
   * small, because the event loop is blocked while a batch is encoded or decoded. Default 10,000.
   */
  readonly batchRowsMax: number
  /**
   * The target batch size on a low-latency network. Extra round trips are cheap there, so we prefer small batches that
   * block the event loop only briefly. On a high-latency network, batches can grow to `batchBytesMax`. Default 1 MiB.
   */
  readonly nearBatchBytes: number
  /**
   * The limit on queueing delay. When a request arrives, the leader estimates the delay from recent throughput. If the
   * estimate exceeds this limit, or the request risks missing its deadline, the request fails immediately with
   * `overloaded`. The default is 1 s, a fifth of the usual timeout.
   */
  readonly waitMsMax: number
  /**
   * Maximum number of requests waiting to be parsed or executed. Further requests fail with `overloaded`. For fairness,
   * a session can use at most half of the capacity left by the other sessions. Default 50,000.
   */
  readonly queueMax: number
  /** Like `queueMax`, but limits the total size of the queued requests' source code and parameters. Default 64 MiB. */
  readonly queueBytesMax: number
  /**
   * Maximum number of read responses that the node holds back while it confirms that it is still the leader. At the
   * limit, new requests stay in the queue. Default 10,000.
   */
  readonly readsMax: number
  /** Like `readsMax`, but limits the total size of the read responses. Default 32 MiB. */
  readonly readsBytesMax: number
  /**
   * How long the executor may spend compiling, running and answering requests before it yields to the event loop. Key
   * expiry gets its own budget of the same length for each batch. Default 10 ms.
   */
  readonly turnMsMax: number
  /** Like `turnMsMax`, but for consecutive reads while clients are also writing (see `ReadStreak`). Default 1 ms. */
  readonly readStreakMsMax: number
  /**
   * Maximum number of bytes that metadata lookups may read per event loop turn (see `MetadataCache`). Default 8 MiB. Looking up
   * a key's metadata also loads its whole value, and that work does not count toward `costMax`.
   */
  readonly metadataBytesMax: number
  /**
   * Maximum total size of one batch's responses. A transaction whose response does not fit waits for the next batch.
   * Default 16 MiB.
   */
  readonly responsesBytesMax: number
  /**
   * Size of the compiled-program cache. Default 40 MiB.
   *
   * A program is cached only if it fits in 3/8 of the cache. At the default size, every program fits.
   */
  readonly programCacheBytes: number
  /**
   * Limits the stored programs that are compiled in advance, and separately those that have been called. The two sets
   * share their programs. Default 256 MiB, which holds about 800 programs of ordinary size. These need about a quarter
   * of the estimate.
   */
  readonly storedCacheBytes: number
  /**
   * Maximum size of a result that is recorded to answer retries. If a result is larger, the first response is still
   * complete, but the response to a retry omits the values that the program read and returned. Default 64 KiB.
   */
  readonly resultBytesMax: number
  /**
   * Limits on the recorded results of one session. A session must stay small, because it is stored as a single row, and
   * that row must fit into a message between nodes.
   *
   * - Once a session holds `sessionResultsMax` results, new requests fail with `overloaded` until the client
   *   acknowledges earlier results. Default 8,192.
   * - Once the results total `sessionBytesMax` bytes, new results are recorded without the values that the program read
   *   and returned. Default 2 MiB.
   */
  readonly sessionResultsMax: number
  readonly sessionBytesMax: number
  /** A session is dropped if it has not changed for this long, as measured by decree timestamps. Default one hour. */
  readonly sessionIdleMs: number
  /**
   * Like `sessionIdleMs`, but for sessions that the node creates implicitly, e.g. to recognize a retried `Execute`
   * call. Default ten minutes.
   */
  readonly oneShotIdleMs: number
  /**
   * Limits how many idle sessions a batch removes, so that cleanup does not delay transactions. Default 100. The
   * effective limit is this value or twice the number of transactions in the batch, whichever is greater.
   */
  readonly dropsMax: number
  /**
   * Limits how many expired keys a batch deletes. Default 1,000. The effective limit is this value or twice the number
   * of transactions in the batch, whichever is greater. The time spent deleting is limited by `turnMsMax`.
   */
  readonly expiredMax: number
  /**
   * Maximum number of owned keys that one decree deletes when their owner expires. A larger deletion takes several
   * decrees, and removes the owner last (see `expiry/owner-deletion.ts`). Default 4,000, which is about 40 ms of work.
   */
  readonly ownedMax: number
  /**
   * Like `ownedMax`, but applies when a program deletes the owner. Unlimited by default, so the deletion is split
   * across decrees only if it would exceed another limit, such as `costMax`.
   */
  readonly programOwnedMax: number
  /**
   * How long key expiry stays suspended after a cluster-wide outage. This grace period lets clients renew their keys.
   * Default 10 s.
   */
  readonly renewalMs: number
  /**
   * Called when a response callback throws. The executor's state is consistent at that point. By default, such errors
   * are ignored.
   */
  readonly onRespondError: (error: unknown) => void
  /** Receives each transaction of a client that wrote, just before its response is sent. */
  readonly audit?: ((write: AuditedWrite) => void) | undefined
}

export const DEFAULT_EXECUTOR_OPTIONS: ExecutorOptions = {
  costMax: undefined,
  batchBytesMax: LIMITS.decreeBytesMax - 256 * KiB,
  batchRowsMax: 10_000,
  nearBatchBytes: 1 * MiB,
  waitMsMax: 1_000,
  queueMax: 50_000,
  queueBytesMax: 64 * MiB,
  readsMax: 10_000,
  readsBytesMax: 32 * MiB,
  turnMsMax: 10,
  readStreakMsMax: 1,
  metadataBytesMax: 8 * MiB,
  responsesBytesMax: 16 * MiB,
  programCacheBytes: 40 * MiB,
  storedCacheBytes: 256 * MiB,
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

/** A transaction that wrote. See "Audit log" in docs/operating/access.md. */
export interface AuditedWrite {
  readonly timeMs: number
  readonly revision: number
  readonly token: string | null
  readonly program: string | null
  readonly isStored: boolean
  readonly keys: readonly string[]
  /** The subset of `keys` that the transaction deleted. */
  readonly deleted: readonly string[]
  /** Whether the leader was deposed before it learned the outcome. */
  readonly isUnknown: boolean
}
