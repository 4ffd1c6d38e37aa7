import { CONNECTION_OPTIONS } from '../proto/transport/channel-options.ts'

const KiB = 1024
const MiB = 1024 * KiB

/** The client's limits. Sizes are encoded sizes in bytes, and times are in milliseconds. */
export const LIMITS = {
  /** Maximum size of a gRPC message, in both directions. The server has the same limit. */
  messageBytesMax: 8 * MiB,
  /**
   * Maximum size of a request. This is below the gRPC message limit, to leave space for the enclosing frame. The server
   * applies stricter limits to programs and parameters.
   */
  requestBytesMax: 7 * MiB,
  /** Maximum size of a frame that batches several requests. Smaller frames let the server start processing sooner. */
  frameBytesMax: 1 * MiB,
  /**
   * Maximum number of requests in flight. Further calls wait in the client's queue. A call that is cancelled while
   * queued is guaranteed to have no effect.
   */
  inFlightMax: 4_096,
  /** When the server is overloaded, the client lowers its limit on requests in flight, but never below this number. */
  inFlightMin: 16,
  /**
   * Maximum total size of the requests in flight, which the client keeps in memory for retries. A request that exceeds
   * this size is sent alone.
   */
  inFlightBytesMax: 16 * MiB,
  /** Default call timeout. */
  timeoutMs: 5_000,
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
   * A server is considered silent once a response takes this much longer than the server's fastest recent response. The
   * client then tries another server as well.
   */
  silenceMs: 100,
  /**
   * If a response is late but the server has sent other data within this time, the server is considered busy rather
   * than silent (see `silenceMs`).
   */
  heardMs: 100,
  /**
   * Requests above this size count as large. They can be slow to upload, so the client waits longer before it considers
   * the server silent (see `takingInMs`).
   */
  largeBytes: 16 * KiB,
  /**
   * Extra time that is added to `silenceMs` and `heardMs` while a server is receiving a large request. During the
   * upload, the server reports its progress every half second.
   */
  takingInMs: 600,
  /** The slowest upload rate that timeouts allow for: 1 Mbit/s. */
  slowBytesPerMs: 125,
  /**
   * How long a call waits for its response before it tries another server. This applies even if the current server is
   * still sending other data, because it may be partitioned from the rest of the cluster.
   */
  patienceMs: 2_000,
  /**
   * When connected through a proxy, the client probes the stream if requests are pending and the node has sent nothing
   * for this long.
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
   * While a server is unresponsive, the client probes other servers at this interval to find the leader. A single call
   * probes on behalf of all calls.
   */
  probeMs: 20,
  /** A server counts as unreachable if it sends nothing within this time after the client starts connecting. */
  reachMs: 500,
  /**
   * If the leader is unreachable, the client sends its requests through another server for this long, and then tries
   * the leader again.
   */
  passOnMs: 30_000,
  /**
   * How often the client tries to switch back to the first server in its list. Applies only if that server forwards
   * requests to the leader.
   */
  homeMs: 1_000,
  /**
   * When an idle client loses its last stream, it opens a new one after this delay. Even an idle client needs a stream
   * to learn of new members.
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
  /**
   * Maximum backoff while the leader is unknown. During that time, a single call searches for the leader on behalf of
   * all calls.
   */
  searchLastMs: 20,
  /**
   * A call that failed with no effect is retried only if at least this much time remains before its deadline. With less
   * time, the retry could time out and turn a definite failure into an unknown outcome.
   */
  lastSendMs: 50,
  /**
   * How long the client avoids a server after its stream breaks. This applies even if other servers name it as the
   * leader, because their information may be stale.
   */
  brokenMs: 200,
  /**
   * How long the client keeps querying the outcome of a call that timed out or was cancelled. The cluster retains the
   * result during that time.
   */
  doubtMs: 60_000,
  /**
   * Maximum number of timed-out or cancelled calls whose outcome the client keeps querying (see `doubtMs`). The same
   * limit applies to the outcomes that it has stored. The oldest are dropped first.
   */
  doubtsMax: 1_000,
  /**
   * The outcome of a timed-out or cancelled call is stored without its values if it exceeds this size. This applies
   * both in the client and in the cluster.
   */
  doubtBytesMax: 16 * KiB,
  /**
   * `change` batches concurrent updates to a key, and runs their callbacks in turn. If a callback takes longer than
   * this, the batch proceeds without that update. An update's time limit doubles after each of its first five write
   * conflicts.
   */
  changeWaitMs: 10,
  /** `change` stops adding concurrent updates to a batch once the key's new value exceeds this size. */
  changeBytesShared: 16 * KiB,
  /** While a transaction retries after a conflict, other transactions on the same key wait for at most this long. */
  turnMsMax: 100,
  /**
   * Maximum backoff after a conflict. The backoff limit starts at twice the response time and doubles with each
   * conflict.
   */
  conflictLastMs: 1_000,
  /** Maximum number of entries requested per scan page. The program cost limit may force smaller pages. */
  pageEntriesMax: 500,
  /** Target size of a scan page. The number of entries to request is estimated from the previous page. */
  pageBytes: 1 * MiB,
  /** Maximum number of keys per `getMany` call. It is slightly below what the program cost limit allows. */
  keysMax: 3_000,
  /** Maximum number of entries per `load` transaction. More would delay other callers. */
  loadEntriesMax: 500,
  /** `load` starts a new transaction when the entries reach this size. */
  loadBytes: 256 * KiB,
  /** Maximum number of concurrent `load` transactions: enough to keep the cluster busy while using little memory. */
  loadsInFlightMax: 8,
  /** Maximum number of watches per connection. The server has the same limit per gRPC call. */
  watchesMax: 10_000,
  /** A watch buffers this many bytes for a slow reader. It fetches further changes when the reader has caught up. */
  watchBytesMax: 4 * MiB,
  /**
   * When the application falls behind, a watch merges its unread batches into one. Two conditions must hold:
   * - The buffer has reached `watchBatchesMax` batches or `watchBytesMax` bytes.
   * - The oldest batch has been waiting for at least `watchLagMs`.
   */
  watchBatchesMax: 1_000,
  watchLagMs: 200,
  /** Watches switch to another server after this much silence. A healthy server sends something every second. */
  watchSilentMs: 3_000,
  /** How often the client checks whether a watch stream has been silent for `watchSilentMs`. */
  watchLookMs: 250,
  /**
   * If this many bytes arrive between two silence checks, a large response is in transit, so the watch stream counts as
   * alive. Fewer bytes could be just ping responses, which even a partitioned node sends.
   */
  watchPartBytes: 4 * KiB,
  /** Maximum backoff between attempts to find a server that serves watches. The initial backoff is `retryFirstMs`. */
  watchRetryLastMs: 1_000,
  /**
   * Maximum number of distinct warnings about likely mistakes in programs ("notes") that a process emits. The limit
   * bounds memory use, because each warning is remembered to avoid repeating it.
   */
  noteWarningsMax: 100,
  /**
   * The client first tries a stored program as read-only, which wastes a round trip if the program can write. Each
   * connection therefore caches the names of programs that can write. This is the maximum number of cached names.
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
