import type { Files } from './files.ts'
import type { Jobs } from './jobs.ts'
import { damagedCopy, sequencesOnDisk, sizeOf } from './list.ts'
import { filesOf, type Versions } from './versions.ts'

/** Reads all files in turn, so that damage is found while the parity can still correct it. */
export class Scrubber {
  readonly #versions: Versions
  readonly #jobs: Jobs
  readonly #files: Files
  readonly #warn: (message: string) => void
  /** The files that this pass has not checked yet. Newer files wait for the next pass. */
  #unchecked: string[] = []
  /** Negative after a file was checked, until calls to `scrub` have made up for its size. */
  #creditBytes = 0
  #isChecking = false

  constructor(versions: Versions, jobs: Jobs, files: Files, warn: (message: string) => void) {
    this.#versions = versions
    this.#jobs = jobs
    this.#files = files
    this.#warn = warn
  }

  /** Checks the next file, or the lists at the end of a pass, unless the checks are ahead of the `bytes` asked for. */
  async scrub(bytes: number): Promise<void> {
    this.#creditBytes = Math.min(0, this.#creditBytes + bytes)
    if (this.#isChecking || this.#creditBytes < 0) return
    this.#isChecking = true
    await this.#checkNext().finally(() => {
      this.#isChecking = false
    })
  }

  async #checkNext(): Promise<void> {
    const files = filesOf([this.#versions.current])
    this.#unchecked = this.#unchecked.filter((name) => files.has(name))
    const file = files.get(this.#unchecked.shift() ?? '')
    if (file !== undefined) {
      this.#creditBytes -= sizeOf(file)
      return this.#versions.runJob((job) => this.#jobs.check(job, file, false))
    }
    this.#unchecked = [...files.keys()]
    // A copy is newer while a list is being saved.
    if (sequencesOnDisk(this.#files).every((sequence) => sequence >= this.#versions.current.list.sequence)) return
    this.#warn(damagedCopy(this.#files))
    await this.#versions.save()
  }
}
