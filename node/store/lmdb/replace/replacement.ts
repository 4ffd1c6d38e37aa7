import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { join } from 'node:path'
import { assert } from '../../../core/assert.ts'
import { DATA_FILE, OWNER_ONLY, syncDirectory } from '../../directory/directory.ts'

/** The subdirectory for a copy of the data file. */
export const COPY_DIRECTORY = 'compacted.tmp'
/** The subdirectory for a data file that another member is sending. */
export const RECEIVED_DIRECTORY = 'received.tmp'
/** The subdirectory in which a restore builds the store. See `beginStaging`. */
export const STAGING_DIRECTORY = 'restoring.tmp'

const SUBDIRECTORIES = [COPY_DIRECTORY, RECEIVED_DIRECTORY, STAGING_DIRECTORY] as const
type Subdirectory = (typeof SUBDIRECTORIES)[number]

/**
 * A new data file, which is written in a subdirectory of the data directory. The steps are `begin`, writing `file`, `finish`
 * and `install`. A crash leaves either the old file or the whole new one, and the next start calls `removeLeftovers`.
 *
 * The caller must hold the directory's lock, and use each subdirectory for one replacement at a time.
 */
export class Replacement {
  readonly directory: string
  readonly file: string
  readonly #home: string
  readonly #subdirectory: Subdirectory
  #isFinished = false
  #isRemoved = false

  /** Creates the subdirectory of `home`, or empties it. */
  static begin(home: string, subdirectory: Subdirectory = COPY_DIRECTORY): Replacement {
    const replacement = new Replacement(home, subdirectory)
    // The staging directory marks an unfinished restore, so it must not disappear even for a moment.
    if (subdirectory !== STAGING_DIRECTORY) rmSync(replacement.directory, { recursive: true, force: true })
    if (existsSync(replacement.directory)) replacement.clear()
    else mkdirSync(replacement.directory, { mode: OWNER_ONLY })
    return replacement
  }

  /** Deletes what interrupted replacements have left in `home`. */
  static removeLeftovers(home: string): void {
    for (const subdirectory of SUBDIRECTORIES) new Replacement(home, subdirectory).discard()
  }

  private constructor(home: string, subdirectory: Subdirectory) {
    this.#home = home
    this.#subdirectory = subdirectory
    this.directory = join(home, subdirectory)
    this.file = join(this.directory, DATA_FILE)
  }

  /** Makes the new file durable, which can take long. Later writes to the file must sync themselves. */
  async finish(): Promise<void> {
    const handle = await open(this.file, 'r+')
    try {
      if (this.#subdirectory === COPY_DIRECTORY) await copyPermissions(join(this.#home, DATA_FILE), handle)
      await handle.sync()
    } finally {
      await handle.close()
    }
    this.#isFinished = true
  }

  /**
   * Atomically replaces the data file, which must not be written afterwards. If this throws, either file may be in place.
   * `companions` names durable files in the subdirectory that must be in place before the data file is.
   */
  install(companions: readonly string[] = []): void {
    const facts = { file: this.file, isFinished: this.#isFinished, isRemoved: this.#isRemoved }
    assert(this.#isFinished && !this.#isRemoved, 'only a finished data file is installed', facts)
    for (const name of [...companions, DATA_FILE]) {
      renameSync(join(this.directory, name), join(this.#home, name))
      syncDirectory(this.#home)
    }
    this.discard()
  }

  /** Deletes the new files, but keeps the subdirectory. */
  clear(): void {
    this.#isFinished = false
    for (const name of readdirSync(this.directory)) rmSync(join(this.directory, name), { recursive: true })
  }

  /** Deletes the subdirectory. A repeated call does nothing, because a later replacement may be using the name. */
  discard(): void {
    if (this.#isRemoved) return
    this.#isRemoved = true
    rmSync(this.directory, { recursive: true, force: true })
  }
}

/** Gives a copy the owner and the mode of the original, if that still exists. */
async function copyPermissions(original: string, copy: FileHandle): Promise<void> {
  const own = await copy.stat()
  const { mode, uid, gid } = statSync(original, { throwIfNoEntry: false }) ?? own
  if (own.uid !== uid || own.gid !== gid) await copy.chown(uid, gid)
  await copy.chmod(mode)
}
