import type { ClientBehaviour } from '../harness/callers/judged-clients.ts'
import type { Network } from '../harness/network/network.ts'
import type { Random } from '../support/random.ts'
import { WORKLOADS, type Workload } from '../workload/index.ts'
import { FAULTS, type Fault } from './faults.ts'

/**
 * The randomly chosen parameters of one chaos test round. A round uses only some of the fault kinds, so that each
 * selected kind occurs often.
 */
export interface RoundPlan {
  readonly stormMs: number
  readonly rotate: string
  readonly clientBehaviour: ClientBehaviour
  readonly workloads: readonly Workload[]
  readonly faults: readonly Fault[]
  /** Maximum time that a fault injection loop waits between two faults, in ms. */
  readonly restMs: number
}

export interface RoundOptions {
  readonly stormMs: number
  /** How often leadership rotates (the servers' `--rotate` option). Chosen at random if undefined. */
  readonly rotate: string | undefined
}

/** The time budget for each kind of fault, in ms. A longer test round can include more kinds. */
const STORM_MS_PER_KIND = 3_000
const KINDS_MIN = 3
const KINDS_MAX = 10

export function planRound(random: Random, { can, addresses }: Network, { stormMs, rotate }: RoundOptions): RoundPlan {
  const possible = FAULTS.filter(
    ({ needs, nodesMin = 0 }) => (needs === undefined || can.has(needs)) && addresses.length >= nodesMin,
  )
  const kinds = Math.min(KINDS_MAX, Math.max(KINDS_MIN, Math.floor(stormMs / STORM_MS_PER_KIND)))
  const makers = random.shuffled(WORKLOADS).slice(0, 2 + random.below(WORKLOADS.length - 1))
  return {
    stormMs,
    rotate: rotate ?? random.pick(['1s', '5s', 'off']),
    clientBehaviour: {
      clients: 2 + random.below(3),
      lanes: 2 + random.below(3),
      timeoutMs: random.pick([400, 1_000, 2_000]),
      thinkMs: random.pick([30, 60, 100]),
    },
    workloads: makers.map((make) => make()),
    faults: random.shuffled(possible).slice(0, kinds),
    restMs: random.pick([200, 800, 2_000]),
  }
}
