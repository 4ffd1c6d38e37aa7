import { type ChildProcess, spawn } from 'node:child_process'
import { copyFileSync, existsSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { backupName } from '../../client/admin/backup/series.ts'
import { administer } from '../../client/admin.ts'
import type { Database } from '../../client/index.ts'
import { openLocal } from '../../client/local.ts'
import { type ProcessCluster, withCluster } from '../support/cluster.ts'
import { CLIENT, killAndWait, run } from '../support/commands.ts'
import { HOLDS, verifyHolds } from '../support/holds.ts'
import { Random } from '../support/random.ts'
import { rounds, SEED } from '../support/rounds.ts'
import { areFullyConnected, leaderOf } from '../support/status.ts'
import { waitFor as waitUpTo } from '../support/wait.ts'

/** The test uses only the command line, so that it can examine the client of another release. */
const TESTED = process.env.BACKUP_CLIENT ?? CLIENT
const HOUR_MS = 3_600_000
/** A step may have to wait for several processes to start on a busy machine, or for a failed backup's retry. */
const STEP_MS_MAX = 120_000
const PATIENT = { timeoutMs: STEP_MS_MAX }
const waitFor: typeof waitUpTo = (what, check) => waitUpTo(what, check, STEP_MS_MAX)

const STATE = 'scan "k/"'
const WRITE = `put "k/count" get "k/count" + 1; put key("k", $a) uuid(); delete key("k", $b);
  return {count: get "k/count", state: ${STATE}};`
const BULK = Array.from({ length: 2_000 }, (_, n) => `bulk/${1_000 + n}`)

const clockAhead = (ms: number) => `const now = Date.now; Date.now = () => now() + ${ms}`
const SLOW_SYNCS = `import { open } from 'node:fs/promises'; import { setTimeout } from 'node:timers/promises';
  const file = await open(process.execPath), methods = Object.getPrototypeOf(file), { datasync } = methods;
  methods.datasync = function () { return setTimeout(700).then(() => datasync.call(this)) };
  await file.close()`

/** A state that the cluster had at `revision` and at `timeMs`. */
type Truth = { count: number; state: unknown; revision: number; timeMs: number }

class Trial {
  readonly random = new Random(SEED)
  readonly truths: Truth[] = []
  readonly commands: ChildProcess[] = []
  readonly cluster: ProcessCluster
  readonly db: Database
  readonly backups: string
  fault = 'no fault'

  constructor(cluster: ProcessCluster, db: Database) {
    this.cluster = cluster
    this.db = db
    this.backups = mkdtempSync(join(cluster.directory, 'backups-'))
  }

  client = (...args: string[]) => run(TESTED, args, { env: this.#env(), msMax: STEP_MS_MAX })
  files = (pattern: RegExp) =>
    readdirSync(this.backups)
      .filter((name) => pattern.test(name))
      .map((name) => join(this.backups, name))
  stop = (signal?: NodeJS.Signals) => Promise.all(this.commands.splice(0).map((child) => killAndWait(child, signal)))

  #env() {
    return { ...process.env, DECREE_SERVER_IP: this.cluster.addresses.join() }
  }

  start({ preload = '', keep = '48', fileBlocks = 'unlimited' } = {}): ChildProcess {
    const node = [process.execPath, '--import', `data:text/javascript,${encodeURIComponent(preload)}`, TESTED]
    const args = ['backup', '--every', '1h', '--keep', keep, '--continuous', this.backups]
    const child = spawn('sh', ['-c', `ulimit -f ${fileBlocks}; exec "$@"`, 'sh', ...node, ...args], {
      env: this.#env(),
      stdio: 'ignore',
    })
    this.commands.push(child)
    return child
  }

  async write(): Promise<Truth> {
    await this.db.call('holds.reserve', { show: this.truths.length % 50 }, PATIENT)
    const result = await this.db.run<Truth>(WRITE, { a: this.random.below(5), b: this.random.below(5) }, PATIENT)
    if (result.status !== 'committed' || !result.complete) throw new Error('a write returned no state')
    const now = async () => Number((await this.db.run('return now();', {}, PATIENT)).value)
    const truth = { ...result.value, revision: Number(result.revision), timeMs: await now() }
    await waitFor('the next millisecond', async () => (await now()) > truth.timeMs)
    this.truths.push(truth)
    return truth
  }

  /** Failed expectations are soft, so that one run shows every fault that the client mishandles. */
  async expectSoon(what: string, check: () => boolean | Promise<boolean>): Promise<void> {
    expect.soft(await waitFor(what, check).catch(String), this.fault).toBe(true)
  }

  async latestCount(): Promise<number> {
    return Number((await this.client('get', 'k/count', '--from', this.backups)).stdout)
  }

  async expectRecording(): Promise<void> {
    const { count } = await this.write()
    await this.expectSoon('the latest write', async () => (await this.latestCount()) === count)
  }

  /** Expects a restore to produce the true state, or to explain why it cannot. Returns whether it succeeded. */
  async restore({ revision, timeMs, state }: Truth, byTime = this.random.chance(0.5)): Promise<boolean> {
    const at = byTime ? new Date(timeMs).toISOString() : String(revision)
    const directory = mkdtempSync(join(this.cluster.directory, 'restored-'))
    const { status, stderr } = await run(TESTED, ['restore', this.backups, '--at', at, '--directory', directory], {
      msMax: STEP_MS_MAX,
    })
    if (status !== 0) {
      expect.soft(stderr, this.fault).toMatch(/does not cover|recorded as one/)
      await expect.soft(openLocal({ directory }), this.fault).rejects.toThrow('has not finished')
      return false
    }
    await using local = await openLocal({ directory })
    expect
      .soft((await local.run(`return ${STATE};`, {}, PATIENT)).value, `${this.fault}: the state at ${at}`)
      .toEqual(state)
    await verifyHolds(local.modules)
    return true
  }
}

/** Each fault begins and ends with a running backup command. */
const FAULTS: Record<string, (trial: Trial) => Promise<unknown>> = {
  async SIGTERM(trial) {
    const { count } = await trial.write()
    await trial.stop('SIGTERM')
    expect.soft(await trial.latestCount(), trial.fault).toBe(count)
    trial.start()
  },

  async 'an unrecorded period'(trial) {
    const { cluster } = trial
    await trial.stop()
    const missed = await trial.write()
    await trial.write()
    await cluster.killAll()
    for (const address of cluster.addresses) cluster.start(address)
    await trial.write()
    trial.start()
    await trial.expectRecording()
    await trial.restore(missed)
    const { stderr, stdout } = await trial.client('changes', 'k/count', '--from', trial.backups)
    if (!stderr.includes('warning:'))
      expect.soft(stdout, 'a history without a warning').toContain(`revision ${missed.revision} `)
  },

  async 'a deleted change file'(trial) {
    rmSync(trial.files(/changes/).sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs)[0]!)
    await trial.write()
  },

  async 'a second command'(trial) {
    const second = trial.start()
    await trial.expectSoon('its rejection', () => second.exitCode === 1)
    await killAndWait(second)
  },

  async 'a corrected clock'(trial) {
    for (const hours of [8, 10]) {
      await trial.stop()
      const before = trial.files(/gz$/).length
      trial.start({ preload: clockAhead(hours * HOUR_MS) })
      await waitFor('a full backup', () => trial.files(/gz$/).length > before)
      await trial.expectRecording()
    }
    await trial.stop()
    trial.start()
  },

  async 'a slow directory'(trial) {
    await trial.stop()
    const before = trial.files(/gz$/).length
    trial.start({ preload: `${SLOW_SYNCS}; ${clockAhead(2 * HOUR_MS)}` })
    await trial.expectSoon('a full backup', () => trial.write().then(() => trial.files(/gz$/).length > before))
  },

  async 'a full directory'(trial) {
    await trial.stop()
    const surplus = join(trial.backups, backupName(0))
    copyFileSync(trial.files(/gz$/)[0]!, surplus)
    trial.start({ keep: '1', fileBlocks: '0' })
    await trial.write()
    await trial.expectSoon('the surplus backup to be deleted', () => !existsSync(surplus))
    await trial.stop()
    trial.start()
  },

  async 'a write during an exact restore'({ db, client, backups, fault }) {
    const at = String(await db.revision())
    await db.load(
      BULK.map((key) => [key, 'mistake']),
      PATIENT,
    )
    const restoring = client('restore', backups, 'bulk/', '--exact', '--at', at)
    await waitFor('the first restored key', async () => (await db.get(BULK[0]!)) === 0)
    const meddle = 'if get $last == 0 { return false; } put $first 1; return true;'
    const { value: wasInTime } = await db.run(meddle, { first: BULK[0]!, last: BULK.at(-1)! }, PATIENT)
    expect.soft((await restoring).status, fault).toBe(wasInTime ? 5 : 0)
  },
}

it(
  `despite faults, a restore produces the true state or says that it cannot (seed ${SEED})`,
  () =>
    withCluster([], async (cluster, db) => {
      process.stdout.write(`backup faults with TEST_SEED=${SEED}\n`)
      const trial = new Trial(cluster, db)
      const { random, truths } = trial
      const faults = Object.entries(FAULTS)
      await db.load(
        BULK.map((key) => [key, 0]),
        PATIENT,
      )
      await administer(cluster.addresses).modules.deploy(HOLDS, PATIENT)
      try {
        for (let left = rounds(faults.length, 2); left > 0; left -= 1) {
          const [name, inject] = faults.splice(random.below(faults.length), 1)[0]!
          trial.start()
          await trial.expectRecording()
          trial.fault = name
          await inject(trial)
          if (random.chance(0.5)) {
            await waitFor('all nodes', () => areFullyConnected(cluster.addresses))
            const leader = await leaderOf(cluster.addresses)
            await Promise.all([trial.write(), cluster.kill(leader)])
            await trial.write()
            cluster.start(leader)
          }
          // The first write can precede the recording, which then combines it with the later expiry of its holds.
          await trial.expectRecording()
          await trial.expectRecording()
          await trial.stop()
          expect.soft(await trial.restore(truths.at(-1)!, false), `${name}: the last write`).toBe(true)
          for (let n = rounds(6, 1); n > 0; n -= 1) await trial.restore(random.pick(n % 2 ? truths.slice(-6) : truths))
        }
      } finally {
        await trial.stop()
      }
    }),
  rounds(900_000, 480_000),
)
