import { SerialQueue } from '../../../proto/util/serial-queue.ts'
import { assert } from '../../core/assert.ts'
import type { FileReader } from './file-reader.ts'
import type { Files } from './files.ts'
import { type FileInfo, garbageBytes, jobOf, type List, sequencesOnDisk } from './list.ts'
import type { Settings } from './settings.ts'
import { Version } from './version.ts'

export interface VersionsHost {
  saveList(list: List): Promise<void>
  /** Called if a list could not be saved. Either that list or the previous one is then in effect after a restart. */
  listFailed(failure: unknown): void
  /** Called if a file could not be deleted. The next change tries again. */
  removalFailed(failure: unknown): void
  /** Called when a version has lost its last user. */
  onDropped(): void
  /** See `Version`. */
  onTombstones(key: string): void
}

/** Until `end` is called, a job may read the files of `list`, and may create files whose names contain `number`. */
export interface Job {
  readonly number: number
  readonly list: List
  end(): void
}

/**
 * Replaces the list of files, and deletes the files that nothing needs anymore. A file is needed while a version that
 * contains it has users, or while the job that writes it is running. Being the current version counts as one use.
 */
export class Versions {
  #current: Version
  readonly #files: Files
  readonly #reader: FileReader
  readonly #settings: Settings
  readonly #host: VersionsHost
  readonly #inUse = new Set<Version>()
  /** The versions whose lists may or may not have been saved. They stay in use until another list has replaced them. */
  #doubtful: Version[] = []
  readonly #runningJobs = new Map<number, Promise<unknown>>()
  readonly #saves = new SerialQueue()
  readonly #removals = new SerialQueue()
  #nextRemoval: Promise<unknown> | undefined
  #lastJob: number
  #sequence: number
  #hasBegun = false
  #isDetached = false

  /** Throws a StoreError `corrupt` if a file of the list is missing. */
  constructor(list: List, files: Files, reader: FileReader, settings: Settings, host: VersionsHost) {
    this.#files = files
    this.#reader = reader
    this.#settings = settings
    this.#host = host
    this.#lastJob = files.names().reduce((last, name) => Math.max(last, jobOf(name) ?? 0), 0)
    this.#sequence = list.sequence
    try {
      this.#current = this.#open(list)
    } catch (thrown) {
      reader.close()
      throw thrown
    }
  }

  get current(): Version {
    return this.#current
  }

  /**
   * Whether this process knows that both copies of its list are durable. Until then, a restart could find an older list,
   * whose files must therefore stay.
   */
  get hasBegun(): boolean {
    return this.#hasBegun
  }

  /** Saves the list again. If possible, deletes the unused files first, because a crash may have left the disk full. */
  async begin(): Promise<void> {
    if (sequencesOnDisk(this.#files).every((sequence) => sequence === this.#sequence)) {
      await this.#files.syncNames()
      this.#hasBegun = true
      await this.removeUnused()
    }
    await this.save()
  }

  /** From now on, lists are not saved, and no file is closed or deleted. Resolves once the changes in progress have ended. */
  detach(): Promise<unknown> {
    this.#isDetached = true
    this.#hasBegun = false
    return Promise.all([this.#saves.run(() => undefined), this.removeUnused()])
  }

  /** The versions that are kept only for snapshots or jobs. */
  get older(): readonly Version[] {
    return [...this.#inUse].filter((version) => version !== this.#current)
  }

  /** Returns the current version. The caller must release it. */
  acquire(): Version {
    this.#current.users += 1
    return this.#current
  }

  release(version: Version): void {
    assert(version.users > 0, 'a version is released once for each use', { sequence: version.list.sequence })
    version.users -= 1
    if (version.users > 0) return
    this.#inUse.delete(version)
    void this.removeUnused()
    this.#host.onDropped()
  }

  /** The caller must end the job. */
  beginJob(): Job {
    const number = ++this.#lastJob
    const version = this.acquire()
    let onEnd = (): void => undefined
    this.#runningJobs.set(number, new Promise<void>((resolve) => (onEnd = resolve)))
    const end = (): void => {
      if (!this.#runningJobs.delete(number)) return
      this.release(version)
      void this.removeUnused()
      onEnd()
    }
    return { number, list: version.list, end }
  }

  async runJob<T>(work: (job: number, list: List) => Promise<T>): Promise<T> {
    const { number, list, end } = this.beginJob()
    try {
      return await work(number, list)
    } finally {
      end()
    }
  }

  /** Durably applies a change to the list that is current when the earlier changes have finished. */
  save(change: (list: List) => Partial<List> = () => ({})): Promise<void> {
    return this.#saves.run(async () => {
      const previous = this.#current
      const version = this.#open({ ...previous.list, ...change(previous.list), sequence: ++this.#sequence })
      this.#doubtful.push(version)
      const saving = this.#isDetached ? undefined : this.#host.saveList(version.list)
      await saving?.catch((thrown: unknown) => {
        this.#host.listFailed(thrown)
        throw thrown
      })
      const replaced = [previous, ...this.#doubtful.filter((other) => other !== version)]
      this.#current = version
      this.#doubtful = []
      this.#hasBegun = !this.#isDetached
      for (const other of replaced) this.release(other)
    })
  }

  /** Deletes the files that are unused now. Resolves to undefined, or to the error that it has reported to the host. */
  removeUnused(): Promise<unknown> {
    this.#nextRemoval ??= this.#removals.run(async () => {
      this.#nextRemoval = undefined
      if (!this.#hasBegun) return undefined
      const used = filesOf([...this.#inUse])
      const isUnused = (name: string): boolean => {
        const job = jobOf(name)
        return job !== undefined && !this.#runningJobs.has(job) && !used.has(name)
      }
      try {
        this.#reader.forgetUnless((name) => used.has(name))
        // A file that cannot be deleted must not keep the others.
        const failures: unknown[] = []
        for (const name of this.#files.names().filter(isUnused))
          await this.#files.remove(name).catch((thrown: unknown) => failures.push(thrown))
        if (failures.length > 0) throw failures[0]
        return undefined
      } catch (thrown) {
        this.#host.removalFailed(thrown)
        return thrown
      }
    })
    return this.#nextRemoval
  }

  /** Waits for the jobs, changes and deletions in progress, and closes the files. */
  async close(): Promise<void> {
    await Promise.all(this.#runningJobs.values())
    await this.#saves.run(() => this.removeUnused())
    this.#hasBegun = false
    this.#reader.close()
  }

  #open(list: List): Version {
    assert(garbageBytes(list) >= 0, 'the files contain all live rows', { liveBytes: list.liveBytes })
    const version = new Version(list, this.#reader, this.#settings, this.#host.onTombstones)
    const known = filesOf([...this.#inUse])
    for (const file of list.runs.flat()) if (!known.has(file.name)) this.#reader.open(file)
    this.#inUse.add(version)
    return version
  }
}

/** The files of some versions, by name. */
export function filesOf(versions: readonly Version[]): Map<string, FileInfo> {
  return new Map(versions.flatMap(({ list }) => list.runs.flat().map((file) => [file.name, file] as const)))
}
