import { hash, randomBytes, randomInt } from 'node:crypto'
import { open, readdir, readFile, readlink, rm, utimes, writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { undefinedIfMissing } from '../../admin/backup/whole-file.ts'
import { DecreeError } from '../../errors.ts'

// A backup directory is often a network share, on which a node's lock would outlast a crash of its machine. Instead,
// the owner keeps touching an empty file. That needs no disk space, and no agreement between clocks.

const PREFIX = 'decree-backup.lock-'
/** The interval at which the owner must call `hold`. */
export const RENEWAL_MS = 1_000
const EXPIRY_MS = 15_000
const POLL_MS = 200

/** Another command writes to the directory. */
export class DirectoryInUse extends DecreeError {
  constructor(directory: string) {
    super('invalid_argument', `${directory} is in use by another backup command; stop it, or use another directory`)
  }
}

/** The right to write to a backup directory. */
export class Lease {
  readonly #directory: string
  #path: string | undefined

  constructor(directory: string) {
    this.#directory = directory
  }

  /** Renews the lease, or acquires it if necessary. Throws `DirectoryInUse` and file system errors. */
  async hold(signal: AbortSignal): Promise<void> {
    if (this.#path && (await utimes(this.#path, new Date(), new Date()).then(() => true, undefinedIfMissing))) return
    // Process IDs are comparable only within one boot of one machine and container. Host names need not be unique.
    const place = [readlink('/proc/self/ns/pid'), readFile('/proc/sys/kernel/random/boot_id', 'utf8')]
    const machine = hash('sha256', hostname() + (await Promise.all(place).catch(() => ''))).slice(0, 12)
    const holders = async () => (await readdir(this.#directory)).filter((name) => name.startsWith(PREFIX))
    for (;;) {
      for (const name of await holders()) {
        const [itsMachine, pid] = name.slice(PREFIX.length).split('-')
        if (itsMachine !== machine || isRunning(Number(pid)))
          await this.#awaitExpiry(join(this.#directory, name), signal)
        await rm(join(this.#directory, name), { force: true })
      }
      signal.throwIfAborted()
      this.#path = join(this.#directory, `${PREFIX}${machine}-${process.pid}-${randomBytes(4).toString('hex')}`)
      await writeFile(this.#path, '')
      // Of two commands that start together, at least one sees the other's file.
      if ((await holders()).length === 1) return
      await this.release()
      await pause(randomInt(POLL_MS))
    }
  }

  async release(): Promise<void> {
    if (this.#path !== undefined) await rm(this.#path, { force: true })
  }

  async #awaitExpiry(path: string, signal: AbortSignal): Promise<void> {
    const first = await touchedMs(path)
    for (let waitedMs = 0; waitedMs < EXPIRY_MS; waitedMs += POLL_MS) {
      await pause(POLL_MS, undefined, { signal })
      const latest = await touchedMs(path)
      if (latest === undefined) return
      if (latest !== first) throw new DirectoryInUse(this.#directory)
    }
  }
}

/** Opens the file, because NFS answers a plain `stat` from its cache. */
async function touchedMs(path: string): Promise<number | undefined> {
  const file = await open(path).catch(undefinedIfMissing)
  return (await file?.stat().finally(() => file.close()))?.mtimeMs
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH'
  }
}
