/** Limits on etcd requests. Sizes are in bytes, times in ms. */
export const LIMITS = {
  /**
   * The maximum request size. It exceeds etcd's limit of 1.5 MiB, because Decree can accept more data per transaction.
   */
  requestBytesMax: 3 * 1024 * 1024,
  /**
   * The memory limit for one connection's requests and unread responses, in MB. Above this limit, new requests on the
   * connection are rejected. The limit is high because a single range request may return many large values.
   */
  connectionMbMax: 512,
  /** The limit on the entries that one JSON request reads, in MB. The response's text must fit in the thread's heap. */
  jsonMbMax: 256,
  /** A range with a limit returns fewer entries than requested once it has used this share of its memory limit. */
  pageShare: 0.6,
  /** The maximum size of a request's encoded headers. Larger headers close the connection. */
  headerBlockBytesMax: 4 * 1024 * 1024,
  /**
   * The maximum number of concurrent gRPC calls on one connection. The limit is high because each pending lock request
   * keeps a call open.
   */
  callsMax: 10_000,
  /**
   * Calls with the header `hasleader: true` fail when the node has had no leader for this long. etcd uses the same
   * delay for its streams.
   */
  leaderlessMs: 3_000,
  /** The timeout for requests that have no deadline. */
  timeoutMs: 7_000,
  timeoutMsMax: 600_000,
  /** A new connection is closed if it sends no data within this time. */
  silentMs: 10_000,
  /** How long an HTTP/1.1 connection stays open between requests. Go's clients and proxies reuse one for 90 s. */
  idleMs: 120_000,
  /** The idle time before TCP keepalive probes start. */
  keepAliveMs: 60_000,
  /** The grace period for requests in progress at shutdown. */
  endingMs: 2_000,
} as const
