/** Bounds on requests of etcd's clients. Sizes are in bytes, times in ms. */
export const LIMITS = {
  /** A request with the largest parameters of a program. etcd takes 1.5 MiB. */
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
  /** After this silence, TCP checks whether the client is still there. */
  keepAliveMs: 60_000,
  /** How long a request in progress may take when the node stops. */
  endingMs: 1_000,
} as const
