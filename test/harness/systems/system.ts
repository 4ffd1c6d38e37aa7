import type { AccessOptions } from '../../../client/access.ts'

/** A system under load: local processes with fresh data. It is ready for use once started. */
export interface System {
  /** Name and version, and what the system guarantees before it responds. */
  readonly title: string
  /** Addresses of the servers that the callers use. */
  readonly addresses: readonly string[]
  /** The credentials that Decree's driver presents to the servers. */
  readonly access?: AccessOptions
  /** Rejects if a process exits unexpectedly. */
  readonly died?: Promise<never>
  /** The ids of the servers' processes. */
  processes(): readonly number[]
  /** The current progress, or null if the system does not report it. */
  progress(): Promise<Progress | null>
  /** Kills the processes and deletes their data. Idempotent. */
  stop(): Promise<void>
}

/** A system in which any server can serve watches. */
export interface WatchableSystem extends System {
  /** Addresses for a client with watches. It should use the first one, where watches are fastest. */
  watchersAddresses(): Promise<readonly string[]>
}

export interface Progress {
  /** Number of slots or log entries decided so far. */
  readonly slots: number
  /** The ballot or term, which changes when another leader is elected. */
  readonly term: number
}

/** The id of a server's process. */
export function runningPid(pid: number | undefined): number {
  if (pid === undefined) throw new Error('A server does not run.')
  return pid
}
