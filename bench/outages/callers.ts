import { Callers } from '../../test/harness/callers/callers.ts'
import type { Task } from '../../test/harness/callers/load.ts'
import type { Setup } from '../../test/harness/callers/process.ts'
import { CLIENTS, type Network } from '../../test/harness/network/network.ts'
import { startEcho } from '../../test/harness/systems/echo.ts'
import type { Listener } from '../../test/harness/systems/listener.ts'
import type { System } from './systems.ts'

/** The number of calls per increment. `two` means a read followed by a write, as in the Perseus benchmark. */
export type Calls = 'one' | 'two'

/** The timeout is long so that a call can wait out any outage and still succeed. */
const CALL_TIMEOUT_MS = 60_000
/**
 * Calls per second for the control caller, which detects machine stalls by calling an echo server. The rate should be
 * high enough to catch stalls without adding noticeable load.
 */
const CONTROL_RATE = 300

/**
 * The clients that generate load during an outage trial. Each client runs in a separate process, so that a client whose
 * node has failed cannot slow down the other clients.
 */
export class TrialCallers {
  /** In order: one caller pinned to each node, the caller that uses all nodes, and the control caller. */
  readonly #callers: readonly Callers[]
  readonly #echo: Listener
  readonly #answersMs: number[][]

  /** Starts the callers and resolves once all of them are running. Each caller increments a separate counter. */
  static async start(system: System, network: Network, calls: Calls): Promise<TrialCallers> {
    const workload = calls === 'one' ? 'increment' : 'get-and-put'
    const start = async (servers: readonly string[], name: string): Promise<Callers> => {
      const keys = { keys: 1, valueBytes: 16, hasAccounts: true, prefix: `${name} ` }
      const setup: Setup = {
        driver: system.driver,
        addresses: servers,
        keys,
        callersMax: 1,
        timeoutMs: CALL_TIMEOUT_MS,
      }
      const callers = await Callers.start(setup, { onFork: (pid) => network.started(CLIENTS, pid) })
      await callers.fill()
      await callers.start({ workload, callers: 1, keepsTimes: true })
      return callers
    }
    const { echo, control } = await startControl()
    const tied = system.nodes.map((node, n) => start([node], `tied to ${n + 1}`))
    return new TrialCallers([...(await Promise.all([...tied, start(system.nodes, 'knows all')])), control], echo)
  }

  private constructor(callers: readonly Callers[], echo: Listener) {
    this.#callers = callers
    this.#echo = echo
    this.#answersMs = callers.map(() => [])
  }

  /**
   * Returns the times at which each caller's calls succeeded, as measured by `clockMs()`. Calling `forget()` clears the
   * recorded times.
   */
  async answersMs(): Promise<readonly (readonly number[])[]> {
    const looks = await Promise.all(this.#callers.map((callers) => callers.look()))
    looks.forEach(({ times }, n) => {
      for (let at = 2; at < times.length; at += 3) this.#answersMs[n]?.push(times[at] ?? Number.NaN)
    })
    return this.#answersMs
  }

  async forget(): Promise<void> {
    await this.answersMs()
    for (const times of this.#answersMs) times.length = 0
  }

  /** Throws an Error if a counter is inconsistent with the responses that its caller received. */
  async verify(): Promise<void> {
    for (const callers of this.#callers.slice(0, -1)) {
      await callers.stop()
      await callers.verify()
    }
  }

  async end(): Promise<void> {
    await Promise.all(this.#callers.map((callers) => callers.end()))
    await this.#echo.stop()
  }
}

/**
 * Starts the control caller, which calls an echo server instead of the system under test. That server only syncs a
 * small write and replies, so any delay comes from the machine's own CPU or disk.
 */
export async function startControl(): Promise<{ readonly echo: Listener; readonly control: Callers }> {
  const echo = await startEcho()
  const keys = { keys: 1, valueBytes: 16, hasAccounts: false, prefix: '' }
  const control = await Callers.start({ driver: 'echo', addresses: [echo.address], keys, callersMax: 1 })
  const task: Task = { workload: 'read', callers: 1, rate: CONTROL_RATE, keepsTimes: true }
  await control.start(task)
  return { echo, control }
}
