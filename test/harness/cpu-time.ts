import { readdirSync, readFileSync } from 'node:fs'

/** The unit of CPU time in /proc: a hundredth of a second on every Linux system that Node.js supports. */
const TICK_US = 10_000

/**
 * Returns the total CPU time of a process and its children, in microseconds, or null if it is unavailable. The total
 * covers all threads, and includes children that have already exited.
 */
export function cpuTimeUs(pid: number): number | null {
  const own = statOf(pid)
  if (own === null) return null
  const children = listPids('/proc').map((name) => statOf(Number(name)))
  return children.reduce(
    (total, child) => total + (child?.parent === pid ? child.ownUs + child.endedUs : 0),
    own.ownUs + own.endedUs,
  )
}

interface Stat {
  readonly parent: number
  readonly ownUs: number
  /** CPU time of child processes that have exited. */
  readonly endedUs: number
}

function statOf(pid: number): Stat | null {
  const text = readProc(`${pid}/stat`)
  if (text === null) return null
  // Skip past the second field, the command name in parentheses, because it may contain spaces or parentheses.
  const fields = text
    .slice(text.lastIndexOf(')') + 2)
    .split(' ')
    .map(Number)
  const [parent = Number.NaN, user, system, endedUser, endedSystem] = [1, 11, 12, 13, 14].map((n) => fields[n])
  const ownUs = (Number(user) + Number(system)) * TICK_US
  const endedUs = (Number(endedUser) + Number(endedSystem)) * TICK_US
  return Number.isNaN(parent + ownUs + endedUs) ? null : { parent, ownUs, endedUs }
}

/** The one-minute load average, or null if unavailable. */
export function loadAverage(): number | null {
  const load = Number.parseFloat(readProc('loadavg') ?? '')
  return Number.isNaN(load) ? null : load
}

/** CPU time of this process in microseconds. */
export function ownCpuTimeUs(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

/** CPU time of all processors since the machine started, in microseconds. */
export interface MachineTime {
  readonly totalUs: number
  /** Busy time, summed over all processors. */
  readonly busyUs: number
  /** Steal time: CPU time that the hypervisor gave to other virtual machines. */
  readonly stolenUs: number
}

/** Reads the machine's CPU time counters from `/proc/stat`. Returns null if they are unavailable. */
export function machineTime(): MachineTime | null {
  const fields = readProc('stat')?.split('\n')[0]?.trim().split(/\s+/).slice(1, 9).map(Number)
  if (fields === undefined || fields.length < 8 || fields.some(Number.isNaN)) return null
  const [user = 0, nice = 0, system = 0, idle = 0, waiting = 0, interrupts = 0, softInterrupts = 0, stolen = 0] = fields
  const busy = user + nice + system + interrupts + softInterrupts
  return { totalUs: (busy + idle + waiting + stolen) * TICK_US, busyUs: busy * TICK_US, stolenUs: stolen * TICK_US }
}

function readProc(name: string): string | null {
  try {
    return readFileSync(`/proc/${name}`, 'utf8')
  } catch {
    return null
  }
}

/** Lists the process ids in `directory` (`/proc`). Returns an empty list if the directory does not exist. */
function listPids(directory: string): readonly string[] {
  try {
    return readdirSync(directory).filter((name) => /^\d+$/.test(name))
  } catch {
    return []
  }
}
