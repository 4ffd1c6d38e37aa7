import { spawn } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { readDirectory } from '../../client/admin/backup/directory.ts'
import { describeDirectory } from '../../client/admin/backup/periods.ts'
import { openBackupAt } from '../../client/admin/backup/recovery.ts'
import { administer } from '../../client/admin.ts'
import type { Value } from '../../client/index.ts'
import { openLocal } from '../../client/local.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { closedLoop } from '../harness/callers/closed-loop.ts'
import { withCluster } from '../support/cluster.ts'
import { CLIENT, killAndWait } from '../support/commands.ts'
import { HOLDS, verifyHolds } from '../support/holds.ts'
import { PATIENT } from '../support/patience.ts'
import { Random } from '../support/random.ts'
import { rounds } from '../support/rounds.ts'
import { areFullyConnected } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const POINTS = rounds(100, 12)
const CALLERS = 3
const FAULTS = rounds(16, 2)
/** After each fault, the backup must record this many consecutive transfers separately. */
const EXACT_TRANSFERS_MIN = 20

/** Keys under `short/` expire during the test. They are left out, because they also expire after a restore. */
const STATE = '[[e[0], entry(e[0])] for e in scan "k/"]'

/** Each call returns the whole state, which gives the test a record of the truth that does not depend on watches. */
const bank = (version: number) => `module bank;
export program current() { return ${version}; }
export program transfer(from: int, to: int) {
  put key("k", "account", from) (get key("k", "account", from) ?? 0) - 1;
  put key("k", "account", to) get key("k", "account", to) + 1;
  delete key("k", "lease", from);
  put key("k", "lease", to) 1.0 ttl 1h;
  put key("k", "owned", to) bytes("b") ttl key("k", "lease", to);
  put key("short", uuid()) 1 ttl 50ms;
  return {timeMs: now(), deployed: ${version}, state: ${STATE}};
}`

type Truth = { timeMs: number; deployed: number; state: Value }
type Transfer = Truth & { revision: number }

/** Selects the transfers that lie strictly within the directory's last exact period. */
async function inLastExactPeriod(backups: string, transfers: readonly Transfer[]): Promise<Transfer[]> {
  const { periods } = await describeDirectory(await readDirectory(backups))
  const period = periods.findLast(({ kind }) => kind === 'exact')
  if (period === undefined) return []
  const { from, to } = period
  return transfers.filter(
    ({ revision, timeMs }) =>
      from.revision < revision && revision < to.revision && from.timeMs < timeMs && timeMs < to.timeMs,
  )
}

it(
  'each restored point is a true state, although nodes and the backup were killed',
  () =>
    withCluster([], async (cluster, db) => {
      const { modules } = administer(cluster.addresses)
      const backups = mkdtempSync(join(cluster.directory, 'backups-'))
      const start = () => {
        const args = [
          CLIENT,
          '--server-ip',
          cluster.addresses.join(),
          'backup',
          '--every',
          '1m',
          '--continuous',
          backups,
        ]
        const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit'] })
        onTestFinished(() => killAndWait(child))
        return child
      }
      const caughtUp = () => {
        const at = new Date()
        return waitFor(
          'the backup',
          () => openBackupAt(backups, { at, confirm: () => true }).then(({ close }) => close().then(() => true)),
          90_000,
        )
      }
      await modules.deploy(bank(0), PATIENT)
      await modules.deploy(HOLDS, PATIENT)
      let backup = start()
      await waitFor('the first backup', () => openBackupAt(backups).then(({ close }) => close().then(() => true)))
      await caughtUp()

      const random = new Random(1)
      const truths: Transfer[] = []
      const exact: Transfer[] = []
      let isDone = false
      const transfer = async () => {
        const result = await db.call<Truth>('bank.transfer', { from: random.below(4), to: random.below(4) }, PATIENT)
        if (!result.complete) throw new Error('a transfer returned no state')
        truths.push({ ...result.value, revision: Number(result.revision) })
        if (truths.length % 4 === 0) await db.call('holds.reserve', { show: truths.length % 100 }, PATIENT)
        return !isDone
      }
      const disturb = async () => {
        for (let fault = 1; fault <= FAULTS; fault += 1) {
          await waitFor('all nodes', () => areFullyConnected(cluster.addresses))
          if (fault % 2 === 0) await killAndWait(backup)
          const victim = random.pick(cluster.addresses)
          await cluster.kill(victim)
          await modules.deploy(bank(fault), PATIENT)
          cluster.start(victim)
          if (fault % 2 === 0) backup = start()
          const earlier = truths.length
          await caughtUp()
          const recorded = await waitFor('an exact period', async () => {
            const found = await inLastExactPeriod(backups, truths.slice(earlier))
            return found.length >= EXACT_TRANSFERS_MIN && found
          })
          exact.push(...recorded)
        }
        isDone = true
      }
      await Promise.all([closedLoop(CALLERS, transfer), disturb()])
      await caughtUp()
      expect((await runClient(['backups', backups])).stdout).not.toMatch(/^gap/m)
      await killAndWait(backup)
      truths.sort((a, b) => a.revision - b.revision)

      for (let n = 0; n < POINTS; n += 1) {
        // On a slow machine, most transfers run while the backup restarts, and are recorded as one.
        const isExact = n % 4 < 2
        const wanted = random.pick(isExact ? exact : truths)
        const point =
          n % 2 === 0 ? ['--before', String(wanted.revision)] : ['--at', new Date(wanted.timeMs).toISOString()]
        if (!isExact) point.push('--yes')
        const directory = mkdtempSync(join(cluster.directory, 'restored-'))
        const output = JSON.parse(
          (await runClient(['restore', backups, ...point, '--directory', directory, '--json'])).stdout,
        )
        expect(output).toEqual({
          status: 'done',
          entries: expect.any(Number),
          revision: expect.any(Number),
          time: expect.any(String),
        })
        const index = truths.findLastIndex(({ revision }) => revision <= output.revision)
        const { state = [], timeMs = 0, deployed = 0 } = truths[index] ?? {}
        if (n % 2 === 0) expect(output.revision).toBeLessThan(wanted.revision)
        expect(timeMs).toBeLessThanOrEqual(wanted.timeMs)
        if (isExact && n % 2 === 0) expect(truths[index + 1]).toBe(wanted)
        // A change has the time of its batch, which can be later than `now()`. A batch has at most one call per caller.
        if (isExact) expect(index).toBeGreaterThanOrEqual(truths.indexOf(wanted) - CALLERS)
        await using local = await openLocal({ directory })
        expect((await local.run(`return ${STATE};`)).value).toEqual(state)
        await verifyHolds(local.modules)
        expect([deployed, truths[index + 1]?.deployed]).toContain((await local.call('bank.current')).value)
      }
    }),
  rounds(600_000, 180_000),
)
