import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { waitFor } from '../support/wait.ts'
import { cpuTimeUs, ownCpuTimeUs } from './cpu-time.ts'

/** The minimum CPU time that the test expects the child process to use, in microseconds. */
const BUSY_US = 100_000

test("a process's CPU time includes that of its running and exited children", async () => {
  const before = cpuTimeUs(process.pid) ?? Number.NaN
  const beforeOwn = ownCpuTimeUs()
  const busy = 'for (;;) if (process.cpuUsage().user > 300_000) break; process.stdin.resume(); console.log("done")'
  const child = spawn(process.execPath, ['-e', busy], { stdio: ['pipe', 'pipe', 'inherit'] })
  const more = () => (cpuTimeUs(process.pid) ?? 0) - before - (ownCpuTimeUs() - beforeOwn)
  try {
    await once(child.stdout, 'data')
    expect(more()).toBeGreaterThan(BUSY_US)
  } finally {
    child.stdin.end()
  }
  await once(child, 'exit')
  await waitFor('the time to be counted', () => more() > BUSY_US)
})

test('the CPU time of a process that has exited is null', () => {
  expect(cpuTimeUs(spawnSync('true').pid)).toBeNull()
})
