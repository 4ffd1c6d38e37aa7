import type { Condition, Network, Path } from '../../test/harness/network/network.ts'

/** A simulated geographic region, which hosts one node and one benchmark client. */
export interface Region {
  readonly name: string
  /**
   * How many milliseconds each system takes to increment a counter from this region, according to the CASPaxos paper
   * (Rystsov, arXiv 1802.07000, section 3.2).
   */
  readonly paper: { readonly gryadka: number; readonly etcd: number; readonly mongodb: number }
  /** The latency target for incrementing a counter from this region, in ms. Assumes optimal leader placement. */
  readonly wantedMsMax: number
}

export const REGIONS = [
  { name: 'West US 2', paper: { gryadka: 47, etcd: 679, mongodb: 1_086 }, wantedMsMax: 30 },
  { name: 'West Central US', paper: { gryadka: 47, etcd: 718, mongodb: 1_168 }, wantedMsMax: 47 },
  { name: 'Southeast Asia', paper: { gryadka: 356, etcd: 339, mongodb: 739 }, wantedMsMax: 200 },
] as const satisfies readonly Region[]

/**
 * Returns the address that a region's node listens on. Traffic from other regions goes through a proxy that adds
 * latency, but the benchmark client in the same region connects directly to this address.
 */
export function directAddressOf(network: Network, region: number): string {
  return network.launch(network.addresses[region] ?? '').options[1] ?? ''
}

/** The round-trip times from the CASPaxos paper, as `[region, region, ms]`. Regions are indexes into `REGIONS`. */
export const ROUND_TRIPS_MS: readonly (readonly [number, number, number])[] = [
  [0, 1, 21.8],
  [0, 2, 169],
  [1, 2, 189.2],
]

/** Returns the name that the simulated network uses for a region's callers. */
export function callersOf(region: number): string {
  return `callers in ${REGIONS[region]?.name}`
}

/**
 * Delays traffic between the regions to match `ROUND_TRIPS_MS`. Returns a function that removes the delays.
 *
 * The simulated network has some latency of its own, so we add only the difference. `overheadMs` holds that latency for
 * each pair of regions.
 */
export function injectRegionDelays(network: Network, overheadMs: readonly number[]): () => void {
  const mends = ROUND_TRIPS_MS.map(([one, other, roundTripMs], index) => {
    const condition: Condition = { type: 'delayed', delayMs: (roundTripMs - (overheadMs[index] ?? 0)) / 2 }
    const here = partiesOf(network, one)
    const there = partiesOf(network, other)
    const paths = here.flatMap((from) =>
      there.flatMap((to): Path[] => [
        { from, to },
        { from: to, to: from },
      ]),
    )
    return network.impose(paths, condition)
  })
  return () => {
    for (const mend of mends) mend()
  }
}

function partiesOf(network: Network, index: number): readonly string[] {
  return [network.addresses[index] ?? '', callersOf(index)]
}
