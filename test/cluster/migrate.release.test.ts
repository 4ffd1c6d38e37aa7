import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { closedLoop } from '../harness/callers/closed-loop.ts'
import { withCluster } from '../support/cluster.ts'
import { CLIENT, killAndWait } from '../support/commands.ts'
import { PATIENT } from '../support/patience.ts'
import { Random } from '../support/random.ts'
import { rounds } from '../support/rounds.ts'
import { leaderOf, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const KEYS = rounds(300_000, 15_000)
const KILLS = rounds(20, 2)
const LAG_SLOTS_MAX = 8
const TIMEOUT_MS = rounds(1_200_000, 120_000)
const keyOf = (n: number): string => `sub/${1_000_000 + n}`

async function areCaughtUp(addresses: readonly string[]): Promise<boolean> {
  const all = await Promise.allSettled(addresses.map((address) => statusOf(address, false)))
  return all.every((one) => one.status === 'fulfilled' && one.value.applied - one.value.complete <= LAG_SLOTS_MAX)
}

it(
  'a migration changes each key once while applications write, two copies run, and copies and nodes are killed',
  () =>
    withCluster([], async (cluster, db) => {
      await db.load(
        Array.from({ length: KEYS }, (_, n) => [keyOf(n), { cents: n + 1, visits: 0 }] as const),
        PATIENT,
      )
      const file = join(cluster.directory, 'cents.decree')
      writeFileSync(file, 'module cents; export program up(k: string, v: any) { v.cents = v.cents * 100; put k v; }')
      const start = () => {
        const args = [CLIENT, '--server-ip', cluster.addresses.join(), '--timeout', '60s', 'migrate', 'sub/', file]
        const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit'] })
        onTestFinished(() => killAndWait(child))
        return child
      }
      const migrated = async () => (await db.get<{ keys: number }>('migration/cents', PATIENT))?.keys ?? 0
      const copies = [start(), start()]
      const random = new Random(1)
      let visits = 0
      let isDone = false
      const visit = async () => {
        await db.run('v = get $k; v.visits += 1; put $k v;', { k: keyOf(random.below(KEYS)) })
        visits += 1
        return !isDone
      }
      const disturb = async () => {
        for (let kill = 0; kill < KILLS; kill += 1) {
          const goal = Math.max(await migrated(), (KEYS * kill) / (2 * KILLS + 10))
          await waitFor('progress', async () => (await migrated()) > goal, TIMEOUT_MS)
          // Pause the other copy, so that the migration cannot finish before the last kill.
          copies[1]?.kill('SIGSTOP')
          await killAndWait(copies.shift() ?? null)
          expect(await migrated()).toBeLessThan(KEYS)
          // A restarted node counts as failed until it has caught up, and the cluster tolerates only one failure.
          await waitFor('all nodes to catch up', () => areCaughtUp(cluster.addresses), TIMEOUT_MS)
          const leader = await leaderOf(cluster.addresses)
          copies[0]?.kill('SIGCONT')
          await cluster.kill(leader)
          cluster.start(leader)
          copies.push(start())
        }
        await waitFor('both copies', () => copies.every(({ exitCode }) => exitCode !== null), TIMEOUT_MS)
        isDone = true
      }
      await Promise.all([closedLoop(2, visit), disturb()])

      const found = { keys: 0, wrong: 0, visits: 0 }
      for await (const { value } of db.scan<{ cents: number; visits: number }>('sub/', PATIENT)) {
        found.keys += 1
        found.wrong += Number(value.cents !== 100 * found.keys)
        found.visits += value.visits
      }
      expect(found).toEqual({ keys: KEYS, wrong: 0, visits })
      expect([await migrated(), ...copies.map(({ exitCode }) => exitCode)]).toEqual([KEYS, 0, 0])
    }),
  TIMEOUT_MS,
)
