/** Bounds on requests of etcd's clients. Sizes are in bytes, times in ms. */
export const LIMITS = {
  /** A request with the largest parameters of a program. etcd takes 1.5 MiB. */
  requestBytesMax: 3 * 1024 * 1024,
  /** What the requests and responses of one connection may take in memory, in MB. A range may have many large values. */
  connectionMbMax: 256,
  /** For requests without a deadline. */
  timeoutMs: 7_000,
  timeoutMsMax: 600_000,
  /** How long a new connection may be silent. */
  silentMs: 10_000,
  /** How long a request in progress may take when the node stops. */
  endingMs: 1_000,
} as const
