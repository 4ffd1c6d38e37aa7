import { setTimeout as sleep } from 'node:timers/promises'
import type { JudgedClients } from '../harness/callers/judged-clients.ts'
import type { Network } from '../harness/network/network.ts'
import type { Nodes } from '../harness/network/nodes.ts'
import type { Random } from '../support/random.ts'
import type { RoundPlan } from './draw.ts'
import type { Fault } from './faults.ts'

/** The environment in which a fault runs. */
export interface FaultContext {
  readonly nodes: Nodes
  readonly network: Network
  readonly clients: JudgedClients
  readonly random: Random
  /** True when fault injection must stop. Every fault that is still active must then be reverted. */
  readonly isOver: boolean
  /** Waits for `ms`, but returns early if the fault injection phase ends. */
  pause(ms: number): Promise<void>
}

/** The number of fault injection loops that run concurrently. */
const INJECTOR_COUNT = 2
/** The delay before retrying a fault that could not be injected, in ms. */
const RETRY_MS = 50
/**
 * The maximum duration of fault injection, as a multiple of the planned duration. A slow machine may need extra time to
 * reach the required number of commits and inject every kind of fault.
 */
const OVERRUN_FACTOR_MAX = 3
/** How often to check whether fault injection should stop, in ms. */
const POLL_MS = 100

/**
 * Injects faults into a cluster under load, and waits until every fault is repaired. Returns how many times each kind
 * of fault was injected. `isEnough` reports whether the required number of commits has been reached.
 */
export async function storm(
  drawn: RoundPlan,
  parts: { readonly nodes: Nodes; readonly network: Network; readonly clients: JudgedClients },
  random: Random,
  isEnough: () => boolean,
): Promise<ReadonlyMap<string, number>> {
  const counts = new Map(drawn.faults.map(({ name }) => [name, 0]))
  const over = new AbortController()
  const beganMs = performance.now()
  const watch = setInterval(() => {
    const ms = performance.now() - beganMs
    const isDone = isEnough() && [...counts.values()].every((count) => count > 0)
    if (ms > (isDone ? 1 : OVERRUN_FACTOR_MAX) * drawn.stormMs) over.abort()
  }, POLL_MS)
  // Cycle through all kinds of faults in random order.
  const order = random.stream('queue')
  const left: Fault[] = []
  const next = (): Fault => {
    if (left.length === 0) left.push(...order.shuffled(drawn.faults))
    const fault = left.shift()
    if (fault === undefined) throw new Error('no fault was selected')
    return fault
  }

  const runInjector = async (own: Random): Promise<void> => {
    const field: FaultContext = {
      ...parts,
      random: own,
      get isOver() {
        return over.signal.aborted
      },
      pause: (ms) => sleep(ms, undefined, { signal: over.signal }).catch(() => undefined),
    }
    while (!field.isOver) {
      const fault = next()
      let wasInjected = await fault.strike(field)
      while (!wasInjected && !field.isOver) {
        await field.pause(RETRY_MS)
        wasInjected = await fault.strike(field)
      }
      if (wasInjected) counts.set(fault.name, (counts.get(fault.name) ?? 0) + 1)
      await field.pause(own.fraction() * drawn.restMs)
    }
  }
  const injectors = Array.from({ length: INJECTOR_COUNT }, (_, n) =>
    runInjector(random.stream(`hand ${n}`)).catch((thrown: unknown) => {
      over.abort()
      throw thrown
    }),
  )
  // If one injection loop throws, let the other loops repair their faults before rethrowing the error.
  const ends = await Promise.allSettled(injectors)
  clearInterval(watch)
  for (const end of ends) if (end.status === 'rejected') throw end.reason
  return counts
}
