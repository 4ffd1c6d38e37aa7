import { ALL_ENTRIES } from '../../proto/wire/entries-format.ts'
import { historyOf } from '../check/history.ts'
import { judge } from '../check/judge.ts'
import type { Random as Randomness } from '../support/random.ts'
import { Random } from '../support/random.ts'
import { type Count, type ObservedResult, WORKLOADS, type Workload, type WorkloadCall } from '../workload/index.ts'
import { ownersWorkload } from '../workload/owners.ts'
import { Client } from './client.ts'
import { CostlyCallers } from './costly-callers.ts'
import { Failure } from './failure.ts'
import { HistoryReader } from './history-reader.ts'
import { IndexUsers } from './index-users.ts'
import { LiveUsers } from './live-users.ts'
import { type Machine, SERVE_MS } from './machine.ts'
import { removeLeader } from './member-faults.ts'
import { ModuleCallers } from './module-callers.ts'
import { ADMIN } from './operator.ts'
import { LOST_REVISION, RestoreTruth, restoreInSim, SimBackup } from './restore.ts'
import { drawSwarm, type Swarm, withPostponing, withSlowLeaderDisk, withUnlimitedReadStreaks } from './swarm.ts'
import { Tenants } from './tenants.ts'
import type { Truth } from './truth.ts'
import { RESUMER_SHARE, WatchResumer } from './watch-resumer.ts'
import { Watcher } from './watcher.ts'
import type { WitnessName } from './witness.ts'
import { World } from './world.ts'

/** The result of a successful run. */
export interface RunResult {
  readonly seed: number
  /** Hash of the event log. Runs of the same seed must have the same hash. */
  readonly hash: string
  readonly simulatedMs: number
  readonly events: number
  readonly committed: number
  readonly slots: number
  /** Whether any history checker was inconclusive. */
  readonly isUndecided: boolean
  /**
   * How often each kind of fault was injected. A kind that was enabled for this run but never injected has a count of
   * 0.
   */
  readonly faults: ReadonlyMap<string, number>
  readonly witnesses: ReadonlyMap<WitnessName, number>
}

/**
 * Seeds that differ by a multiple of this number are variants of each other. They have the same settings, workloads and
 * kinds of faults, but their networks and machines make different random choices.
 */
export const VARIANT_STEP = 10_000_000_000

/** Once a majority is healthy, the cluster has this much simulated time to finish all work. */
const CALM_MS_MAX = 90_000
/** The fraction of runs that start by restoring a backup. */
const RESTORE_SHARE = 0.15
/** The fraction of runs that test access control with tenants. */
const TENANTS_SHARE = 0.25
/** Of the runs without tenants, the fraction that deploy and call a module. */
const MODULES_SHARE = 0.25
/**
 * The last two digits of the seeds that use indexes. A random quarter would include seeds that are recorded for other
 * mutants and regressions, and change their events.
 */
const INDEX_SEED_ENDINGS = [
  1, 3, 11, 12, 20, 23, 32, 38, 39, 40, 49, 50, 61, 64, 68, 70, 73, 81, 83, 88, 90, 91, 93, 94, 96,
]
/** Likewise for the seeds among those whose programs catch aborts. */
const CATCHING_SEED_ENDINGS = [11, 23, 38, 40, 68, 73, 88, 91, 94]
/** Likewise for the seeds with live queries. */
const LIVE_SEED_ENDINGS = [3, 16, 37, 48, 62, 72, 75, 84, 92, 98]
/** Likewise for the seeds in which reads yield early (see `ReadStreak`). */
const READ_STREAK_SEED_ENDINGS = [
  1, 3, 11, 12, 16, 20, 23, 32, 37, 38, 39, 40, 48, 50, 62, 64, 68, 70, 72, 73, 75, 81, 83, 84, 88, 90, 91, 92, 93, 94,
  96, 98,
]
/** Likewise for the seeds in which a busy leader postpones handoffs and batches. It does so in all higher seeds too. */
const POSTPONING_SEED_ENDINGS = [
  3, 11, 12, 16, 23, 28, 32, 38, 39, 40, 48, 50, 62, 64, 68, 70, 73, 75, 81, 84, 88, 90, 91, 92, 93, 94, 96,
]
/** Likewise for the seeds with costly callers, or with suspensions if they have tenants. */
const COSTLY_SEED_ENDINGS = [12, 16, 39, 48, 62, 64, 70, 75, 81, 90, 92, 93, 96]
/** Likewise for the seeds in which nodes compare their disks. Those with the first ending have a dedicated scenario. */
const TIMED_DISK_SEED_ENDINGS = [28, 12, 16, 32, 40, 48, 62, 64, 68, 70, 73, 75, 81, 84, 88]
/** Likewise for the seeds whose nodes store sorted files. From `SORTED_SEED_MIN` on, a random share does so too. */
const SORTED_SEED_ENDINGS = [3, 11, 12, 16, 38, 39, 40, 48, 64, 68, 73, 75, 81, 84, 88, 90, 91, 93, 96]
const SORTED_SEED_MIN = 2_000_000_000
const SORTED_SHARE = 0.7
const RECORDED_SEED_MAX = 1_000_000

