import { MESSAGE_BYTES_MAX, STREAM_WINDOW_BYTES } from '../../proto/transport/http2/frames.ts'

const KiB = 1024
const MiB = 1024 * KiB

/**
 * Bounds on messages, buffers and waiting requests. Sizes are in bytes, encoded; times are in milliseconds. The bounds
 * on programs and values are in lang/limits.ts.
 */
export const LIMITS = {
  /**
   * Maximum size of a gRPC message, on both ends of every connection. The limit is twice the size of the largest
   * decree, so any message with a decree, a value or a result fits. It also bounds the memory that a frame from an
   * unknown sender can use.
   */
  messageBytesMax: MESSAGE_BYTES_MAX,
  /**
   * A batch is closed before its decree exceeds this size, because followers vote only after they have received and
   * written the whole decree.
   */
  decreeBytesMax: 4 * MiB,
  /**
   * HTTP/2 flow-control window of a connection of grpc-js: twice that of a stream, so that one full stream does not block the
   * others.
   */
  connectionWindowBytes: 2 * STREAM_WINDOW_BYTES,
  /**
   * File descriptors reserved for the node itself: its data, its log and the threads of Node.js. A node that cannot
   * open its next log segment stops.
   */
  ownDescriptors: 48,
  /**
   * File descriptors reserved for each other node: connections in both directions, and attempts to reach a node that is
   * down.
   */
  peerDescriptors: 16,
  /**
   * Connections accepted beyond the client limit, only to report why the client is rejected. Further connections are
   * closed without a message.
   */
  refusedConnectionsMax: 16,
  /**
   * A frame to a peer is closed before it exceeds this size, unless a single message is larger, so that later messages do
   * not wait for it.
   */
  peerFrameBytesMax: 4 * MiB,
  /**
   * The largest frame that a correct peer sends: a decree with its ballots and configuration, plus some headroom. It is
   * below `messageBytesMax`, so that the receiver can log which peer sent an oversized frame. gRPC itself rejects
   * frames above `messageBytesMax`.
   */
  peerMessageBytesMax: 6 * MiB,
  /**
   * Maximum size of the messages queued for one peer, excluding heartbeats: four maximum-size decrees. Further messages
   * are dropped, which the protocol allows: a peer that lags this far catches up through a sync.
   */
  peerBufferBytesMax: 16 * MiB,
  /**
   * Number of revisions skipped when a backup restore begins, in case the old cluster's clocks were ahead. A very busy
   * cluster assigns this many revisions in a day. The gap also lets watches detect a restore.
   */
  restoreRevisions: 86_400_000_000,
  /** Maximum size of a row's key in the storage: lmdb's limit with pages of 4 KiB. */
  rowKeyBytesMax: 1_978,
  /** Maximum size of the heartbeats and election messages queued for one peer. Such messages are useless once stale. */
  livenessBufferBytesMax: 256 * KiB,
  /**
   * Maximum number of requests in one frame from a client. The node stores each request's offset until it decodes the
   * request.
   */
  clientFrameRequestsMax: 100_000,
  /**
   * How many bytes of a client's frame are decoded on arrival. The remaining requests, and any request above this size,
   * are queued for a later turn of the event loop.
   */
  clientAtOnceBytesMax: 64 * KiB,
  /**
   * How many bytes of queued client requests are decoded in one turn of the event loop. At least one request is always
   * decoded. Decoding takes a few nanoseconds per byte, and up to 40 ns if there are many small values.
   */
  clientTurnBytesMax: 512 * KiB,
  /**
   * Maximum size of a frame to a client, unless a single response is larger. Small frames let the client send its next
   * requests before it has decoded all responses, so the client and the node work in parallel.
   */
  clientFrameBytesMax: 48 * KiB,
  /**
   * The node stops reading from a client that has more than this in unread responses, because further requests would
   * only add to them.
   */
  clientBufferBytesMax: 4 * MiB,
  /**
   * Maximum size of the responses that are held for a slow client. Beyond it, the client is told to repeat its
   * requests.
   */
  clientBacklogBytesMax: 64 * MiB,
  /** Maximum number of unanswered requests on one stream. Further requests are rejected as `overloaded`. */
  clientRequestsMax: 20_000,
  /** Maximum size of a `RowsQuery`, which is decoded without yielding. */
  queryBytesMax: 256 * KiB,
  queryRangesMax: 4_096,
  /** Maximum number of watches in one call. */
  callWatchesMax: 10_000,
  /**
   * Maximum number of unanswered requests that a node has forwarded to the leader. Further requests are rejected as
   * `overloaded`.
   */
  forwardedRequestsMax: 50_000,
  /** Maximum total encoded size of the unanswered requests that a node has forwarded. */
  forwardedBytesMax: 64 * MiB,
  /** Maximum length of the request id that a caller of `Execute` may choose. */
  requestIdBytesMax: 256,
  /** Used if the caller sets no timeout. */
  requestTimeoutMs: 5_000,
  /** Upper bound of any request's timeout. It also keeps timers below their limit of 2^31 ms. */
  requestTimeoutMsMax: 600_000,
} as const

/**
 * Options for gRPC servers. Behavior that grpc-js has no option for is implemented in `node/connections`.
 * Channelz stays enabled although nothing queries it. Without channelz, `forceShutdown` in grpc-js 1.14 loses track of
 * connections, so a peer with an open connection would keep the process alive.
 */
export const SERVER_OPTIONS = {
  'grpc.max_send_message_length': LIMITS.messageBytesMax,
  'grpc.max_receive_message_length': LIMITS.messageBytesMax,
  // Pings idle clients to detect dead ones.
  'grpc.keepalive_time_ms': 20_000,
  // Long enough that gRPC never closes a connection because of a late ping response. `node/connections` judges liveness
  // from all incoming data instead.
  'grpc.keepalive_timeout_ms': 600_000,
  // The server's address comes from the host name alone; DNS may not supply a service config.
  'grpc.service_config_disable_resolution': 1,
} as const
