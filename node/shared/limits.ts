import { MESSAGE_BYTES_MAX, STREAM_WINDOW_BYTES } from '../../proto/transport/http2/frames.ts'
import { KiB, MiB } from '../../proto/util/size.ts'

/**
 * Limits on messages, buffers and pending requests. Sizes are in encoded bytes, and times are in milliseconds. The
 * limits on programs and values are in lang/limits.ts.
 */
export const LIMITS = {
  /**
   * Maximum size of a gRPC message, on both ends of every connection. At twice the size of the largest decree, it
   * leaves room for any decree, value or result. It also limits how much memory an untrusted sender can tie up with one
   * frame.
   */
  messageBytesMax: MESSAGE_BYTES_MAX,
  /**
   * Maximum size of a decree, and therefore of a batch of transactions. Larger decrees would add latency, because a
   * follower votes only after it has received and written the whole decree.
   */
  decreeBytesMax: 4 * MiB,
  /**
   * HTTP/2 flow-control window for a grpc-js connection. It is twice the per-stream window, so that one stalled stream
   * does not block the other streams.
   */
  connectionWindowBytes: 2 * STREAM_WINDOW_BYTES,
  /**
   * File descriptors reserved for the node's data files, its log and Node.js threads. The reserve is needed because a
   * node shuts down if it cannot open its next log segment.
   */
  ownDescriptors: 48,
  /**
   * File descriptors reserved per peer. They cover the connections in both directions, and reconnection attempts while
   * the peer is down.
   */
  peerDescriptors: 16,
  /**
   * Number of extra connections accepted beyond the client limit, solely to send those clients an error message.
   * Further connections are closed without a message.
   */
  rejectedConnectionsMax: 16,
  /**
   * Messages to a peer are batched into frames of up to this size, so that a large batch does not delay later messages.
   * An oversized message gets its own frame.
   */
  peerFrameBytesMax: MiB / 8,
  /**
   * Maximum size of a frame received from a peer. This is enough for the largest decree and its metadata.
   *
   * Keep this limit below `messageBytesMax`, or gRPC will reject an oversized frame before the node can log the sender.
   */
  peerMessageBytesMax: 6 * MiB,
  /**
   * Maximum total size of the messages queued for one peer, excluding heartbeats. This is enough for four maximum-size
   * decrees. Further messages are dropped. That is safe, because a lagging peer later requests the data that it missed.
   */
  peerBufferBytesMax: 16 * MiB,
  /** Maximum number of backups that a node serves concurrently. Each one keeps the files of a snapshot. */
  backupsMax: 16,
  /** Maximum size of a stored row key. Members of 0.9.0 cannot store a longer one. */
  rowKeyBytesMax: 1_978,
  /**
   * Maximum size of the heartbeats and election messages queued for one peer. The limit is low, because such messages
   * are useless once stale.
   */
  livenessBufferBytesMax: 256 * KiB,
  /**
   * Maximum number of requests in one client frame. The limit bounds memory use, because the node stores an offset for
   * each request that it has not decoded yet.
   */
  clientFrameRequestsMax: 100_000,
  /** The size of `ClientHello.known_restore`, which the node keeps for as long as the stream is open. */
  knownRestoreBytesMax: 4 * KiB,
  /**
   * How many bytes of a client's frame are decoded on arrival. Requests that do not fit wait for a later turn of the
   * event loop.
   */
  clientAtOnceBytesMax: 64 * KiB,
  /**
   * How many bytes of queued client requests are decoded in one turn of the event loop. Decoding this amount normally
   * takes a few ms, or up to about 20 ms with many small values. At least one request is always decoded.
   */
  clientTurnBytesMax: 512 * KiB,
  /**
   * Responses are batched into frames of up to this size. An oversized response gets its own frame. Small frames let
   * the client send its next requests before it has decoded all responses.
   */
  clientFrameBytesMax: 48 * KiB,
  /**
   * When a client's unread responses exceed this size, the node stops reading that client's requests, because more
   * requests would only increase the backlog.
   */
  clientBufferBytesMax: 4 * MiB,
  /**
   * Maximum total size of the responses buffered for a slow client. A response that does not fit is dropped, and the
   * client is asked to retry that request.
   */
  clientBacklogBytesMax: 64 * MiB,
  /** Maximum number of unanswered requests on one stream. Further requests are rejected as `overloaded`. */
  clientRequestsMax: 20_000,
  /** Maximum size of a `RowsQuery`. It is limited because decoding the query blocks the event loop. */
  queryBytesMax: 256 * KiB,
  queryRangesMax: 4_096,
  /** Maximum number of watches on one gRPC stream. */
  callWatchesMax: 10_000,
  /** Maximum size of the keys and range bounds that one run of a live query reads. */
  readSetBytesMax: 256 * KiB,
  /**
   * Maximum number of unanswered requests that a node has forwarded to the leader. Further requests are rejected as
   * `overloaded`.
   */
  forwardedRequestsMax: 50_000,
  /** Maximum total encoded size of the unanswered requests that a node has forwarded. */
  forwardedBytesMax: 64 * MiB,
  /** Maximum length of the request id that a caller of `Execute` may choose. */
  requestIdBytesMax: 256,
  /** The default request timeout. */
  requestTimeoutMs: 5_000,
  /** Maximum request timeout. It must stay below 2^31 ms, the longest delay that a timer supports. */
  requestTimeoutMsMax: 600_000,
} as const

/**
 * Options for gRPC servers. `node/connections` implements the features that grpc-js has no options for.
 *
 * Channelz must stay enabled even though nothing queries it. Without channelz, `forceShutdown` in grpc-js 1.14 loses
 * track of connections, so a peer with an open connection would keep the process alive.
 */
export const SERVER_OPTIONS = {
  'grpc.max_send_message_length': LIMITS.messageBytesMax,
  'grpc.max_receive_message_length': LIMITS.messageBytesMax,
  // Pings idle clients to detect dead ones.
  'grpc.keepalive_time_ms': 20_000,
  // This timeout is very long, so that gRPC does not close a connection just because a ping response is late.
  // `node/connections` detects dead connections instead, and counts any incoming data as a sign of life.
  'grpc.keepalive_timeout_ms': 600_000,
  // Stop gRPC from looking up a service config in DNS. Host names are still resolved.
  'grpc.service_config_disable_resolution': 1,
} as const