/**
 * Simulates a new cluster in two phases. The first phase (the storm) injects faults. In the second phase (the calm),
 * the cluster must finish all outstanding work. Throws a `Failure` if any check fails, for example if a write is lost,
 * duplicated or reordered.
 */
export function run(seed: number, size: 3 | 5, trace: ((line: string) => void) | null = null): Promise<RunResult> {
  return new Run(seed, size, trace).result()
}

const CONTINUOUS_BACKUP = { prefix: ALL_ENTRIES, patienceMs: 1_500, readMs: 5, leaves: 0.01, awayMs: 300, forgets: 0 }

class Run {
  readonly #seed: number
  readonly #swarm: Swarm
  readonly #world: World
  readonly #random: Randomness
  readonly #workloads: readonly Workload[]
  readonly #clients: Client[]
  readonly #controlClient: Client
  readonly #resumer: WatchResumer | null
  readonly #watchers: readonly Watcher[]
  readonly #historyReader: HistoryReader
  readonly #faults = new Map<string, number>()
  readonly #restores: Randomness
  readonly #tenants: Tenants | null
  readonly #costlyCallers: CostlyCallers | null
  readonly #moduleCallers: ModuleCallers | null
  readonly #indexUsers: IndexUsers | null
  readonly #liveUsers: LiveUsers | null
  #processes = 0
  #isUndecided = false

