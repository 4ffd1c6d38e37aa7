import { copyFileSync, cpSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { Failure } from '../sim/failure.ts'
import type { Outcome } from '../support/seed-worker.ts'
import { Application } from './application.ts'
import { auditDirectory, checkSaved } from './audit.ts'
import { backupDisk } from './files.ts'
import { type Image, Machine } from './machine.ts'
import { network } from './network.ts'
import { rebuild } from './rebuild.ts'
import { Service, type Settings } from './service.ts'
import { ADDRESSES, World } from './world.ts'

const ACTIONS_PER_RUN = 12
/** Revisions rise across restores only if the restores are this far apart. */
const RESTORE_INTERVAL_MS = 25_000
const HOUR_MS = 3_600_000

/** Operates a cluster and its backup service. Each seed draws its own weights for the actions. */
class Operator {
  readonly #world: World
  readonly #application: Application
  readonly #settings: Settings
  #services: Service[] = []
  #serviceClockAheadMs = 0
  /** Snapshots of the current cluster's disk. Some include the backup directory, as if it were on the same disk. */
  #images: (Image & { readonly backups: string })[] = []
  #restoredMs = 0

  readonly #actions: Record<string, () => Promise<unknown>> = {
    'kill the writer': async () => {
      for (const { process } of this.#services.splice(0)) process.kill()
      await this.#wait([0, 3_000, 15_000])
    },
    'stop the writer': async () => {
      await this.#stopServices()
      await this.#wait([0, 3_000, 15_000])
    },
    'start a second writer': async () => this.#startService(),
    'pause the writer until another takes over': async () => {
      const paused = [...this.#services]
      for (const { process } of paused) process.pause()
      this.#startService()
      await pause(this.#world.choices.between(14_000, 20_000))
      for (const { process } of paused) process.resume()
    },
    'fill the disk': async () => {
      backupDisk.space = this.#world.choices.pick(['full', 'secretlyFull'] as const)
      await this.#wait([1_000, 8_000])
      backupDisk.space = 'free'
    },
    'change the speed of the disk': async () => {
      backupDisk.delayMs = this.#world.choices.pick([0, 0, 10, 150])
    },
    'let calls fail': async () => {
      network.failureShare = 0.5
      await this.#wait([3_000, 10_000])
      network.failureShare = 0
    },
    'stay idle': async () => {
      await this.#application.suspend()
      await this.#wait([5_000, 25_000])
    },
    'switch everything off': async () => {
      this.#application.restart()
      await this.#stopServices()
      await this.#world.current.stop()
      await this.#wait([60_000, HOUR_MS, 50 * HOUR_MS])
    },
    'crash the node': async () => {
      await this.#world.current.revertTo()
      await this.#wait([0, 1_000, 12_000])
    },
    "step the node's clock": async () => {
      const { choices, current } = this.#world
      this.#world.setClock(current, choices.pick([5_000, HOUR_MS, 40 * HOUR_MS, -5_000, -HOUR_MS]))
      await this.#wait([1_000, 6_000])
      if (choices.chance(0.8)) this.#world.setClock(current, 0)
    },
    "step the writer's clock": async () => {
      this.#world.hadWrongClock = true
      this.#serviceClockAheadMs = this.#world.choices.pick([0, 0, 30_000, HOUR_MS, -30_000, -HOUR_MS])
      for (const { process } of this.#services) process.clockAheadMs = this.#serviceClockAheadMs
    },
    'copy to the bucket': async () => this.#copyToBucket(),
    'take a snapshot': async () => this.#takeImage(),
    'roll back': () => this.#rollBack(),
    'lose the cluster': () => this.#loseCluster(),
    'restore twice': () => this.#loseCluster().then(() => this.#loseCluster()),
    'let the old cluster return': () => this.#returnOldCluster(),
    'list the backups': () => auditDirectory(this.#world, this.#world.backups),
  }

  constructor(world: World) {
    const { choices } = world
    this.#world = world
    this.#application = new Application(world)
    this.#application.intervalMs = choices.pick([150, 400, 1_000])
    const settings = {
      continuous: choices.chance(0.9),
      everyMs: choices.pick([7_000, 25_000, HOUR_MS]),
      fileMs: choices.pick([1_000, 5_000, 60_000]),
      keep: choices.pick([1, 3, 48]),
    }
    // Half the runs use the shortest permitted age limit.
    const hasAgeLimit = choices.stream('age limit').chance(0.5)
    this.#settings = { ...settings, maxAgeMs: hasAgeLimit ? settings.keep * settings.everyMs : undefined }
  }

  async run(): Promise<void> {
    const world = this.#world
    const { choices } = world
    world.log(JSON.stringify(this.#settings))
    world.machines.push(new Machine(world, ADDRESSES[0]!, world.newPath('data')))
    await world.current.start()
    await pause(1_000)
    await this.#application.deploy()
    const names = Object.keys(this.#actions)
    const weighted = [...names, 'roll back', 'lose the cluster'].flatMap((name) =>
      Array(choices.pick([0, 1, 1, 3])).fill(name),
    )
    for (let count = 0; count < ACTIONS_PER_RUN; count++) {
      await this.#resumeAll()
      await this.#wait([200, 2_000, 6_000])
      if (this.#images.length === 0) this.#takeImage()
      const name = choices.pick([...weighted, 'list the backups'])
      world.log(`${name}, at revision ${world.current.history.latest.revision}`)
      await this.#actions[name]?.()
    }
    await this.#checkRecovery()
    this.#copyToBucket()
    await auditDirectory(world, world.bucket)
    await this.#loseCluster()
  }

  /** Releases the real resources. */
  async close(): Promise<void> {
    for (const { process } of this.#services) process.kill()
    this.#application.restart()
    for (const machine of this.#world.machines) await machine.stop()
  }

  /** Waits for up to one of the durations. */
  #wait(durationsMs: readonly number[]): Promise<void> {
    const { choices } = this.#world
    return pause(choices.pick(durationsMs) * choices.between(0.5, 1))
  }

  async #resumeAll(): Promise<void> {
    if (!this.#world.current.isRunning) await this.#world.current.start()
    this.#application.resume()
    this.#services = this.#services.filter(({ process }) => !process.isKilled)
    if (this.#services.length === 0) this.#startService()
  }

  #startService(): void {
    this.#services.push(new Service(this.#world, this.#settings, this.#serviceClockAheadMs))
  }

  /** Returns whether a continuous backup has exited without an error, and checks its promise. */
  async #stopServices(): Promise<boolean> {
    const { history } = this.#world.current
    const { revision } = history.latest
    const isSaved = (await Promise.all(this.#services.splice(0).map((service) => service.stop()))).includes(true)
    if (isSaved && this.#settings.continuous) await checkSaved(this.#world, history, revision)
    return isSaved
  }

  /** Without faults, the service must work again by itself. */
  async #checkRecovery(): Promise<void> {
    this.#world.log('no more faults')
    backupDisk.delayMs = 0
    for (const waitMs of [2_000, 20_000, 90_000]) {
      await this.#resumeAll()
      await pause(waitMs)
      if (await this.#stopServices()) return
    }
    throw new Failure('liveness', 'the writer does not recover')
  }

  #copyToBucket(): void {
    const { backups, bucket } = this.#world
    for (const name of readdirSync(backups))
      if (/\.gz(\.changes-\d+)?$/.test(name)) copyFileSync(join(backups, name), join(bucket, name))
  }

  #takeImage(): void {
    const backups = this.#world.newPath('snapshot')
    cpSync(this.#world.backups, backups, { recursive: true })
    this.#images.push({ ...this.#world.current.takeImage(), backups })
  }

  async #rollBack(): Promise<void> {
    const world = this.#world
    const { choices, current } = world
    const image = choices.pick(this.#images)
    const abandoned = current.history.latest.revision
    const includesBackups = choices.chance(0.2)
    const isWriterDown = includesBackups || choices.chance(0.5)
    if (isWriterDown) for (const { process } of this.#services.splice(0)) process.kill()
    if (includesBackups) {
      this.#copyToBucket()
      rmSync(world.backups, { recursive: true })
      cpSync(image.backups, world.backups, { recursive: true })
    }
    await current.revertTo(image)
    world.log(`  to revision ${current.history.latest.revision}${includesBackups ? ', with the backups' : ''}`)
    await this.#application.suspend()
    await current.start()
    if (!isWriterDown || choices.chance(0.3)) return this.#wait([0, 5_000])
    // The writer will find a revision that it has already recorded.
    for (let calls = 0; current.history.latest.revision <= abandoned && calls < 400; calls++)
      await this.#application.call()
    if (current.history.latest.revision > abandoned) world.witnesses.add('abandoned history overtaken')
  }

  async #loseCluster(): Promise<void> {
    const world = this.#world
    if (world.choices.chance(0.5)) for (const { process } of this.#services.splice(0)) process.kill()
    await world.current.revertTo()
    await this.#application.suspend()
    await this.#wait([0, 5_000, 30_000])
    await pause(this.#restoredMs + RESTORE_INTERVAL_MS - world.trueMs)
    if (!(await rebuild(world))) return
    this.#restoredMs = world.trueMs
    this.#images = []
    // With a wrong clock, the connection may take the new cluster for an earlier restore.
    if (world.hadWrongClock) this.#application.restart()
    for (let calls = 0; !this.#application.knows(world.current); calls++) {
      if (calls === 10) throw new Failure('liveness', 'the connection does not follow the restore')
      await this.#application.call()
    }
  }

  async #returnOldCluster(): Promise<void> {
    const world = this.#world
    const old = world.machines.at(-2)
    if (old === undefined || !this.#application.knows(old) || !this.#application.knows(world.current)) return
    world.hadRivalCluster = true
    await old.start()
    await world.current.stop()
    await pause(6_000)
    await old.stop()
    world.witnesses.add('old cluster avoided')
  }
}

/** Simulates the life of one store. After a failure, the thread may still have open files. */
export async function run(seed: number, print?: (line: string) => void): Promise<Outcome> {
  // The nodes sync their files, which is slow on a real disk.
  const root = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'decree-life-'))
  const world = new World(seed, root, print)
  Object.assign(backupDisk, { path: world.backups, delayMs: 0, space: 'free' })
  network.failureShare = 0
  const fail = (error: unknown) => world.fail(error)
  process.on('uncaughtException', fail)
  const failure = await world
    .simulate(() => {
      const operator = new Operator(world)
      return operator.run().finally(() => operator.close())
    })
    .then(
      () => undefined,
      (error: Error) => (error instanceof Failure ? error.message : String(error.stack)),
    )
  process.off('uncaughtException', fail)
  rmSync(root, { recursive: true })
  return { seed, hash: world.hash, witnesses: [...world.witnesses], failure }
}
