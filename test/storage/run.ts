import { createHash } from 'node:crypto'
import { after } from '../../node/shared/event-loop.ts'
import { StoreError } from '../../node/store/errors.ts'
import { keyOf } from '../../node/store/sorted/key.ts'
import type { List } from '../../node/store/sorted/list.ts'
import type { Rescue } from '../../node/store/sorted/rescue.ts'
import { SETTINGS, type Settings } from '../../node/store/sorted/settings.ts'
import type { SortedTables } from '../../node/store/sorted/tables.ts'
import type { RowChange, Snapshot } from '../../node/store/tables.ts'
import { Schedule } from '../sim/schedule.ts'
import { Random } from '../support/random.ts'
import type { Outcome } from '../support/seed-worker.ts'
import { Damage } from './damage.ts'
import { type Operation, SimDirectory } from './directory.ts'
import {
  checkErased,
  checkSettled,
  checkSpace,
  checkSynced,
  checkUnlisted,
  isNew,
  listIn,
  witnessesOf,
} from './inspect.ts'
import { expectEqual, Model } from './model.ts'
import { Process } from './process.ts'
import { Salvage } from './salvage.ts'
import type { Witness } from './witnesses.ts'
import { tinySettings, Workload } from './workload.ts'

const OPERATIONS: readonly Operation[] = [
  'names',
  'open',
  'read',
  'create',
  'write',
  'sync',
  'rename',
  'remove',
  'syncNames',
]
/** No run needs this much simulated time unless the engine hangs. */
const RUN_MS_MAX = 3_600_000
/** Nor this many changes of one directory, unless the engine merges forever. */
const CHANGES_MAX = 300_000
/** With this many descriptors, every run can keep all its files open. */
const ALL_FILES = 1_000

/** Runs the engine on a simulated disk through a series of processes, and compares every answer with a model. */
export async function run(seed: number, print?: (line: string) => void): Promise<Outcome> {
  const simulation = new Simulation(seed, print)
  const failure = await simulation.run()
  return { seed, hash: simulation.hash.digest('hex').slice(0, 16), witnesses: [...simulation.witnesses], failure }
}

/** A process whose tables are open. */
interface Life {
  readonly process: Process
  readonly tables: SortedTables
  readonly snapshots: { readonly snapshot: Snapshot; readonly model: Model; readonly list: List | undefined }[]
  isCompacting: boolean
  /** Whether a load or a restore is in progress, which its caller must finish before it closes the tables. */
  isBusy: boolean
  isStopping: boolean
  /** Whether `#loseFiles` has closed the tables, and will end the process. */
  isClosed?: true
}

class Simulation {
  readonly witnesses = new Set<Witness>()
  readonly hash = createHash('sha256')
  readonly #random: Random
  readonly #print: ((line: string) => void) | undefined
  readonly #schedule = new Schedule()
  readonly #settings: Settings
  readonly #workload: Workload
  readonly #salvage: Salvage
  /** The kinds of fault that this seed uses. */
  readonly #uses: Readonly<Record<'failures' | 'fullDisk' | 'damage' | 'severeDamage' | 'deletion', boolean>>
  #directory!: SimDirectory
  #damage!: Damage
  /** Every checkpoint since the directory was new. */
  #models = new Map<number, Model>()
  /** The checkpoints that a restart may find: the last that was acknowledged, and those that were attempted since. */
  #possible = new Set<number>()
  #isLost = false
  /** Whether some deleted files exist only as open descriptors. */
  #isDeleted = false
  #lastId = 0
  #checkpointsLeft: number
  #onEnd = (): void => undefined
  #failure: string | undefined

