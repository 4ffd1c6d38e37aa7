import { setTimeout as sleep } from 'node:timers/promises'
import type { JudgedClients } from '../harness/callers/judged-clients.ts'
import type { Network } from '../harness/network/network.ts'
import type { Nodes } from '../harness/network/nodes.ts'
import type { Random } from '../support/random.ts'
import type { Drawn } from './draw.ts'
import type { Fault } from './faults.ts'

/** The environment in which a fault runs. */
export interface Field {
  readonly nodes: Nodes
  readonly network: Network
  readonly clients: JudgedClients
  readonly random: Random
  /** True once the storm is stopping. Faults must then repair what they have broken. */
  readonly isOver: boolean
  /** Waits for `ms`, or until the storm is stopping. */
  pause(ms: number): Promise<void>
}

/** Number of concurrent sequences of faults. */
const HANDS = 2
/** The delay before retrying a fault that is currently impossible, in ms. */
const RETRY_MS = 50
/** On a slow machine, a storm is extended until it is conclusive, up to this multiple of its normal duration. */
const LONGER_MAX = 3
/** How often to check whether the storm should stop, in ms. */
const LOOK_MS = 100

/**
 * Injects faults into a cluster under load. Resolves, once all faults are repaired, with the number of injections of
 * each kind. `isEnough` returns whether there have been enough commits.
 */
export async function storm(
  drawn: Drawn,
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
    if (ms > (isDone ? 1 : LONGER_MAX) * drawn.stormMs) over.abort()
  }, LOOK_MS)
  // Cycle through all kinds of faults in random order.
  const order = random.stream('queue')
  const left: Fault[] = []
  const next = (): Fault => {
    if (left.length === 0) left.push(...order.shuffled(drawn.faults))
    const fault = left.shift()
    if (fault === undefined) throw new Error('no fault was drawn')
    return fault
  }

  const hand = async (own: Random): Promise<void> => {
    const field: Field = {
      ...parts,
      random: own,
      get isOver() {
        return over.signal.aborted
      },
      pause: (ms) => sleep(ms, undefined, { signal: over.signal }).catch(() => undefined),
    }
    while (!field.isOver) {
      const fault = next()
      let hasStruck = await fault.strike(field)
      while (!hasStruck && !field.isOver) {
        await field.pause(RETRY_MS)
        hasStruck = await fault.strike(field)
      }
      if (hasStruck) counts.set(fault.name, (counts.get(fault.name) ?? 0) + 1)
      await field.pause(own.fraction() * drawn.restMs)
    }
  }
  const hands = Array.from({ length: HANDS }, (_, n) =>
    hand(random.stream(`hand ${n}`)).catch((thrown: unknown) => {
      over.abort()
      throw thrown
    }),
  )
  // If one sequence fails, wait until the others have repaired their faults.
  const ends = await Promise.allSettled(hands)
  clearInterval(watch)
  for (const end of ends) if (end.status === 'rejected') throw end.reason
  return counts
}
