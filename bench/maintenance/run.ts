// Measures continuous backups and the audit log.
//
// Usage: npm run bench -- maintenance [backup] [audit]

import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { readSeries } from '../../client/admin/backup/freshness.ts'
import type { Database } from '../../client/index.ts'
import { memoryOf } from '../../node/runtime/process-memory.ts'
import { closedLoop } from '../../test/harness/callers/closed-loop.ts'
import { percentile } from '../../test/harness/statistics.ts'
import { type ProcessCluster, withCluster } from '../../test/support/cluster.ts'
import { CLIENT, killAndWait } from '../../test/support/commands.ts'
import { Random } from '../../test/support/random.ts'
import { waitFor } from '../../test/support/wait.ts'
import { mebibytes } from '../resource-usage.ts'

/** Rotation would spread the warm-up over three nodes, and add noise to the ratios. */
const OPTIONS = ['--rotate', 'off']
const PATIENT = { timeoutMs: 60_000 }
const WARM_UP_ROUNDS = 5
const ROUNDS = 25
const ROUND_MS = 1_000
const random = new Random(1)

const write = (db: Database) =>
  db.run('x = get $k; put $k $v;', { k: `k/${random.below(10_000)}`, v: 'x'.repeat(100) }, PATIENT)
const quantile = (values: readonly number[], share: number) =>
  percentile(Float64Array.from(values).sort(), share).toFixed(2)
const report = (what: string, result: string) => console.log(`| ${what} | ${result} |`)
const ownBytesOf = ({ pid = 0 }: ChildProcess) => memoryOf(pid)?.ownBytes ?? 0

function startClient({ addresses }: ProcessCluster, ...args: string[]): ChildProcess {
  return spawn(process.execPath, [CLIENT, '--server-ip', addresses.join(), ...args], {
    stdio: ['ignore', 'ignore', 'inherit'],
  })
}

async function peakRate(db: Database, ms: number): Promise<number> {
  const beganMs = performance.now()
  let calls = 0
  await closedLoop(256, async () => {
    await write(db)
    calls += 1
    return performance.now() < beganMs + ms
  })
  return calls / (performance.now() - beganMs)
}

/** Alternates between `db` and a plain cluster, because a shared machine's speed varies from second to second. */
function comparePeak(what: string, db: Database): Promise<void> {
  return withCluster(OPTIONS, async (_, plain) => {
    const ratios: number[] = []
    for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round += 1) {
      const ratio = (await peakRate(db, ROUND_MS)) / (await peakRate(plain, ROUND_MS))
      if (round >= 0) ratios.push(ratio)
    }
    report(
      `peak throughput with ${what}`,
      `${quantile(ratios, 0.5)} (quartiles ${quantile(ratios, 0.25)} and ${quantile(ratios, 0.75)})`,
    )
  })
}

async function backup(cluster: ProcessCluster, db: Database): Promise<void> {
  const directory = mkdtempSync(join(cluster.directory, 'backups-'))
  const command = startClient(cluster, 'backup', '--every', '1h', '--continuous', directory)
  const lagMs = async () => (await readSeries(directory)).changes?.lagMs ?? Number.POSITIVE_INFINITY
  try {
    await waitFor('the backup', async () => (await lagMs()) < 1_000)
    const lagsMs: number[] = []
    const beganMs = performance.now()
    for (let step = 1; step <= 500; step += 1) {
      await Promise.all(Array.from({ length: 20 }, () => write(db)))
      if (step % 7 === 0) lagsMs.push(await lagMs())
      await pause(Math.max(0, beganMs + 20 * step - performance.now()))
    }
    report('largest lag at 1,000 writes/s', `${Math.max(...lagsMs)} ms`)
    await comparePeak('a continuous backup', db)
    for (const seconds of [10, 20, 30]) {
      await peakRate(db, 10_000)
      report(
        `the backup after ${seconds} s of peak load`,
        `${await lagMs()} ms behind, ${mebibytes(ownBytesOf(command))} MiB`,
      )
    }
  } finally {
    await killAndWait(command)
  }
}

async function audit(cluster: ProcessCluster, db: Database): Promise<void> {
  await cluster.killAll()
  for (const address of cluster.addresses)
    cluster.start(address, { options: ['--audit-log', `${cluster.dataDirectory(address)}.jsonl`] })
  await comparePeak('the audit log', db)
}

const wanted = process.argv.slice(2)
for (const [name, measure] of Object.entries({ backup, audit }))
  if (wanted.length === 0 || wanted.includes(name)) await withCluster(OPTIONS, measure)
