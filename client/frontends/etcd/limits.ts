/** Limits on etcd requests. Sizes are in bytes, times in ms. */
export const LIMITS = {
  /** Large enough for a program's maximum parameter size. etcd's limit is 1.5 MiB. */
  requestBytesMax: 3 * 1024 * 1024,
  /** A connection's new requests are rejected while its requests and unread responses take more than this, in MB. A range may have many large values. */
  connectionMbMax: 256,
  /** The gRPC calls in progress on one connection. Each client that waits for a lock has one. */
  callsMax: 10_000,
  /** Calls with the header `hasleader: true` fail when the node has had no leader for this long. etcd's streams wait as long. */
  leaderlessMs: 3_000,
  /** For requests without a deadline. */
  timeoutMs: 7_000,
  timeoutMsMax: 600_000,
  /** How long a new connection may be silent. */
  silentMs: 10_000,
  /** The idle time before TCP keepalive probes start. */
  keepAliveMs: 60_000,
  /** The grace period for requests in progress at shutdown. */
  endingMs: 1_000,
} as const
