import { CONNECTION_OPTIONS } from '../proto/transport/channel-options.ts'

const KiB = 1024
const MiB = 1024 * KiB

/** The client's limits. Sizes are in bytes as encoded, times in milliseconds. */
export const LIMITS = {
  /** Maximum size of a gRPC message, in both directions. The server has the same limit. */
  messageBytesMax: 8 * MiB,
  /** Maximum size of a request, which leaves room for the rest of the message. The server's own limits are lower. */
  requestBytesMax: 7 * MiB,
  /** Maximum size of a frame with several requests. Small frames let the server start on the first ones sooner. */
  frameBytesMax: 1 * MiB,
  /**
   * Maximum number of requests in flight. Further calls queue in the client, where cancelling them has a known outcome.
   */
  inFlightMax: 4_096,
  /** The limit on requests in flight is never reduced below this, however overloaded the server is. */
  inFlightMin: 16,
  /** Maximum total size of the requests in flight, which are retained for retries. A larger request is sent alone. */
  inFlightBytesMax: 16 * MiB,
  /** Default timeout of a call. */
  timeoutMs: 5_000,
  /**
   * While there are calls, a renewable access token is refreshed at this interval, so that it is replaced before it
   * expires.
   */
  tokenMs: 10_000,
  /** How often the client reports its latency to each node to the leader. See `Nearness`. */
  nearnessMs: 3_000,
  /**
   * Maximum timeout sent to the server with a request. If the call's deadline is later, the request is then retried.
   */
  serverTimeoutMsMax: 600_000,
  /**
   * If a connection takes longer than this, the client resolves the server's name again and starts over. The time
   * doubles with each attempt, up to `connectLastMs`.
   */
  connectMs: 3_000,
  connectLastMs: 12_000,
  /** The first pause after a failed attempt to connect. It doubles up to `reconnectLastMs`. */
  reconnectFirstMs: 100,
  reconnectLastMs: 500,
  /**
   * A server counts as silent if a response takes this much longer than its fastest recent one. The client then also
   * tries another server.
   */
  silenceMs: 100,
  /** A server that has sent anything within this time counts as busy rather than silent. */
  heardMs: 100,
  /**
   * For requests above this size, which may take long to transfer, `takingInMs` is added to `silenceMs` and `heardMs`.
   */
  largeBytes: 16 * KiB,
  /** Extra time for large requests. While a server receives one, it reports its progress every half second. */
  takingInMs: 600,
  /** The slowest upload that is expected: 1 Mbit/s. */
  slowBytesPerMs: 125,
  /**
   * After this time, a call tries another server even if the current one keeps sending, because it may be partitioned.
   */
  patienceMs: 2_000,
  /** Behind a proxy, a stream with pending requests is probed after this time without data from the node. */
  proxyProbeMs: 1_000,
  /**
   * Behind a proxy, a stream is replaced after this time without data from the node, plus the time needed to upload its
   * pending requests at `slowBytesPerMs`.
   */
  proxySilentMs: 3_000,
  /** After a proxy has responded with status 429, no stream is opened through it for this time. */
  proxyRateLimitMs: 500,
  /**
   * How often other servers are asked for the leader while one is silent. A single call probes on behalf of all calls.
   */
  probeMs: 20,
  /** A server that has still sent nothing after this time counts as unreachable, even though other servers respond. */
  reachMs: 500,
  /**
   * How long requests to an unreachable leader are forwarded through another server before the leader is tried again.
   */
  passOnMs: 30_000,
  /**
   * How often the client tries to switch back to the first server in its list. Applies only if that server forwards
   * requests to the leader.
   */
  homeMs: 1_000,
  /**
   * How long an idle client waits to open a new stream after its last one closes. It needs a stream to learn of new
   * members.
   */
  reopenMs: 500,
  /** Interval of the checks for deadlines and silent servers, while a call is late. */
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
   * A call that has had no effect is not retried with less than this time left, because a retry that times out would
   * make the outcome unknown.
   */
  lastSendMs: 50,
  /**
   * A server whose stream broke within this time is skipped, even if other servers, which may be out of date, name it
   * as leader.
   */
  brokenMs: 200,
  /**
   * How long the client keeps querying the outcome of a call that timed out or was cancelled. The cluster retains the
   * result during that time.
   */
  doubtMs: 60_000,
  /** Maximum number of pending outcome queries, and of stored outcomes. The oldest are dropped first. */
  doubtsMax: 1_000,
  /** An outcome larger than this is stored without its values, both in the client and in the cluster. */
  doubtBytesMax: 16 * KiB,
  /**
   * How long `change` waits for one caller's callback before it continues with other callers for the same key. The wait
   * doubles each time that caller has a conflict, up to a factor of 32.
   */
  changeWaitMs: 10,
  /** `change` adds no more callers to a batch once the value exceeds this size. */
  changeBytesShared: 16 * KiB,
  /** While a transaction retries after a conflict, other transactions on the same key wait for at most this long. */
  turnMsMax: 100,
  /**
   * Maximum backoff after a conflict. The backoff limit starts at twice the response time and doubles with each
   * conflict.
   */
  conflictLastMs: 1_000,
  /** Maximum number of entries that a page of a scan asks for. The cost limit of programs may allow fewer. */
  pageEntriesMax: 500,
  /** The intended size of a page, estimated from the entries of the previous page. */
  pageBytes: 1 * MiB,
  /** Maximum number of keys of a `getMany`. The cost limit of programs allows a few more. */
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
   * A watch merges its buffered batches when their number reaches this limit or the buffer is full, provided that the
   * oldest batch has waited for `watchLagMs`.
   */
  watchBatchesMax: 1_000,
  watchLagMs: 200,
  /** Watches switch to another server after this much silence. A healthy server sends something every second. */
  watchSilentMs: 3_000,
  /** How often `watchSilentMs` is checked. */
  watchLookMs: 250,
  /**
   * This many bytes between two checks indicate that a large response is arriving. Fewer may be ping responses, which a
   * node sends even if it has lost contact with the other nodes.
   */
  watchPartBytes: 4 * KiB,
  /** Maximum backoff between attempts to find a server that serves watches. The initial backoff is `retryFirstMs`. */
  watchRetryLastMs: 1_000,
  /** Maximum number of different notes that a process emits as warnings. It remembers each one, so as not to repeat it. */
  noteWarningsMax: 100,
  /** A connection remembers up to this many stored programs that write. Calling a forgotten one costs a round trip. */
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

/** Options for a channel with a dedicated connection. A shared connection may still be backing off. */
export const OWN_CONNECTION_OPTIONS = { ...CHANNEL_OPTIONS, 'grpc.use_local_subchannel_pool': 1 } as const
