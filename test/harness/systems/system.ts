import type { AccessOptions } from '../../../client/access.ts'

/** A system to benchmark. Its servers run as local processes and start with no data. */
export interface System {
  /** The system's name, version and durability guarantee. */
  readonly title: string
  /** The server addresses to which the benchmark sends requests. */
  readonly addresses: readonly string[]
  /** The credentials that Decree's driver presents to the servers. */
  readonly access?: AccessOptions
  /** Rejects if a process exits unexpectedly. */
  readonly died?: Promise<never>
  /** Returns the process ids of the servers. */
  processes(): readonly number[]
  /** Returns the current consensus log position and term, or null if the system does not report them. */
  progress(): Promise<Progress | null>
  /** Kills the processes and deletes their data. Idempotent. */
  stop(): Promise<void>
}

/** A system that supports watches on every server. */
export interface WatchableSystem extends System {
  /** Returns the addresses for watch clients. Clients should prefer the first, which serves watches fastest. */
  watchersAddresses(): Promise<readonly string[]>
}

export interface Progress {
  /** Number of slots or log entries decided so far. */
  readonly slots: number
  /** The ballot or term, which changes when another leader is elected. */
  readonly term: number
}

/** Returns `pid`, or throws if it is undefined because the server is not running. */
export function runningPid(pid: number | undefined): number {
  if (pid === undefined) throw new Error('A server is not running.')
  return pid
}
