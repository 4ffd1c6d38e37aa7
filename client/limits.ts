import { CONNECTION_OPTIONS } from '../proto/transport/channel-options.ts'
import { KiB, MiB } from '../proto/util/size.ts'

/** The client's limits. Sizes are encoded sizes in bytes, and times are in milliseconds. */
export const LIMITS = {
  /** Maximum size of a gRPC message, in both directions. The server has the same limit. */
  messageBytesMax: 8 * MiB,
  /**
   * Maximum size of a request. This is below `messageBytesMax` to leave room for the other fields of the enclosing gRPC
   * message. The server enforces stricter limits of its own.
   */
  requestBytesMax: 7 * MiB,
  /** Maximum size of a frame that batches several requests. Smaller frames let the server start processing sooner. */
  frameBytesMax: 1 * MiB,
  /**
   * Maximum number of requests in flight. Further calls wait in the client's queue. A call that is cancelled while
   * queued is guaranteed to have no effect.
   */
  inFlightMax: 4_096,
  /** Renewals and releases of locks may exceed `inFlightMax` by this number, even if the server is overloaded. */
  upkeepInFlightMax: 1_024,
  /** When the server is overloaded, the client lowers its limit on requests in flight, but never below this number. */
  inFlightMin: 16,
  /**
   * Maximum total size of the requests in flight, which the client keeps in memory for retries. A request that exceeds
   * this size is sent alone.
   */
  inFlightBytesMax: 16 * MiB,
  /** How many ids of replaced clusters a connection remembers. They must fit into the node's `knownRestoreBytesMax`. */
  replacedClustersMax: 16,
  /** Default call timeout. */
  timeoutMs: 5_000,
  /**
   * How long `close` waits for pending writes to be cancelled if the cluster executes nothing, and then for the locks to be
   * released.
   */
  closeLocksMs: 3_000,
  /** How long `close` waits for pending writes to be cancelled while the cluster is executing the connection's requests. */
  closeBacklogMsMax: 60_000,
  /** How often an active client refreshes a renewable access token, so that the token is replaced before it expires. */
  tokenMs: 10_000,
  /** How often the client sends its per-node latency measurements to the leader. See `LatencyReporter`. */
  nearnessMs: 3_000,
  /**
   * Maximum request timeout sent to the server. If a call has a longer timeout, the client resends the request each
   * time the server's timeout expires.
   */
  serverTimeoutMsMax: 600_000,
  /**
   * Initial connect timeout. When it expires, the client resolves the server's name again and starts over. The timeout
   * doubles with each attempt, up to `connectLastMs`.
   */
  connectMs: 3_000,
  connectLastMs: 12_000,
  /** Initial backoff after a failed connection attempt. It doubles up to `reconnectLastMs`. */
  reconnectFirstMs: 100,
  reconnectLastMs: 500,
  /**
   * How late a response can be before the client considers the server unresponsive and sends a copy of the request to
   * another server. The full timeout is this value plus the server's fastest recent response time.
   */
  silenceMs: 100,
  /**
   * If a server has sent any data within this period, the client does not consider it unresponsive, even if a response
   * is overdue (see `silenceMs`).
   */
  heardMs: 100,
  /**
   * Requests of at least this size can be slow to upload, so the client waits longer before it considers the server
   * unresponsive (see `takingInMs`).
   */
  largeBytes: 16 * KiB,
  /**
   * Extra time added to `silenceMs` and `heardMs` for a large request. During an upload, a healthy server may send
   * nothing but a progress report every 500 ms.
   */
  takingInMs: 600,
  /** The slowest upload rate that timeouts allow for: 1 Mbit/s. */
  slowBytesPerMs: 125,
  /**
   * How long a call waits for a response before trying another server. This limit applies even if the current server is
   * still sending data, because a reachable server may be partitioned from the rest of the cluster.
   */
  patienceMs: 2_000,
  /**
   * How long a node behind a proxy may stay silent before the client probes the stream. Applies only while requests are
   * pending.
   */
  proxyProbeMs: 1_000,
  /**
   * When connected through a proxy, the client replaces the stream if the node has sent nothing for this long. The
   * limit is extended by the time needed to upload the pending requests at `slowBytesPerMs`.
   */
  proxySilentMs: 3_000,
  /** How long the client waits before opening another stream through a proxy that has responded with status 429. */
  proxyRateLimitMs: 500,
  /**
   * While a server is unresponsive, the client probes other servers at this interval to find the leader. The probes are
   * shared by all pending calls.
   */
  probeMs: 20,
  /** A server counts as unreachable if it sends nothing within this time after the client starts connecting. */
  reachMs: 500,
  /**
   * If the leader is unreachable, the client sends its requests through another server for this long, and then tries
   * the leader again.
   */
  forwardingMs: 30_000,
  /**
   * After a failover, the client checks at this interval whether it can switch back to its first listed server. This
   * applies only if that server forwards requests to the leader.
   */
  failbackMs: 1_000,
  /**
   * When an idle client loses its last stream, it opens a new one after this delay. Without a stream, the client would
   * not learn of new members.
   */
  reopenMs: 500,
  /**
   * The client periodically checks for expired deadlines and unresponsive servers. It waits at least this long between
   * checks.
   */
  sweepMs: 10,
  /** The first backoff before a call is sent again. It doubles up to `retryLastMs` and is randomized. */
  retryFirstMs: 10,
  retryLastMs: 100,
  /** Maximum backoff between attempts to find the leader. All pending calls share one search. */
  searchLastMs: 20,
  /**
   * A call that failed with no effect is retried only if at least this much time remains before its deadline. With less
   * time, the retry could time out and turn a definite failure into an unknown outcome.
   */
  lastSendMs: 50,
  /**
   * How long the client avoids a server whose stream broke, even if other servers still report it as the leader. Those
   * servers may not have noticed the failure yet.
   */
  brokenMs: 200,
  /**
   * How long the client keeps querying the outcome of a call that timed out or was cancelled. The cluster retains the
   * result during that time.
   */
  outcomeQueryMs: 60_000,
  /**
   * Maximum number of timed-out or cancelled calls whose outcomes the client tracks. The oldest calls are dropped
   * first.
   */
  unknownOutcomesMax: 1_000,
  /**
   * Maximum size of the result that the client or the cluster retains for a timed-out or cancelled call. A larger
   * result is retained without its `value` and `reads` fields.
   */
  retainedResultBytesMax: 16 * KiB,
  /**
   * How long a batch of concurrent `change` calls waits for a slow callback before continuing without it. The timeout
   * doubles with each write conflict, up to 32 times its initial value.
   */
  changeWaitMs: 10,
  /**
   * If a `change` callback returns a value larger than this, the remaining calls go into a separate batch. That way,
   * they do not fail if the server rejects the large value.
   */
  changeBytesShared: 16 * KiB,
  /**
   * How many bytes of overwritten values `change` and `transact` send in one request, for indexes to check. Proxies
   * often limit a request to 1 MiB.
   */
  overwrittenBytesMax: 512 * KiB,
  /**
   * Transactions that conflict on the same key are retried one at a time. Each retry can block the next one for at most
   * this long.
   */
  turnMsMax: 100,
  /**
   * Maximum backoff after a conflict. The backoff is random. Its upper bound is proportional to the response time and
   * doubles with each conflict.
   */
  conflictLastMs: 1_000,
  /** Maximum number of entries requested per scan page. A page also ends at about 1 MiB. */
  pageEntriesMax: 500,
  /** Maximum number of keys per `getMany` call. It is slightly below what the program cost limit allows. */
  keysMax: 3_000,
  /** Maximum number of entries per `load` transaction. Larger transactions would delay other callers. */
  loadEntriesMax: 500,
  /** `load` stops adding entries to a transaction once they total this many bytes. */
  loadBytes: 256 * KiB,
  /** Maximum number of concurrent `load` transactions: enough to keep the cluster busy while using little memory. */
  loadsInFlightMax: 8,
  /** Maximum number of watches per connection. The server has the same limit per gRPC call. */
  watchesMax: 10_000,
  /**
   * Maximum size of the unread changes that a watch buffers. Once the buffer is full, the watch fetches no more changes
   * until the application catches up.
   */
  watchBytesMax: 4 * MiB,
  /**
   * When the application falls behind, a watch merges its unread batches into one. The application counts as behind if
   * both of these conditions hold:
   * - The buffer has reached `watchBatchesMax` batches or `watchBytesMax` bytes.
   * - The oldest batch has been waiting for at least `watchLagMs`.
   */
  watchBatchesMax: 1_000,
  watchLagMs: 200,
  /**
   * If a server sends nothing for this long, the client moves its watches to another server. A healthy server sends a
   * message every second, even if nothing has changed.
   */
  watchSilentMs: 3_000,
  /** How often the client checks whether a watch stream has been silent for `watchSilentMs`. */
  watchLookMs: 250,
  /**
   * While a large watch response is arriving, the server is considered healthy if it sends at least this many bytes
   * between checks (see `watchLookMs`). A few bytes are not enough, because even a partitioned node replies to pings.
   */
  watchPartBytes: 4 * KiB,
  /** Maximum backoff between attempts to find a server that serves watches. The initial backoff is `retryFirstMs`. */
  watchRetryLastMs: 1_000,
  /**
   * Maximum number of distinct program warnings ("notes") that a process emits. The client remembers each warning to
   * avoid repeating it, so this limit bounds memory use.
   */
  noteWarningsMax: 100,
  /**
   * Maximum number of entries in a connection's cache of stored programs that are known to write. On a cache miss, the
   * client tries a read-only request first, which wastes a round trip if the program does write.
   */
  knownWritersMax: 10_000,
} as const

/** Options for every grpc-js channel to a server. */
export const CHANNEL_OPTIONS = {
  ...CONNECTION_OPTIONS,
  'grpc.max_send_message_length': LIMITS.messageBytesMax,
  'grpc.max_receive_message_length': LIMITS.messageBytesMax,
  // Lets the server send the largest response without waiting for a window update, which would take a round trip.
  'grpc-node.flow_control_window': 4 * MiB,
  // gRPC's own backoff grows to 120 s, which would delay reconnecting to a restarted server.
  'grpc.initial_reconnect_backoff_ms': LIMITS.reconnectFirstMs,
  'grpc.max_reconnect_backoff_ms': LIMITS.reconnectLastMs,
} as const

/**
 * Options for a channel that opens a dedicated connection. By default, grpc-js reuses a shared connection, which may
 * still be in its reconnect backoff.
 */
export const OWN_CONNECTION_OPTIONS = { ...CHANNEL_OPTIONS, 'grpc.use_local_subchannel_pool': 1 } as const