  constructor(seed: number, print: ((line: string) => void) | undefined) {
    const random = new Random(seed)
    const isReal = seed % 100 === 0
    if (isReal) this.witnesses.add('real settings')
    this.#random = random
    this.#print = print
    this.#settings = isReal ? { ...SETTINGS, fileBytes: 2 ** 20, retryMs: 50 } : tinySettings(random)
    this.#workload = new Workload(random.stream('workload'), isReal ? 3 * 2 ** 20 : 3_000)
    this.#salvage = new Salvage(random.stream('salvage'), this.#settings, this.witnesses)
    // Most runs are short, because the cost of a run grows faster than its length.
    this.#checkpointsLeft = isReal ? 12 : random.chance(0.03) ? 60 : random.pick([6, 10, 10, 20])
    const damage = random.chance(0.5)
    this.#uses = {
      failures: random.chance(0.4),
      fullDisk: random.chance(0.25),
      damage,
      severeDamage: damage && random.chance(0.35),
      deletion: random.chance(0.35),
    }
    this.#trace(JSON.stringify({ ...this.#uses, ...this.#settings }))
    this.#wipe()
  }

  async run(): Promise<string | undefined> {
    let isDone = false
    this.#spawn(async () => {
      for (let lives = 0; this.#checkpointsLeft > 0 && lives < 100; lives += 1) await this.#live(false)
      while (!isDone) await this.#live(true, () => (isDone = true))
    })
    await this.#schedule
      .run(RUN_MS_MAX, () => isDone || this.#failure !== undefined || this.#directory.changes > CHANGES_MAX)
      .catch((thrown) => this.#fail(thrown))
    return this.#failure ?? (isDone ? undefined : 'the run hangs')
  }

  #trace(line: string): void {
    const text = `${this.#schedule.now.toFixed(2)} ${line}`
    this.hash.update(text)
    this.#print?.(text)
  }

  #fail(thrown: unknown): void {
    this.#failure ??= thrown instanceof Error ? thrown.stack : String(thrown)
  }

  #spawn(task: () => Promise<unknown>): void {
    task().catch((thrown) => this.#fail(thrown))
  }

  #wipe(): void {
    this.#trace('new directory')
    this.#directory = new SimDirectory('the directory', this.#random.stream(`disk ${this.#lastId}`))
    if (!this.#uses.damage) this.#directory.onRemove = checkUnlisted
    this.#damage = new Damage(this.#directory, this.#random.stream(`damage ${this.#lastId}`), this.#settings)
    this.#models = new Map([[0, new Model()]])
    this.#possible = new Set([0])
    this.#isLost = false
  }

  /** Throws unless a fault explains the error. */
  #excuse(thrown: unknown, process: Process): void {
    if (!process.isAlive) return
    this.#trace(`error: ${thrown}`)
    // Detached tables reject a compaction as if they were closed.
    if (process.hasLostFiles && /is missing|is closed|ENOENT/.test(String(thrown))) return
    if (this.#damage.mayLose && String(thrown).endsWith('were deleted again')) return
    if (String(thrown).endsWith('the disk is full') && this.#uses.fullDisk) return
    if (thrown instanceof StoreError && thrown.code === 'corrupt') {
      if (!this.#damage.mayLose && !process.errors.has('read EIO')) throw thrown
      this.#isLost ||= this.#damage.mayLose
      this.witnesses.add('loss reported')
      return
    }
    const { syscall, code } = (thrown instanceof StoreError ? thrown.cause : thrown) as NodeJS.ErrnoException
    if (code === 'ENOSPC' && this.#uses.fullDisk) this.witnesses.add('disk full')
    else if (!process.errors.has(`${syscall} ${code}`)) throw thrown
  }

  /** Returns undefined if the action fails for a good reason. */
  #attempt<T>(process: Process, act: () => T): T | undefined {
    try {
      return act()
    } catch (thrown) {
      return void this.#excuse(thrown, process)
    }
  }

  #end(
    process: Process,
    how: 'power cut' | 'process killed' = this.#random.pick(['power cut', 'power cut', 'process killed']),
  ): void {
    if (!process.isAlive) return
    process.isAlive = false
    this.#trace(how)
    this.witnesses.add(how)
    if (how === 'power cut') this.#directory.cutPower()
    this.#damage.mayLose ||= this.#isDeleted
    this.#isLost ||= this.#isDeleted
    this.#isDeleted = false
    this.#onEnd()
  }

  /** Runs one process until it ends. The last one has no faults, and checks that the engine comes to rest. */
  async #live(isLast: boolean, onSettled = (): unknown => undefined): Promise<void> {
    const random = this.#random
    await new Promise<void>((resolve) => this.#schedule.after(1, resolve))
    if (this.#isLost && (isLast || random.chance(0.5))) this.#wipe()
    if (!isLast && random.chance(0.3)) this.#injectDamage()
    this.#trace('the process starts')
    let isRecovering = true
    const process: Process = new Process(this.#directory, {
      schedule: this.#schedule,
      random,
      trace: (line) => this.#trace(line),
      onCrash: () => {
        if (isRecovering) this.witnesses.add('power cut during recovery')
        this.#end(process)
      },
      onMerge: (step) => this.#spawn(async () => checkSpace(this.#directory, step, this.#settings)),
      failed: (failure) =>
        this.#spawn(async () => {
          this.#excuse(failure, process)
          // A node whose files were deleted keeps running after a failure.
          if (isLast || (!process.hasLostFiles && random.chance(0.7))) this.#end(process)
        }),
      warn: (message) => this.#onWarning(message, process),
    })
    this.#directory.capacityBytes = Number.POSITIVE_INFINITY
    if (!isLast) this.#planFaults(process)
    const ended = new Promise<void>((resolve) => {
      this.#onEnd = resolve
    })
    this.#spawn(async () => {
      const tables = await this.#recover(process, isLast).catch((thrown) => this.#excuse(thrown, process))
      if (tables === undefined || !process.isAlive) return this.#end(process)
      isRecovering = false
      const life: Life = { process, tables, snapshots: [], isCompacting: false, isBusy: false, isStopping: false }
      if (isLast) return (await this.#settle(life)) ? onSettled() : this.#end(process)
      this.#spawn(() => this.#write(life))
      await this.#use(life)
    })
    await ended
  }

  #planFaults(process: Process): void {
    const random = this.#random
    process.operationsLeft = 1 + random.below(random.pick([15, 100, 1_000, 5_000]))
    if (!this.#uses.failures) return
    for (const operation of OPERATIONS) {
      const shares = operation === 'read' ? [0.0002, 0.002] : [0.002, 0.02, 0.1]
      if (random.chance(0.25)) process.failureShares[operation] = random.pick(shares)
    }
  }

  #onWarning(message: string, process: Process): void {
    this.#trace(message)
    const isDamage = message.includes('is damaged')
    if (isDamage) this.witnesses.add(message.includes('copy') ? 'copy of the list rewritten' : 'damage corrected')
    else if (message.includes('a merge')) this.witnesses.add('merge failed')
    const isPostponed = message.endsWith('the disk is full')
    if (isPostponed) this.witnesses.add('merge postponed for lack of space')
    const isExpected = isDamage ? this.#uses.damage || this.#damage.mayLose : this.#uses.fullDisk
    const hasReason = isPostponed
      ? this.#directory.freeBytes < 2 * this.#settings.fileBytes
      : process.errors.size > 0 || process.hasLostFiles || isExpected
    if (!hasReason) this.#fail(new Error(`a warning without a fault: ${message}`))
  }

  /** Opens the tables as a node does. The model stands in for the log, which rejects tables that are too old. */
  async #recover(process: Process, isLast: boolean): Promise<SortedTables | undefined> {
    const { changes } = this.#directory
    const wasNew = isNew(this.#directory)
    const tables = await process.open(this.#settings)
    const id = Model.idIn(tables)
    this.#trace(`found checkpoint ${id} of ${[...this.#possible]}`)
    const model = this.#models.get(id)
    if (model === undefined || !(this.#possible.has(id) || this.#damage.mayLose))
      throw new Error(`the tables are at checkpoint ${id} instead of ${[...this.#possible].join(' or ')}`)
    this.#attempt(process, () => model.checkAll(tables))
    // The log is replayed meanwhile.
    tables.snapshot().release()
    tables.scrub(Number.POSITIVE_INFINITY)
    await after(5, process.loop)
    const isRejected = !this.#possible.has(id)
    // A node also closes its tables if the log is damaged.
    const isClosed = isRejected || (!isLast && this.#random.chance(0.05))
    if (isClosed) await tables.close()
    if (!wasNew)
      expectEqual('the number of changes before the log has been replayed', this.#directory.changes - changes, 0)
    if (isRejected) this.witnesses.add('outdated list rejected')
    this.#isLost ||= isRejected
    if (isClosed) return undefined
    if (this.#possible.size > 1)
      this.witnesses.add(
        id === Math.min(...this.#possible) ? 'unfinished checkpoint lost' : 'unacknowledged checkpoint survived',
      )
    if (
      listIn(this.#directory)
        ?.runs.flat()
        .some(({ isTrimmed }) => isTrimmed)
    )
      this.witnesses.add('restart within a merge')
    const saved = this.#damage.watchSave()
    await tables.begin()
    saved()
    this.#possible = new Set([id])
    return tables
  }

  async #write(life: Life): Promise<void> {
    const pauseMs = this.#random.pick([0, 10, 100])
    while (this.#checkpointsLeft > 0 && !life.isStopping) {
      await after(this.#random.between(0, pauseMs), life.process.loop)
      this.#checkpointsLeft -= 1
      if (life.isStopping) break
      const drawn = this.#random.fraction()
      life.isBusy = drawn < (this.#uses.deletion ? 0.3 : 0.1)
      await (!life.isBusy ? this.#checkpoint(life) : drawn < 0.1 ? this.#load(life) : this.#loseFiles(life))
      life.isBusy = false
    }
    life.isStopping = true
  }

  /** Loads new rows in two parts. As in a restore, a commit may come between them. */
  async #load(life: Life): Promise<void> {
    const random = this.#random
    const hasCommit = random.chance(0.3)
    const baseId = hasCommit ? this.#lastId + 1 : Math.min(...this.#possible)
    const id = this.#lastId + (hasCommit ? 2 : 1)
    const rows = [Model.loadedState(baseId, id), ...this.#workload.newRows(id)]
      .map((row) => ({ ...row, name: keyOf(row.table, row.key).text }))
      .sort((a, b) => (a.name < b.name ? -1 : 1))
    const half = random.below(rows.length)
    this.#salvage.record(rows)
    this.#trace(`load ${id} has ${rows.length} rows`)
    const loader = life.tables.load()
    try {
      await loader.add(rows.slice(0, half))
      if (hasCommit) await this.#checkpoint(life)
      await loader.add(rows.slice(half))
      if (random.chance(0.2)) return void this.witnesses.add('load discarded')
      const gaps = listIn(this.#directory)?.gaps ?? []
      this.#lastId = id
      this.#models.set(id, this.#models.get(baseId)!.after(id, rows))
      this.#possible.add(id)
      await loader.finish()
      this.#trace(`load ${id} is durable`)
      this.#possible = new Set([id])
      this.witnesses.add(hasCommit ? 'rows loaded around a commit' : 'rows loaded')
      if (rows.some(({ name }) => gaps.some(({ from, to }) => from <= name && name < to)))
        this.witnesses.add('rows loaded into a gap')
    } catch (thrown) {
      this.#excuse(thrown, life.process)
    } finally {
      loader.close()
    }
  }

  /** Deletes files during a checkpoint, saves them as a node does, and ends the process. They may be deleted twice. */
  async #loseFiles(life: Life): Promise<void> {
    const random = this.#random
    const { process, tables } = life
    const deleteFiles = (): void => {
      this.#trace('files are deleted')
      this.#damage.deleteFiles(random.pick([0.2, 1]))
      this.#isDeleted = process.hasLostFiles = true
      // An unreadable page would be restored as zeros, which is damage.
      process.failureShares.read = 0
    }
    const writing = this.#checkpoint(life)
    await after(random.between(0, 10), process.loop)
    deleteFiles()
    await after(random.between(0, 10), process.loop)
    tables.detach()
    await writing
    await tables.rescue()
    const { changes } = this.#directory
    for (let count = random.below(3); count > 0; count -= 1) await this.#checkpoint(life)
    expectEqual('the number of changes after detaching', this.#directory.changes - changes, 0)
    const rescue = await tables.rescue()
    await this.#restore(process, rescue)
    this.witnesses.add('deleted files restored')
    const kept = random.chance(0.5) ? undefined : this.#attempt(process, () => rescue.reopen(process.files))
    if (kept === undefined) return this.#end(process)
    life.isClosed = life.isStopping = true
    await tables.close()
    deleteFiles()
    await this.#restore(process, kept)
    kept.close()
    expectEqual('the number of descriptors after a rescue', this.#directory.descriptors, 0)
    this.witnesses.add('deleted files restored after closing')
    this.#end(process)
  }

  /** Repeats the restore until it succeeds. If a file is gone for good, ends the process, and never resolves. */
  async #restore(process: Process, rescue: Rescue): Promise<void> {
    for (; this.#isDeleted; await after(10, process.loop)) {
      try {
        await rescue.restore(process.files)
        this.#isDeleted = false
      } catch (thrown) {
        if (!(thrown instanceof StoreError && thrown.code === 'corrupt')) this.#excuse(thrown, process)
        else if (this.#settings.openFilesMax >= ALL_FILES) throw thrown
        else {
          if (process.isAlive) this.witnesses.add('deleted file was not open')
          this.#end(process)
        }
      }
    }
  }

  /** Commits some slices, which may overlap in time, and then the checkpoint's last part. */
  async #checkpoint(life: Life): Promise<void> {
    const random = this.#random
    const id = ++this.#lastId
    const before = this.#models.get(Math.min(...this.#possible))!
    const changes = [...this.#workload.changes(before), Model.stateChange(id)]
    this.#models.set(id, before.after(id, changes))
    this.#salvage.record(changes)
    this.#trace(`checkpoint ${id} has ${changes.length} changes`)
    const saved = this.#damage.watchSave()
    let start = 0
    const slices: Promise<void>[] = []
    for (let end = random.below(20); end < changes.length && random.chance(0.8); end += random.below(20)) {
      slices.push(this.#commit(life, changes.slice(start, end), true))
      start = end
      // A slice that is repeated after a failure must not overtake a later change of the same key.
      const { failures, severeDamage, deletion } = this.#uses
      if (failures || severeDamage || deletion || random.chance(0.5)) await Promise.all(slices)
    }
    await Promise.all(slices)
    this.#possible.add(id)
    await this.#commit(life, changes.slice(start), false)
    this.#trace(`checkpoint ${id} is durable`)
    saved()
    this.#possible = new Set([id])
  }

  /** Repeats the commit until it succeeds, or ends the process. */
  #commit(life: Life, changes: readonly RowChange[], isPartial: boolean): Promise<void> {
    const { process, tables } = life
    return new Promise((resolve) => {
      const beganMs = this.#schedule.now
      const done = (failure: unknown): void => {
        if (isPartial && this.#schedule.now > beganMs + 0.5) this.witnesses.add('slice delayed')
        if (failure === null) return resolve()
        if (life.isStopping) return
        this.#excuse(failure, process)
        if (!process.hasLostFiles && this.#random.chance(0.3)) return this.#end(process)
        this.witnesses.add('commit repeated after a failure')
        process.loop.later(10, () => tables.commit(changes, done, isPartial))
      }
      tables.commit(changes, done, isPartial)
    })
  }

  /** Reads, and does everything else but write, until the process ends. */
  async #use(life: Life): Promise<void> {
    const random = this.#random
    const { process, tables } = life
    const pauseMs = random.pick([2, 20])
    let previous = listIn(this.#directory)
    for (let steps = 0; !life.isStopping && steps < 400; steps += 1) {
      const list = listIn(this.#directory)
      for (const witness of witnessesOf(previous, list)) this.witnesses.add(witness)
      previous = list
      checkSynced(this.#directory, list)
      this.#attempt(process, () => this.#read(life, list))
      if (random.chance(0.1)) tables.scrub(random.pick([100, 100_000]))
      if (random.chance(0.1)) this.#damage.remember()
      if (random.chance(0.04)) this.#injectDamage()
      if (random.chance(0.02) && this.#uses.fullDisk) this.#resizeDisk()
      if (random.chance(0.005) && !life.isCompacting) this.#spawn(() => this.#compact(life))
      await after(random.between(0, pauseMs), process.loop)
    }
    life.isStopping = true
    if (life.isClosed) return
    if (life.isBusy || random.chance(0.5)) return this.#end(process)
    if (process.pending > 0) this.witnesses.add('closed during work')
    await this.#close(life)
    this.#end(process)
  }

  #read({ process, tables, snapshots }: Life, list: List | undefined): void {
    const random = this.#random
    const id = Model.idIn(tables)
    if (!this.#possible.has(id)) throw new Error(`checkpoint ${id} is visible instead of ${[...this.#possible]}`)
    const model = this.#models.get(id)!
    const readOther = (): void => {
      if (random.chance(0.2)) model.checkGet(tables, ...this.#workload.key())
    }
    if (random.chance(0.02)) model.checkAll(tables)
    const isIntact = !this.#uses.damage && !this.#damage.mayLose && !this.#isDeleted
    if (isIntact && this.#possible.size === 1 && random.chance(0.03)) this.#salvage.check(this.#directory, model)
    model.checkRead(tables, ...this.#workload.key(), random, readOther)
    if (random.chance(0.05)) snapshots.push({ snapshot: tables.snapshot(), model, list })
    if (snapshots.length === 0) return
    const at = random.below(snapshots.length)
    const taken = snapshots[at]!
    if (random.chance(0.3))
      this.#attempt(process, () => taken.model.checkSnapshot(taken.snapshot, ...this.#workload.key()))
    const names = new Set(list?.runs.flat().map(({ name }) => name))
    if (taken.list?.runs.flat().some(({ name }) => !names.has(name))) this.witnesses.add('snapshot outlived its files')
    if (random.chance(0.07)) snapshots.splice(at, 1)[0]!.snapshot.release()
  }

  #resizeDisk(): void {
    const directory = this.#directory
    directory.capacityBytes = directory.usedBytes + this.#random.pick([0, 1_000, 10_000, Number.POSITIVE_INFINITY])
    directory.reserveBytes = this.#random.pick([0, 5_000])
    this.#trace(`the disk holds ${directory.capacityBytes} bytes`)
  }

  #injectDamage(): void {
    if (!this.#uses.damage) return
    const random = this.#random
    const isSevere = this.#uses.severeDamage && random.chance(0.3)
    const file = random.pick(listIn(this.#directory)?.runs.flat() ?? [])
    if (isSevere && random.chance(0.15) && this.#damage.revertLists()) return this.#trace('both lists are outdated')
    const isList = file === undefined || random.chance(0.2)
    const fault = isList ? this.#damage.damageList(isSevere) : this.#damage.damageFile(file, isSevere)
    if (fault === undefined) return
    this.#trace(`${isList ? 'a list' : file.name} is damaged${isSevere ? ' severely' : ''}: ${fault}`)
    this.witnesses.add(`file damaged: ${fault}`)
  }

  async #compact(life: Life): Promise<void> {
    const { process, tables } = life
    const current = this.#models.get(Math.min(...this.#possible))!
    const earlier = [...this.#models.values()].filter(({ id }) => id < current.id)
    const controller = new AbortController()
    if (this.#random.chance(0.2)) process.loop.later(this.#random.between(0, 100), () => controller.abort())
    life.isCompacting = true
    this.#trace('a compaction begins')
    try {
      await tables.compact(controller.signal)
      if (!process.isAlive || process.hasLostFiles) return
      // Stale pages put old values into files.
      if (!this.#uses.damage) checkErased(this.#directory, earlier, current)
      this.witnesses.add('compaction finished')
    } catch (thrown) {
      if (thrown !== controller.signal.reason && !life.isStopping) this.#excuse(thrown, process)
    }
    life.isCompacting = false
  }

  async #close({ process, tables }: Life): Promise<void> {
    await tables.close()
    const { changes } = this.#directory
    await after(200, process.loop)
    expectEqual('the number of descriptors after closing', this.#directory.descriptors, 0)
    expectEqual('the number of changes after closing', this.#directory.changes - changes, 0)
    expectEqual('the number of timers after closing', process.pending, 0)
  }

  /** Returns false if rows are lost. */
  async #settle(life: Life): Promise<boolean> {
    const { process, tables } = life
    const rest = async (): Promise<void> => {
      do await after(5, process.loop)
      while (process.pending > 0)
    }
    await this.#checkpoint(life)
    if (this.#uses.fullDisk) {
      // The merges must continue without a further commit.
      this.#resizeDisk()
      await after(100, process.loop)
      this.#directory.capacityBytes = Number.POSITIVE_INFINITY
    }
    await rest()
    for (let faults = this.#random.below(4); faults > 0; faults -= 1) this.#injectDamage()
    for (
      let calls = 0;
      calls < this.#directory.names.size + 3 || (calls < 2_000 && this.#damage.remaining.length > 0);
      calls += 1
    ) {
      tables.scrub(Number.POSITIVE_INFINITY)
      await rest()
    }
    const model = this.#models.get(this.#lastId)!
    this.#attempt(process, () => model.checkAll(tables))
    if (this.#isLost || !process.isAlive) return false
    expectEqual('the damage after a full check', this.#damage.remaining.join(), '')
    checkSettled(this.#directory, this.#settings)
    if (this.#random.chance(0.7)) {
      await tables.compact(new AbortController().signal)
      expectEqual('the garbage after a compaction', tables.bytes().garbage, 0)
      await rest()
      model.checkAll(tables)
    }
    await this.#close(life)
    this.witnesses.add('settled')
    return true
  }
}
