import { closeSync, openSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import type { Ability, System } from './systems.ts'

/** The role of the node that the fault affects. */
export type Role = 'leader' | 'follower'

/** Repairs a fault. */
type Repair = () => Promise<unknown>

/** A fault that affects one node until it is repaired. */
export interface Fault {
  readonly name: FaultName
  /** The fault's display name in reports. */
  readonly title: string
  readonly needs?: Ability
  inject(system: System, node: string): Repair
  /**
   * The longest acceptable outage in ms when this fault hits the leader, or null for no limit. The outage is measured
   * by a caller that can fail over to any node.
   */
  readonly leaderMsMax: number | null
}

export type FaultName = 'nothing' | 'kill' | 'isolation' | 'cut' | 'stop' | 'disk'

/**
 * The longest acceptable outages, in ms. `FOLLOWER_MS_MAX` applies when a follower fails, and `RETURN_MS_MAX` applies
 * when any node rejoins.
 */
export const FOLLOWER_MS_MAX = 20
export const RETURN_MS_MAX = 20
/** At least this fraction of the trials must stay within the outage limits. */
export const PASS_RATE_MIN = 0.95

export const FAULTS: readonly Fault[] = [
  {
    name: 'nothing',
    title: 'nothing happens',
    inject: () => async () => undefined,
    leaderMsMax: null,
  },
  {
    name: 'kill',
    title: 'kill -9',
    inject: (system, node) => {
      const killed = system.processes.kill(node)
      return () => killed.then(() => system.start(node))
    },
    leaderMsMax: 250,
  },
  {
    name: 'isolation',
    title: 'isolated from its peers',
    needs: 'cut',
    inject: (system, node) => {
      const mend = system.cut(node, false)
      return async () => mend()
    },
    leaderMsMax: 500,
  },
  {
    name: 'cut',
    title: 'cut off from peers and callers',
    needs: 'cut',
    inject: (system, node) => {
      const mend = system.cut(node, true)
      return async () => mend()
    },
    leaderMsMax: 500,
  },
  {
    name: 'stop',
    title: 'SIGSTOP',
    inject: (system, node) => {
      system.processes.signal(node, 'SIGSTOP')
      return async () => system.processes.signal(node, 'SIGCONT')
    },
    leaderMsMax: 500,
  },
  { name: 'disk', title: 'disk full', needs: 'fillDisk', inject: fillDisk, leaderMsMax: 250 },
]

function fillDisk(system: System, node: string): Repair {
  const filler = join(system.processes.dataDirectory(node), 'filler')
  const file = openSync(filler, 'w')
  const bytes = Buffer.alloc(64 * 1024)
  try {
    while (writeSync(file, bytes) > 0);
  } catch {
    // The file system is full.
  }
  closeSync(file)
  return async () => {
    rmSync(filler)
    if (system.processes.pid(node) === undefined) await system.start(node)
  }
}
