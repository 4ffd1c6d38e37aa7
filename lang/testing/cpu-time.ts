/**
 * Measures the CPU time of `act` in ms. Other processes affect CPU time less than they affect elapsed time. Returns the
 * minimum of several runs, because compilation and garbage collection can slow down any single run. Stops as soon as a
 * run takes less than `enoughMs`.
 *
 * To keep a test independent of the machine, compare the result with the time of a reference workload, never with a
 * constant.
 */
export function leastCpuMs(act: () => unknown, enoughMs = 0): number {
  let leastMs = Number.POSITIVE_INFINITY
  for (let run = 0; run < RUNS_MAX && leastMs >= enoughMs; run++) {
    const before = process.cpuUsage()
    act()
    const { user, system } = process.cpuUsage(before)
    leastMs = Math.min(leastMs, (user + system) / 1_000)
  }
  return leastMs
}

const RUNS_MAX = 5
