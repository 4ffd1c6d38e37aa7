// Runs jobs as child processes.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'

/** @import { Job } from './jobs.mjs' */

/** @type {Set<number>} */
const processGroups = new Set()

/** Stops the running jobs, and the processes that they have started. */
export function stopJobs() {
  for (const group of processGroups) process.kill(-group)
}

/**
 * Runs each job once, and continues after a failure. Parallel jobs write to files in `logs`, which are printed if they fail.
 * @param {readonly Job[]} jobs
 * @param {import('./journal.mjs').Journal} journal
 * @param {string} logs
 */
export async function runJobs(jobs, journal, logs) {
  mkdirSync(logs, { recursive: true })
  // Withdraw earlier passes first, so that an interrupted repetition can be resumed too.
  const seeds = new Map(jobs.map((job) => [job, journal.record(job, 'pending')]))

  /** @param {Job} job */
  const run = async (job) => {
    process.stdout.write(`=== ${job.name}\n`)
    const log = join(logs, `${job.name.replaceAll('/', '-')}.log`)
    const beganMs = performance.now()
    const output = job.isParallel ? openSync(log, 'w') : 'inherit'
    const env = { ...process.env, TEST_SEED: job.suite === 'merge' ? undefined : String(seeds.get(job)) }
    const child = spawn('bash', ['-c', job.command], { env, stdio: ['ignore', output, output], detached: true })
    if (child.pid !== undefined) processGroups.add(child.pid)
    const [status] = await once(child, 'exit')
    processGroups.delete(Number(child.pid))
    if (output !== 'inherit') closeSync(output)
    if (output !== 'inherit' && status !== 0) process.stdout.write(readFileSync(log))
    journal.record(job, status === 0 ? 'passed' : 'FAILED', Math.round((performance.now() - beganMs) / 1_000))
    process.stdout.write(`${journal.describe(job)}\n`)
  }

  const queue = jobs.filter(({ isParallel }) => isParallel).values()
  const work = async () => {
    for (const job of queue) await run(job)
  }
  await Promise.all(Array.from({ length: availableParallelism() }, work))
  for (const job of jobs) if (!job.isParallel) await run(job)
}
