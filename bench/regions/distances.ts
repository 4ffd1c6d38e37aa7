import { once } from 'node:events'
import { createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { Callers } from '../../test/harness/callers/callers.ts'
import { callsIn, lengthMs } from '../../test/harness/callers/gaps.ts'
import type { Network } from '../../test/harness/network/network.ts'
import { distributionOf } from '../../test/harness/statistics.ts'
import { callersOf, directAddressOf, injectRegionDelays, REGIONS, ROUND_TRIPS_MS } from './regions.ts'

/**
 * The maximum correction for proxy overhead. The proxies that inject delays add some latency themselves, so we measure
 * that overhead and subtract it from each delay. The correction is capped because a busy machine can inflate the
 * measurement.
 */
const OVERHEAD_MS_MAX = 1
/**
 * The number of round trips to measure per second. The rate must be low enough for each round trip to finish before the
 * next one starts.
 */
const RATE = 5
const MEASURE_MS = 5_000

/** The measured round-trip times between the regions. */
export interface Distances {
  /**
   * The median proxy overhead in ms, with one value per element of `ROUND_TRIPS_MS`. Each value is capped at
   * `OVERHEAD_MS_MAX` and subtracted from the injected delay.
   */
  readonly ownMs: readonly number[]
  /** The round-trip times measured after correcting for the overhead, in ms. */
  readonly roundTripsMs: readonly number[]
  /** Round trip between a caller and the node in its region, in ms. */
  readonly besideMs: number
}

/**
 * Measures the round-trip times between the regions. Must be called before the nodes start, because it runs echo
 * servers on their addresses.
 */
export async function measureDistances(network: Network): Promise<Distances> {
  const servers = REGIONS.map((_, region) => {
    const address = directAddressOf(network, region)
    const server = createServer({ noDelay: true }, (socket) => {
      socket.on('error', () => undefined)
      socket.on('data', (bytes) => socket.write(bytes))
    })
    return server.listen(portOf(address), hostOf(address))
  })
  await Promise.all(servers.filter(({ listening }) => !listening).map((server) => once(server, 'listening')))
  const pairs = [...ROUND_TRIPS_MS, [0, 0] as const]
  const callers = await Promise.all(pairs.map(([from, to]) => startCaller(network, from, to)))
  try {
    const found = await measureRoundTrips(network, callers, [])
    const ownMs = ROUND_TRIPS_MS.map(([, , wantedMs], n) => {
      return Math.min(Math.max(0, (found[n] ?? wantedMs) - wantedMs), OVERHEAD_MS_MAX)
    })
    const roundTripsMs = await measureRoundTrips(network, callers, ownMs)
    return { ownMs, roundTripsMs, besideMs: roundTripsMs.at(-1) ?? Number.NaN }
  } finally {
    await Promise.all(callers.map((each) => each.end()))
    await Promise.all(servers.map((server) => once(server.close(), 'close')))
  }
}

function startCaller(network: Network, from: number, to: number): Promise<Callers> {
  const address = from === to ? directAddressOf(network, to) : (network.addresses[to] ?? '')
  const keys = { keys: 1, valueBytes: 16, hasAccounts: false, prefix: '' }
  const setup = { driver: 'echo', addresses: [address], keys, callersMax: 1 } as const
  return Callers.start(setup, { onFork: (pid) => network.started(callersOf(from), pid) })
}

/** Returns the median round-trip time between each caller and its echo server, in ms. */
async function measureRoundTrips(
  network: Network,
  callers: readonly Callers[],
  ownMs: readonly number[],
): Promise<readonly number[]> {
  const mend = injectRegionDelays(network, ownMs)
  for (const each of callers) await each.start({ workload: 'read', callers: 1, rate: RATE, keepsTimes: true })
  await sleep(MEASURE_MS)
  const looks = await Promise.all(callers.map((each) => each.look()))
  for (const each of callers) await each.stop()
  mend()
  return looks.map(({ times }) => distributionOf(callsIn(times).map(lengthMs)).median)
}