  constructor(seed: number, size: 3 | 5, trace: ((line: string) => void) | null) {
    const random = new Random(seed % VARIANT_STEP)
    this.#seed = seed
    this.#random = random.stream('run')
    this.#restores = random.stream('restore')
    const access = random.stream('access')
    const modules = random.stream('stored modules')
    const hasTenants = access.chance(TENANTS_SHARE)
    const hasModules = !hasTenants && modules.chance(MODULES_SHARE)
    const hasIndexes = INDEX_SEED_ENDINGS.includes(seed % 100)
    const hasLive = LIVE_SEED_ENDINGS.includes(seed % 100)
    // A batch must hold a whole module, the list of tokens and grants, or a step of a build with the list of indexes.
    const drawn = drawSwarm(random.stream('swarm'), size, hasIndexes ? 1_800 : hasModules || hasLive ? 1_200 : 700)
    const postpones = seed % VARIANT_STEP > RECORDED_SEED_MAX || POSTPONING_SEED_ENDINGS.includes(seed % 100)
    const swarm = withPostponing(drawn, postpones ? random.stream('terms').pick([0, 2, 2, 10]) : 0)
    const usual = READ_STREAK_SEED_ENDINGS.includes(seed % 100) ? swarm : withUnlimitedReadStreaks(swarm)
    this.#swarm = seed % 100 === TIMED_DISK_SEED_ENDINGS[0] ? withSlowLeaderDisk(usual, seed % 200 > 100) : usual
    const { machine, bounds, clientOptions, clients, network, commitMs } = this.#swarm
    const isSorted =
      (seed % VARIANT_STEP >= SORTED_SEED_MIN && random.stream('tables').chance(SORTED_SHARE)) ||
      SORTED_SEED_ENDINGS.includes(seed % 100)
    this.#world = new World(
      seed,
      size,
      bounds,
      (random) => ({ ...machine(random), ...(isSorted && { isSorted }) }),
      trace,
    )
    Object.assign(this.#world.network.behavior, network)
    for (let n = 0; n < this.#swarm.lossyPaths; n += 1) {
      const from = this.#random.pick(this.#world.machines)
      const to = this.#random.pick(this.#world.machines.filter((other) => other !== from))
      this.#world.network.setLinkLoss(from.name, to.name, this.#random.between(0.2, 0.7))
    }
    for (const { disk } of this.#world.machines) {
      disk.behavior.commitMs = commitMs
      disk.isTimed = TIMED_DISK_SEED_ENDINGS.includes(seed % 100)
    }
    this.#workloads = WORKLOADS.filter(() => this.#random.chance(0.5)).map((make) => make())
    if (this.#workloads.length === 0) this.#workloads = [this.#random.pick(WORKLOADS)()]
    if (bounds.ownedMax === 1 && random.stream('owner deletion').chance(0.3)) {
      // Deleting a key and all the keys that it owns can take several decrees. Draw half of all calls from the `owners`
      // workload, so that some calls arrive in the middle of such a deletion.
      this.#workloads = [...this.#workloads.slice(0, 1), ownersWorkload()]
    }
    if (this.#swarm.workload !== undefined) this.#workloads = [this.#swarm.workload()]
    this.#clients = Array.from(
      { length: clients },
      (_, n) => new Client(`c${n + 1}`, this.#world, clientOptions, random.stream(`c${n + 1}`)),
    )
    const backups = hasIndexes && random.stream('continuous backup').chance(0.6) ? [CONTINUOUS_BACKUP] : []
    this.#watchers = [...this.#swarm.watchers, ...backups].map((how, n) => {
      const name = `w${n + 1}`
      const previous = this.#swarm.hasHistory && random.stream(`${name} previous`).chance(0.6)
      const isBackup = (hasTenants || hasModules) && random.stream(`${name} backup`).chance(0.4)
      return new Watcher(name, this.#world, isBackup ? { ...how, prefix: ALL_ENTRIES } : how, random.stream(name), {
        previous,
      })
    })
    const resumes = random.stream('resuming')
    this.#resumer = resumes.chance(RESUMER_SHARE) ? new WatchResumer(this.#world, resumes) : null
    this.#historyReader = new HistoryReader(this.#world, random.stream('history reader'), bounds.renewalMs === 0)
    const patient = {
      thinkMs: 0,
      patienceMs: 500,
      wanders: 0,
      twice: 0,
      givesUp: 0,
      asksOutcome: 0,
      oneShot: 0,
      lanes: 1,
    }
    const isTimely = !this.#swarm.faults.some(({ fault }) => fault.name === 'clock far ahead')
    const isCostly = COSTLY_SEED_ENDINGS.includes(seed % 100)
    this.#tenants = hasTenants ? new Tenants(this.#world, access, isTimely, isCostly) : null
    this.#costlyCallers =
      isCostly && !hasTenants && !hasModules ? new CostlyCallers(this.#world, random.stream('costly')) : null
    this.#moduleCallers = hasModules ? new ModuleCallers(this.#world, modules, isTimely) : null
    this.#indexUsers = hasIndexes
      ? new IndexUsers(
          this.#world,
          random.stream('indexes'),
          random.stream('counters').chance(0.7),
          isTimely,
          bounds.renewalMs === 0,
          CATCHING_SEED_ENDINGS.includes(seed % 100),
        )
      : null
    this.#liveUsers = hasLive
      ? new LiveUsers(this.#world, random.stream('live queries'), swarm.faults.length === 0)
      : null
    if (hasTenants || hasModules) this.#world.caller = ADMIN
    this.#controlClient = new Client('c0', this.#world, patient, random.stream('c0'))
  }

  async result(): Promise<RunResult> {
    const { schedule, machines, log, truth, history, witness } = this.#world
    for (const machine of machines) schedule.after(this.#random.between(0, 300), () => machine.start())
    const setup = this.#workloads.flatMap((workload) => workload.setup)
    const begin = (): void => {
      // A restore can begin only on an empty store, so starting these clients any earlier could make it fail.
      this.#tenants?.begin()
      this.#costlyCallers?.begin()
      this.#moduleCallers?.begin()
      this.#indexUsers?.begin()
      this.#liveUsers?.begin()
      this.#runSequentially(setup, () => {
        this.#world.isSetUp = true
        for (const client of this.#clients) client.begin(() => (this.#world.isStorm ? this.#nextCall() : null))
      })
    }
    if (this.#restores.chance(RESTORE_SHARE)) this.#restore(begin)
    else begin()
    for (const watcher of this.#watchers) watcher.begin()
    for (const subscriber of this.#liveUsers?.subscribers ?? []) subscriber.connect()
    this.#resumer?.begin()
    if (this.#swarm.hasHistory) this.#historyReader.begin()
    for (const { fault, everyMs } of this.#swarm.faults) this.#scheduleFault(fault.name, everyMs)
    await schedule.run(this.#swarm.stormMs)
    this.#world.isStorm = false
    const { network } = this.#world
    if (this.#costlyCallers !== null) this.#faults.set('flood of costly requests', this.#costlyCallers.bursts)
    this.#count('loss', network.counts.lost, network.behavior.loss)
    this.#count('duplication', network.counts.duplicated, network.behavior.duplication)
    this.#check(await this.#calm())
    return {
      seed: this.#seed,
      hash: log.hash,
      simulatedMs: schedule.now,
      events: schedule.count,
      committed: history.committed,
      slots: truth.slots,
      isUndecided: this.#isUndecided,
      faults: this.#faults,
      witnesses: witness.counts,
    }
  }

  /** Restores a backup, and calls `begun` once the first entries have been restored. */
  #restore(begun: () => void): void {
    const { truth, witness } = this.#world
    const backup = new SimBackup(this.#restores, this.#indexUsers?.backup(this.#restores) ?? [])
    truth.decrees.restore = new RestoreTruth(backup)
    this.#watchers[0]?.resumeFromLostCluster(LOST_REVISION)
    restoreInSim(this.#world, backup, this.#restores, () => {
      witness.record('backup restored')
      if (this.#indexUsers !== null) witness.record('backup with an index restored')
      begun()
    })
  }

  #nextCall(): WorkloadCall {
    const workload = this.#random.pick(this.#workloads)
    // Mix in extra reads to expose stale-read bugs. A deposed leader is most likely to serve stale data when it has no
    // write in flight.
    return this.#random.chance(this.#swarm.readShare) ? this.#random.pick(workload.final) : workload.next(this.#random)
  }

  #count(name: string, times: number, drawn: number): void {
    if (drawn > 0) this.#faults.set(name, times)
  }

  #scheduleFault(name: string, everyMs: number): void {
    const { schedule } = this.#world
    const fault = this.#swarm.faults.find((one) => one.fault.name === name)?.fault
    if (fault === undefined) throw new Error(`no fault ${name}`)
    this.#faults.set(name, 0)
    const next = (): void => {
      if (!this.#world.isStorm) return
      const struck = fault.strike(this.#world, this.#random)
      if (struck) {
        this.#world.note(`fault: ${name}`)
        this.#faults.set(name, (this.#faults.get(name) ?? 0) + 1)
      }
      schedule.after(struck ? everyMs * this.#random.between(0.3, 1.7) : 50, next)
    }
    schedule.after(this.#random.between(0.2, 1) * Math.min(everyMs, this.#swarm.stormMs / 2), next)
  }

  /**
   * Makes the calls one at a time, and passes their results to `then`. Each call is retried until it is answered, so
   * the calls must be safe to repeat.
   */
  #runSequentially(calls: readonly WorkloadCall[], then: (seen: readonly ObservedResult[]) => void): void {
    const seen: ObservedResult[] = []
    const next = (index: number): void => {
      const call = calls[index]
      if (call === undefined) return then(seen)
      const noting: WorkloadCall = {
        ...call,
        done: (what) => {
          seen.push(what)
          return call.done(what)
        },
      }
      this.#processes += 1
      this.#controlClient.run(noting, `c0.${this.#processes}`, (isKnown) => {
        // The session expired before we learned the outcome. The call is safe to repeat, so retry it.
        if (!isKnown) return next(index)
        if (seen.length <= index)
          throw new Failure('client', `a setup or verification call was not executed: ${call.program}`)
        next(index + 1)
      })
    }
    next(0)
  }

  async #calm(): Promise<readonly ObservedResult[]> {
    const { network, machines, truth } = this.#world
    this.#world.note('calm')
    this.#tenants?.calm()
    network.calm()
    for (const client of [...this.#clients, this.#controlClient, ...this.#watchers]) client.calm()
    const late = this.#swarm.leavesMinorityDown ? this.#spareMachines() : []
    for (const machine of late) {
      machine.crash()
      machine.mayStart = false
    }
    for (const machine of machines) {
      machine.disk.behavior.commitMs = 1
      machine.disk.behavior.failure = null
      machine.disk.behavior.isFull = false
      machine.serveMs = SERVE_MS
      machine.endShadow()
      machine.resume()
    }
    // Restart non-members with automatic joining enabled. Otherwise they would wait forever for an operator to add
    // them. A joining node also needs a restart if all the members in its `--node-ips` have left.
    const hasStaleAddresses = ({ engine, nodeIps }: Machine) =>
      engine?.core === null && truth.config?.members.some(({ address }) => nodeIps.includes(address)) === false
    const isMember = ({ identity }: Machine) => truth.config?.members.some(({ id }) => id === identity) !== false
    for (const machine of machines) {
      if ((machine.joins && !hasStaleAddresses(machine)) || !truth.isFormedEverywhere || isMember(machine)) continue
      machine.crash()
      machine.joins = true
    }
    this.#keepRunning(machines.filter((machine) => !late.includes(machine)))
    // Wait for the workload setup too, because a restore may have delayed it until after fault injection ended.
    const areIdle = () => [...this.#clients, this.#controlClient].every(({ pendingCount: underWay }) => underWay === 0)
    const isIdle = () => this.#world.isSetUp && areIdle()
    await this.#await('all calls are answered', isIdle)
    for (const machine of late) machine.mayStart = true
    this.#keepRunning(machines)
    await this.#await(
      'deleted files are saved',
      () => !machines.some(({ isRunning, disk }) => isRunning && disk.isDeleted),
    )
    await this.#readAll()
    const isRebuilt = () => remainingMachines(machines, truth).every(({ damage }) => !damage.isEndangered)
    await this.#await('every damaged node has stopped, and has been rebuilt', isRebuilt)
    await this.#await('every copy of a request is answered', () => machines.every(({ waiting }) => waiting === 0))
    await this.#await('expired keys are deleted', () => !machines.some(({ hasOverdueKeys }) => hasOverdueKeys))
    // Wait until the nodes and the watchers are all up to date at the same moment. Separate waits would not be enough,
    // because an expiring session or key could produce a new decree in between.
    const watchers = [...this.#watchers, ...(this.#liveUsers?.subscribers ?? [])]
    const knowAll = () => watchers.every(({ isComplete }) => isComplete)
    const areAllComplete = () => hasConverged(machines, truth) && knowAll()
    await this.#await('only members are running, and all members and watchers have caught up', areAllComplete)
    this.#historyReader.calm()
    const haveResponded = () =>
      remainingMachines(machines, truth).every((machine) => this.#historyReader.hasReadFrom(machine))
    if (this.#swarm.hasHistory) {
      await this.#await('every node answers from its history', () => haveResponded() && areAllComplete())
    }
    this.#historyReader.end()
    const leaving = this.#swarm.changesMembers ? removeLeader(this.#world) : null
    if (leaving !== null) {
      await this.#await('the leader of the idle cluster is removed', () => leaving.isRemoved && areAllComplete())
      this.#world.witness.record('idle leader removed after failed handoffs')
    }
    for (const watcher of watchers) watcher.end()
    const able = remainingMachines(machines, truth)
    const isStranded = (machine: Machine) =>
      !machine.isRemoved && !able.includes(machine) && !knowsMember(machine, truth)
    if (machines.some(isStranded)) this.#world.witness.record('removed node knew no remaining member')
    const [first] = able
    for (const machine of able) {
      if (machine.hash() !== first?.hash())
        throw new Failure('final state', `${machine.name} has a different final state from ${first?.name}`)
      if (machine.engine !== null) truth.epochs.checkNode(machine.name, machine.engine.lineage.epochs)
    }
    if (first?.store) for (const watcher of this.#watchers) watcher.checkStore(first.store.view)
    // Cut the power and read everything again, to verify that the data is durable.
    for (const machine of able) machine.crash('power')
    return this.#readAll()
  }

  /**
   * Returns a list of members that the cluster can lose while still keeping a majority. The list is empty before the
   * cluster has formed and during a membership change.
   */
  #spareMachines(): readonly Machine[] {
    const { truth, machines } = this.#world
    const { config } = truth
    if (config === null || !truth.isFormedEverywhere || !truth.areMembersSettled) return []
    const members = machines.filter(({ identity }) => config.members.some(({ id }) => id === identity))
    // A member whose files were deleted counts as lost, because it could crash before recreating them.
    const lost = truth.lostMembers.length + members.filter(({ disk }) => disk.isDeleted).length
    const spare = Math.floor((config.members.length - 1) / 2) - lost
    const chosen = members.slice(0, Math.max(0, spare))
    return this.#world.isSoundWithout(chosen) ? chosen : []
  }

  async #readAll(): Promise<readonly ObservedResult[]> {
    let seen: readonly ObservedResult[] | null = null
    const reads = this.#workloads.flatMap((workload) => workload.final)
    this.#runSequentially(reads, (all) => {
      seen = all
    })
    await this.#await('the final reads are answered', () => seen !== null)
    return seen ?? []
  }

  /** Keeps restarting the machines, because faults that were scheduled earlier may still kill their processes. */
  #keepRunning(machines: readonly Machine[]): void {
    const { schedule } = this.#world
    const again = (): void => {
      for (const machine of machines) {
        machine.disk.behavior.failure = null
        machine.start()
      }
      schedule.after(200, again)
    }
    again()
  }

  async #await(what: string, isDone: () => boolean): Promise<void> {
    const { schedule, machines, truth } = this.#world
    await schedule.run(schedule.now + CALM_MS_MAX, isDone)
    if (isDone()) return
    const where = machines.map(({ name, engine, isRunning, damage }) => {
      const state = engine?.core?.state
      if (damage.isCorrupt) return `${name} corrupt`
      const damaged = damage.hasDamagedFile ? ', damaged' : ''
      if (state === undefined) return `${name} ${isRunning ? 'forming' : 'down'}`
      return `${name} ${state.phase.type} promised ${state.promised.counter} complete ${state.marks.complete}${damaged}`
    })
    throw new Failure(
      'liveness',

      `timed out after ${CALM_MS_MAX / 1000} s without faults, waiting until ${what}; ${truth.slots} slots are chosen; ${where.join('; ')}`,
    )
  }

  #check(final: readonly ObservedResult[]): void {
    this.#world.history.resolveOutcomes(this.#world.truth.decrees)
    let from = 0
    for (const workload of this.#workloads) {
      const seen = final.slice(from, from + workload.final.length)
      from += workload.final.length
      try {
        workload.verify?.(seen, (program) => this.#tally(program))
      } catch (thrown) {
        throw new Failure(
          'final state',
          `${workload.name}: ${thrown instanceof Error ? thrown.message : String(thrown)}`,
        )
      }
    }
    const { valid, findings } = judge(historyOf(this.#world.history.events))
    const [finding] = findings
    this.#isUndecided = valid === 'unknown'
    if (valid === false) throw new Failure(finding?.checker ?? 'end', JSON.stringify(finding))
  }

  #tally(program: string): Count {
    const invoked = new Set<unknown>()
    let acknowledged = 0
    for (const event of this.#world.history.events) {
      if (event.type === 'invoke') {
        if (event.program === program) invoked.add(event.process)
      } else if (invoked.delete(event.process) && event.type === 'ok') acknowledged += 1
    }
    return { acknowledged, unknown: invoked.size }
  }
}

/** Whether all removed nodes have left, and every member has durably applied all chosen decrees. */
function hasConverged(machines: readonly Machine[], truth: Truth): boolean {
  if (!truth.areMembersSettled) return false
  const present = remainingMachines(machines, truth)
  return (
    present.length === truth.config?.members.length &&
    present.every(({ engine }) => engine?.core?.state.durableComplete === truth.slots)
  )
}

/**
 * Returns the machines that have not yet left the cluster.
 *
 * A node that was removed while it was down may never find out, e.g. because it knows no current member. It would
 * request votes forever, so we treat it as having left.
 */
function remainingMachines(machines: readonly Machine[], truth: Truth): readonly Machine[] {
  const { config } = truth
  return machines.filter((machine) => {
    const { isRemoved, identity, engine } = machine
    if (isRemoved) return false
    const known = engine?.core?.state.config.members
    if (known === undefined || config === null || config.members.some(({ id }) => id === identity)) return true
    // Treat a node that was removed long ago as having left. The members have forgotten such a node, so they will never
    // notify it of its removal.
    const wasMember = known.some(({ id }) => id === identity)
    if (wasMember && config.removed?.some(({ id }) => id === identity) !== true) return false
    return knowsMember(machine, truth)
  })
}

/** Whether the machine knows the address of a current member. */
function knowsMember({ engine }: Machine, { config }: Truth): boolean {
  const known = engine?.core?.state.config.members ?? []
  return config?.members.some(({ address }) => known.some((member) => member.address === address)) === true
}
