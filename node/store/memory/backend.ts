/**
 * Anything that can store key-value pairs, such as a file, a bucket or a table in another database. Pass a backend to
 * `createStorage` to get a `Storage` that a node can use. The node keeps a copy of all data in memory, and reads the
 * backend only at startup.
 */
export interface Backend {
  /** The name used in messages, such as `the bucket eu-1`. */
  readonly name: string
  /**
   * Opens the backend for one node. Must reject if another node has the backend open, because two nodes that share data
   * would break the cluster.
   *
   * Also rejects if the backend is unusable. The error may be a `StoreError`, for example with the code `corrupt` for
   * damaged data.
   */
  open(): Promise<OpenBackend>
}

/** A backend that has been opened for exclusive use by one node. */
export interface OpenBackend {
  /**
   * The stored data, which the node reads once, before its first write. Keys may come in any order. If a key occurs
   * more than once, its last pair wins, so a backend can simply replay all its writes in order.
   */
  readonly pairs: Iterable<Pair> | AsyncIterable<Pair>
  /**
   * Writes the pairs. The write must be atomic, even if the node or the machine crashes. Resolves when the pairs are
   * durable, meaning that they will survive a crash or power loss.
   *
   * Calls never overlap, and the keys in a call are distinct. A typical call writes a few small pairs; the maximum is
   * 500 pairs and 20 MiB.
   *
   * If the promise rejects, the node shuts down, and the pairs may or may not have been written. The promise must
   * settle promptly, because the node cannot acknowledge anything or shut down while a write is pending.
   */
  write(pairs: readonly Pair[]): Promise<void>
  /** Closes the backend. The node calls this only after its last write has finished. */
  close(): Promise<void>
}

/** A key-value pair. A null value deletes the key. */
export interface Pair {
  /** Up to 2,700 characters long. Contains only letters, digits, `-` and `_`. */
  readonly key: string
  /** Usually a few KiB; up to 8 MiB. */
  readonly value: Uint8Array | null
}
