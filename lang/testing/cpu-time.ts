/**
 * Measures the CPU time of `act` in ms. CPU time is less sensitive to other processes than elapsed time is. Compilation
 * and garbage collection can only increase it, so this function returns the minimum of several runs. It stops as soon
 * as a run takes less than `enoughMs`.
 *
 * Compare the result with that of a reference workload, never with a constant, so that the test does not depend on the
 * machine.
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
