// Vitest runs this before each test file.
import { readFileSync } from 'node:fs'
import { afterAll, expect } from 'vitest'
import { patience } from './rounds.ts'

declare module 'vitest' {
  interface TaskMeta {
    /** For a file: the CPU time of its tests and their child processes. See `slowestFiles`. */
    cpuSeconds?: number
  }
}

patience.isOn = expect.getState().testPath?.includes('.timing.') === false

/** Adds up the user and system time of this process and of its finished children, which Linux counts in 10 ms ticks. */
function cpuSeconds(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').replace(/.*\) /, '').split(' ')
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100
}

if (process.platform === 'linux') {
  const before = cpuSeconds()
  // biome-ignore lint/correctness/noEmptyPattern: Vitest requires a pattern for the fixtures.
  afterAll(({}, file) => {
    file.meta.cpuSeconds = cpuSeconds() - before
  })
}
